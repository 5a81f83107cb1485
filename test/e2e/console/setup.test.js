// Sets up environments with the console alone. With SCREENSHOTS=DIRECTORY, it saves a picture of each step.
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { checkAccessible, launch, open, takeScreenshots } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { User } from './harness/command.js';
import { commit, send } from './harness/data.js';
import { click, control, editor, go, replaceText, save, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));
const visit = (t, hash) => open(t, browser, `${cluster.url}/console/${hash}`);
const read = async (path) => (await cluster.request('GET', `/v1/${path}`)).json();
const picture = (page, name) => process.env.SCREENSHOTS && takeScreenshots(page, join(process.env.SCREENSHOTS, name));

async function columns(page) {
  await page.locator('.matrix').waitFor();
  return page.locator('.matrix thead .layer').allTextContents();
}

test('from imported files, the console creates channels that serve the merged file', async (t) => {
  const directory = join(cluster.directory, 'config');
  const files = { base: 'db:\n  host: localhost\n  pool: 8\n', staging: 'db:\n  host: s\n', prod: 'db:\n  host: p\n', sandbox: 'debug: true\n' };
  for (const [layer, text] of Object.entries(files)) {
    mkdirSync(join(directory, layer), { recursive: true });
    writeFileSync(join(directory, layer, 'app.yaml'), text);
  }
  await new User(cluster).run(['import', 'shop', directory, '--prefix', 'app/']);

  const page = await visit(t, '#/environments/shop/app/');
  assert.deepEqual(await columns(page), ['base', 'sandbox', 'staging', 'prod']);
  await picture(page, 'environments');
  await click(page, 'Edit db.pool of app.yaml in prod');
  await replaceText(page, 'pool: 8', 'pool: 32');
  await see(page, 'Ready to publish');
  await picture(page, 'override');
  await save(page);

  const name = page.getByLabel('Name', { exact: true });
  for (const [channel, choose, want] of [
    ['staging', () => name.fill('staging'), { host: 's', pool: 8 }],
    ['prod', () => click(page, 'app/prod/'), { host: 'p', pool: 32 }],
    ['mixed', async () => {
      await page.getByLabel('Layers').fill('app/base, app/prod/,app/staging');
      await name.fill('mixed');
    }, { host: 's', pool: 32 }],
  ]) {
    await go(page, '#/rollouts/shop/');
    await click(page, 'New channel');
    await control(page, 'app/sandbox/').waitFor();
    await choose();
    if (channel === 'prod') {
      await checkAccessible(page);
      await picture(page, 'channel');
    }
    await click(page, 'Create channel');
    await click(page, 'Start rollout');
    await click(page, 'Start');
    await see(page, 'Nothing to roll out');
    assert.deepEqual(await read(`render/shop?channel=${channel}&key=app.yaml&format=json`), { db: want });
  }
});

test('every folder beside base/ is an environment, or is named as left out', async (t) => {
  const layers = ['base', 'prod', ...'abcdefg'];
  await commit(cluster, 'many', Object.fromEntries(layers.map((layer) => [`${layer}/db/pool`, '8'])));
  const page = await visit(t, '#/environments/many/a/db/');
  assert.deepEqual(await columns(page), ['base', ...'abcdef', 'prod']);
  await see(page, 'no room for g.');
  await go(page, '#/effective/many/g/');
  await see(page, '--overlay g/');
});

test('services beside a shared folder are no environments', async (t) => {
  const folders = ['shared', 'cart/base', 'cart/prod', 'pay/eu', 'pay/common', 'mail', 'search'];
  await commit(cluster, 'services', Object.fromEntries(folders.map((folder) => [`${folder}/app.yaml`, `db: ${folder}`])));
  const page = await visit(t, '#/environments/services/');
  await see(page, 'These folders have environments.');
  assert.deepEqual(await page.locator('.application h2').allTextContents(), ['cart', 'pay']);

  // An environment may have folders that are named like layers.
  const keys = ['base/common/a', 'base/db/a', 'sandbox/common/a', 'sandbox/test/a', 'demo/db/a', 'demo/shared/a', 'cart/prod/a'];
  await commit(cluster, 'mirror', Object.fromEntries(keys.map((key) => [key, '1'])));
  await go(page, '#/environments/mirror/');
  assert.deepEqual(await columns(page), ['base', 'demo', 'sandbox']);
});

test('an ordinary subfolder, or one service nearby, hides no environment', async (t) => {
  for (const [namespace, other] of [
    ['chat', 'eu/live-chat/app.yaml'],
    ['variables', 'eu/env/DEBUG'],
    ['neighbor', 'cart/prod/app.yaml'],
    ['grouped', 'cart/overlays/us/app.yaml'],
  ]) {
    await commit(cluster, namespace, Object.fromEntries(['base/app.yaml', 'eu/app.yaml', other].map((key) => [key, 'a: 1'])));
    const page = await visit(t, `#/environments/${namespace}/`);
    assert.deepEqual(await columns(page), ['base', 'eu'], other);
  }
});

test('a mistyped layer is named before the first rollout, and can be corrected until then', async (t) => {
  await commit(cluster, 'typo', { 'app/base/app.yaml': 'db: base\n', 'app/production/app.yaml': 'db: production\n' });
  // After a change of the prefix, the page's old diff may ask once more under the old one.
  const page = await open(t, browser, `${cluster.url}/console/#/rollouts/typo/`, { failedRequests: /404/ });
  await click(page, 'New channel');
  await page.getByLabel('Name', { exact: true }).fill('live');
  await page.getByLabel('Layers').fill('ap/base/, ap/prod/');
  await click(page, 'Create channel');
  await see(page, 'layer "ap/prod/" has no keys');
  await click(page, 'Start rollout');
  await see(page.getByRole('dialog'), 'layer "ap/prod/" has no keys');
  await click(page, 'Cancel');
  await checkAccessible(page);
  await picture(page, 'mistyped');

  for (const [layers, shown] of [
    ['app/production/, app/base/', 'layer "app/base/" is last'],
    ['', 'the whole namespace'],
    ['app/base/, app/production/', 'app/base/ + app/production/'],
  ]) {
    await click(page, 'Edit policy');
    await page.getByLabel('Layers').fill(layers);
    if (!layers) await page.getByRole('textbox', { name: 'Prefix' }).fill('');
    await click(page, 'Save policy');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await see(page, shown);
  }
  assert.equal(await page.getByText('Check the layers').count(), 0);
  await click(page, 'Start rollout');
  await click(page, 'Start');
  await see(page, 'Nothing to roll out');
  assert.deepEqual(await read('render/typo?channel=live&key=app.yaml&format=json'), { db: 'production' });

  await click(page, 'Edit policy');
  await control(page, 'Save policy').waitFor();
  assert.equal(await page.getByLabel('Layers').count(), 0);
});

test('a channel can be deleted, except during a rollout', async (t) => {
  const act = (action) => send(cluster, 'POST', '/v1/rollouts/delete/prod', { action });
  await commit(cluster, 'delete', { 'base/pool': '8', 'prod/pool': '9' });
  await send(cluster, 'PUT', '/v1/channels/delete/prod', { layers: ['base/', 'prod/'] });
  await act('start');
  await commit(cluster, 'delete', { 'prod/pool': '10' });
  await act('start');
  const page = await open(t, browser, `${cluster.url}/console/#/rollouts/delete/?channel=prod`, { failedRequests: /404/ });
  await see(page, 'Rolling out');
  assert.equal(await control(page, 'Delete').count(), 0);
  await act('withdraw');
  await control(page, 'Start rollout').waitFor();
  await click(page, 'Delete');
  await see(page.getByRole('dialog'), 'New readers get an error.');
  await click(page, 'Delete channel');
  await see(page, 'No channels here');
  assert.deepEqual((await read('channels/delete')).channels, []);
});

test("choosing a field selects its value, without a string's quotes", async (t) => {
  await commit(cluster, 'select', {
    'base/a.json': '{"version": "1.9", "pool": 8}', 'base/b.properties': 'db.host = x\n', 'prod/b.properties': 'db.host = y\n',
    'base/c.yaml': 'db:\n  pool: 8\n', 'prod/c.yaml': 'db:\n  pool:  16 # ours\n',
  });
  const page = await visit(t, '#/environments/select/');
  page.on('dialog', (dialog) => dialog.accept());
  for (const [subject, typed, want] of [
    ['version of a.json in base', '1.10', '{"version": "1.10", "pool": 8}'],
    ['db.host of b.properties in prod', 'z', 'db.host = z\n'],
    ['db.pool of c.yaml in prod', '32', 'db:\n  pool:  32 # ours\n'],
  ]) {
    await go(page, '#/environments/select/');
    await click(page, `Edit ${subject}`);
    await editor(page).waitFor();
    await page.keyboard.type(typed);
    assert.equal(await editor(page).inputValue(), want);
  }
});

test('an override starts with the inherited field, and keeps earlier edits', async (t) => {
  await commit(cluster, 'fields', {
    'base/a.json': '{"x": 1, "y": 2}', 'base/b.properties': 'x=1\ny=2\n', 'prod/b.properties': '# ours\n',
    'base/c.yaml': 'x: &one 1\nz: *one\n',
  });
  const page = await visit(t, '#/environments/fields/');
  page.on('dialog', (dialog) => dialog.accept());
  async function override(subject) {
    await go(page, '#/environments/fields/');
    await click(page, `Edit ${subject} in prod`);
    return editor(page).inputValue();
  }
  await override('y of a.json'); // A mere look leaves no draft.
  assert.deepEqual(JSON.parse(await override('x of a.json')), { x: 1 });
  await replaceText(page, '1', '5');
  await page.reload();
  assert.deepEqual(JSON.parse(await editor(page).inputValue()), { x: 5 });
  assert.deepEqual(JSON.parse(await override('y of a.json')), { x: 5, y: 2 });
  assert.equal(await override('y of b.properties'), '# ours\ny=2\n');
  // An alias would mean nothing in the other file, so the copy has its value.
  assert.equal(await override('z of c.yaml'), 'z: 1\n');
  await see(page.getByRole('region', { name: 'Inherited value' }), /^1$/);
});

for (const [namespace, withdrawn, later, want] of [
  ['own', ['prod/'], [], ['Restore prod/']],
  ['shared', ['base/'], ['prod/'], ['Restore base/ for every environment', 'Restore prod/']],
  ['both', ['base/', 'prod/'], [], ['Restore prod/', 'Restore base/ for every environment']],
]) {
  test(`after a withdrawal of ${withdrawn}, the first button restores the changed layer`, async (t) => {
    const write = (layers, text) => commit(cluster, namespace, Object.fromEntries(layers.map((layer) => [`${layer}pool`, text])));
    const act = (action) => send(cluster, 'POST', `/v1/rollouts/${namespace}/prod`, { action });
    await write(['base/', 'prod/'], '8');
    await send(cluster, 'PUT', `/v1/channels/${namespace}/prod`, { layers: ['base/', 'prod/'] });
    await act('start');
    await write(withdrawn, '0');
    await act('start');
    await act('withdraw');
    if (later.length > 0) await write(later, '9');

    const page = await visit(t, `#/rollouts/${namespace}/?channel=prod`);
    await see(page, want[0]);
    const buttons = page.getByRole('region', { name: 'Decision' }).getByRole('button');
    assert.deepEqual(await buttons.allTextContents(), [...want, 'Start rollout']);
    if (namespace === 'shared') await picture(page, 'withdrawn');
    await buttons.first().click();
    await click(page, 'Restore');
    await control(page, want[0]).waitFor({ state: 'detached' });
    assert.equal(await read(`kv/${namespace}/${withdrawn.at(-1)}pool`), 8);
  });
}
