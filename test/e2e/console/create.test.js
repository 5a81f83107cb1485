import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { createToken, enforce, entry, put, send } from './harness/data.js';
import { click, control, editor, go, save, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));
const visit = (t, hash, options) => open(t, browser, `${cluster.url}/console/${hash}`, options);

test("a new key's media type follows its extension until the user chooses one", async (t) => {
  const page = await visit(t, '#/edit/types/');
  const key = page.getByLabel('Key', { exact: true });
  const type = page.getByLabel('Media type');
  for (const [name, want] of [['a.YML', 'application/yaml'], ['a.json/b', 'text/plain'], ['a.json', 'application/json']]) {
    await key.fill(name);
    assert.equal(await type.inputValue(), want);
  }
  await editor(page).fill('{}');
  await save(page);
  assert.equal((await entry(cluster, 'types/a.json')).type, 'application/json');
  await go(page, '#/edit/types/');
  await type.fill('text/csv');
  await key.fill('b.json');
  assert.equal(await type.inputValue(), 'text/csv');
});

test('a syntax error under a schema names its line', async (t) => {
  await send(cluster, 'PUT', '/v1/schemas/syntax/', { type: 'object' });
  const page = await visit(t, '#/edit/syntax/a.json');
  await editor(page).fill('{\n"port": 81,\n}');
  await see(page.locator('.verdict'), 'Line 3');
  assert.equal(await page.locator('.editor-gutter .danger').textContent(), '3');
});

test('keys that differ only in spaces look different in the list', async (t) => {
  for (const key of ['a  b', 'a b', 'a b ']) await put(cluster, `spaces/${key}`, 'x');
  const page = await visit(t, '#/keys/spaces/');
  await see(page, 'trailing space');
  const [double, single, trailing] = await page.locator('.key-name').allInnerTexts();
  assert.deepEqual([double, single], ['a  b', 'a b']);
  assert.match(trailing, /^a b\s+trailing space$/);
});

test('the default mode decides whether a caller without rules is offered a new namespace', async (t) => {
  const token = await createToken(cluster, 'reader');
  await enforce(cluster, 'guarded', { who: ['token:reader'], may: ['read'], keys: [''] });
  const page = await visit(t, `#token=${token}`);
  await click(page, 'New namespace');
  await page.keyboard.type('fresh\n');
  await page.getByLabel('Key', { exact: true }).fill('key');
  await editor(page).fill('value');
  await save(page);
  assert.equal((await entry(cluster, 'fresh/key')).text, 'value');

  await page.goto('about:blank');
  await send(cluster, 'PUT', '/v1/access', { mode: 'enforced' });
  const address = `${cluster.url}/console/#token=${await createToken(cluster, 'stranger')}`;
  await Promise.all([page.waitForResponse(/namespace=unused/), page.goto(address)]);
  await see(page, 'No namespaces for you');
  assert.equal(await control(page, 'New namespace').count(), 0);
});
