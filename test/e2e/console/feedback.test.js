// The console says what has happened, and what to do, when an action can't go as usual.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { commit, put, send } from './harness/data.js';
import { click, control, editor, go, see, seeNo, tray } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const visit = (t, hash, failedRequests) => open(t, browser, `${cluster.url}/console/${hash}`, { failedRequests });
const dialog = (page) => page.getByRole('dialog');
const readChannel = async (namespace) => (await cluster.request('GET', `/v1/channels/${namespace}/live`)).json();
const lines = (count) => Array.from({ length: count }, (_, i) => `field${i + 1}: value\n`).join('');

async function rollOut(namespace, pool, more) {
  await commit(cluster, namespace, { 'prod/app.yaml': `pool: ${pool}\n` });
  await send(cluster, 'PUT', `/v1/channels/${namespace}/live`, { layers: ['prod/'] });
  return (await send(cluster, 'POST', `/v1/rollouts/${namespace}/live`, { action: 'start', now: true, ...more })).json();
}

test('a new key is in its folder before it is published, and Discard asks first', async (t) => {
  await put(cluster, 'staged/db/host', 'h');
  const page = await visit(t, '#/edit/staged/db/');
  await page.getByLabel('Key', { exact: true }).fill('db/user');
  await editor(page).fill('typed');
  await click(page, 'Add to changes');
  const row = page.locator('.key-row.pending');
  await see(row, 'typed');
  await row.getByRole('link').click();
  await click(page, 'Discard');
  await click(dialog(page), 'Cancel');
  await see(page, 'Review 1 change');
  await click(page, 'Discard');
  await click(dialog(page), 'Discard');
  await go(page, '#/keys/staged/db/');
  await see(page.locator('.key-row'), 'host');
  assert.equal(await page.locator('.key-name').count(), 1);
});

test('Edit opens at the line of a search hit', async (t) => {
  await commit(cluster, 'hit', { 'app.yaml': lines(500) });
  const page = await visit(t, '#/keys/hit/?search=field401');
  await page.locator('.key-name').click();
  await click(page, 'Edit');
  await see(page, 'Line 401 of 501');
});

test("a comparison with a revision that doesn't exist ends with a remedy", async (t) => {
  await put(cluster, 'future/a', '1');
  const page = await visit(t, '#/', /504/);
  for (const path of ['', 'a']) {
    await go(page, `#/compare/future/${path}?from=999999`);
    await see(page, 'Choose an earlier revision.');
    await control(page, 'Retry').waitFor();
    await seeNo(page, 'Retrying');
  }
});

test('a file above a limit of the parser is no syntax error, and a quota names its size and its remedy', async (t) => {
  await put(cluster, 'large/a', '1');
  const page = await visit(t, '#/keys/large/');
  const buffer = Buffer.from(`text: ${'x'.repeat(1_100_000)}\n`);
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), click(page, 'Upload')]);
  await chooser.setFiles({ name: 'big.yaml', mimeType: 'application/yaml', buffer });
  await see(tray(page), 'the limit for YAML is');
  await see(tray(page), 'This breaks a render');
  await seeNo(page, 'Invalid syntax');

  await send(cluster, 'PUT', '/v1/settings/large', { quotaBytes: 100_000 });
  await tray(page).getByRole('checkbox').uncheck();
  await tray(page).getByRole('checkbox').check();
  await see(tray(page), /have 1100007 bytes; \d+% of the quota's 100000 bytes are used.*conclave settings set/);
});

test("a start with nothing to roll out keeps the last rollout's card", async (t) => {
  await rollOut('same', 1);
  const { rollout } = await rollOut('same', 2, { reason: 'More connections' });
  const page = await visit(t, '#/rollouts/same/?channel=live');
  await see(page, 'Nothing to roll out');
  await click(page, 'Start rollout');
  await click(dialog(page), 'Start');
  await dialog(page).waitFor({ state: 'detached' });
  assert.deepEqual((await readChannel('same')).rollout, rollout);
  await page.reload();
  await see(page, 'More connections');
});

test('a stale Undo names the newer release', async (t) => {
  await rollOut('stale', 1);
  const { previous } = await rollOut('stale', 2);
  const page = await visit(t, '#/rollouts/stale/?channel=live', /409/);
  await click(page, 'Undo');
  await control(page, `Return to ${previous}`).waitFor();
  const { stable } = await rollOut('stale', 3);
  await click(page, `Return to ${previous}`);
  await see(dialog(page), `Its latest rollout is of ${stable}. This click changed nothing.`);
  assert.equal((await readChannel('stale')).stable, stable);
});

test("the Start dialog pads its fields, and after a lost reply it recognizes the user's own rollout", async (t) => {
  await rollOut('lost', 1);
  await commit(cluster, 'lost', { 'prod/app.yaml': 'pool: 2\n' });
  const page = await visit(t, '#/rollouts/lost/?channel=live', /ERR_FAILED/);
  await click(page, 'Start rollout');
  assert.notEqual(await dialog(page).locator('.field-changes').evaluate((list) => getComputedStyle(list).paddingLeft), '0px');
  await page.route('**/v1/rollouts/**', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await click(dialog(page), 'Start');
  await see(dialog(page), 'may have been applied');
  const { rollout } = await readChannel('lost');
  await click(dialog(page), 'Start');
  await see(page, `Your earlier click has started the rollout of ${rollout.release}`);
  assert.equal((await readChannel('lost')).rollout.id, rollout.id);
});

test("the editor's colours and cursor follow the format that the node reports", async (t) => {
  await put(cluster, 'colours/web.env.local', 'HOST=h\nPOOL=8\n');
  await put(cluster, 'colours/spring.env.name', 'HOST=h\nPOOL=8\n');
  const page = await visit(t, '#/edit/colours/web.env.local?field=/POOL');
  await editor(page).waitFor();
  await page.keyboard.type('9');
  assert.equal(await editor(page).inputValue(), 'HOST=h\nPOOL=9\n');
  await see(page.locator('.syntax-name'), 'POOL');

  await go(page, '#/edit/colours/spring.env.name?field=/POOL');
  await see(page, 'Line 1 of 3');
  await page.keyboard.type('9');
  await see(page, 'Ready to publish');
  assert.deepEqual([await editor(page).inputValue(), await page.locator('.syntax-name').count()], ['9HOST=h\nPOOL=8\n', 0]);

  await go(page, '#/edit/colours/');
  await page.getByLabel('Key', { exact: true }).fill('new.toml');
  await editor(page).fill('size = 1');
  await see(page.locator('.syntax-name'), 'size');
});

test('a key press in a long file draws only its own line again', async (t) => {
  await commit(cluster, 'long', { 'app.yaml': lines(5000) });
  const page = await visit(t, '#/edit/long/app.yaml');
  await see(page, 'Line 1 of 5001');
  const drawn = await page.locator('.editor-pane').evaluateHandle((pane) => [...pane.querySelectorAll('div > div')]);
  await page.keyboard.type('x');
  await see(page.locator('.editor-copy'), 'xfield1');
  const replaced = await drawn.evaluate((all) => all.filter((line) => !line.isConnected).map((line) => line.textContent));
  assert.deepEqual(replaced, ['field1: value']);
});
