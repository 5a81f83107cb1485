// The table of environments, the tray and the dialogs of rollouts show what readers get.
// Tier: ci
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { User } from './harness/command.js';
import { commit, entry, put, send } from './harness/data.js';
import { click, control, editor, go, openTray, publish, see, seeNo, tray } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const visit = (t, hash) => open(t, browser, `${cluster.url}/console/${hash}`, { failedRequests: /409|412|422|ERR_FAILED/ });
const read = async (path) => (await cluster.request('GET', `/v1/${path}`)).json();
const setLayers = (namespace, name, layers) => send(cluster, 'PUT', `/v1/channels/${namespace}/${name}`, { layers, steps: ['1', '100%'], bakeMillis: 600_000 });
const act = async (namespace, name, action, more) => (await send(cluster, 'POST', `/v1/rollouts/${namespace}/${name}`, { action, ...more })).json();
const dialog = (page) => page.getByRole('dialog');

/** Gives a namespace the channels staging and prod, with their first releases. */
async function deploy(namespace, values) {
  await commit(cluster, namespace, values);
  for (const name of ['staging', 'prod']) {
    await setLayers(namespace, name, ['base/', `${name}/`]);
    await act(namespace, name, 'start');
  }
}

async function row(page, name) {
  const cells = page.getByRole('row').filter({ has: page.getByRole('rowheader').getByText(name, { exact: true }) }).locator('.value');
  await cells.first().waitFor();
  return (await cells.allTextContents()).map((text) => text.replace(' (differs)', ''));
}

test('each cell has what its readers get, and Promote changes one field', async (t) => {
  await put(cluster, 'cells/base/db', '{"host": "localhost"}', 'application/json');
  await put(cluster, 'cells/staging/queue', 'null', 'application/json');
  await commit(cluster, 'cells', {
    'prod/db/host': 'db.prod', 'base/queue/size': '5', 'staging/app.yaml': 'cache:\n  ttl: 60\n',
    'base/app.yaml': 'mode: 0644\nlimit: .inf\ncache:\n  host: redis\n  ttl: 5\n',
  });
  await put(cluster, 'cells/prod/app.yaml', 'cache:\n', 'application/yaml');
  const page = await visit(t, '#/environments/cells/');
  assert.deepEqual(await row(page, 'host'), ['localhost', 'localhost (inherited)', 'db.prod']);
  assert.deepEqual(await row(page, 'db/host'), ['localhost', 'localhost (inherited)', 'db.prod']);
  assert.deepEqual(await row(page, 'queue/size'), ['5', 'Deleted', '5 (inherited)']);
  assert.deepEqual([(await row(page, 'mode'))[0], (await row(page, 'limit'))[2]], ['0644', '.inf (inherited)']);

  await click(page, 'Promote cache.ttl of app.yaml to prod');
  await openTray(page);
  const gets = tray(page).getByRole('region', { name: 'What prod gets' });
  await see(gets, 'cache');
  assert.doesNotMatch(await gets.textContent(), /redis/);
  await checkAccessible(page);
  await publish(page);
  assert.deepEqual((await read('render/cells?prefix=base/&overlay=prod/&key=app.yaml&format=yaml&explain=1')).fields
    .filter(({ field, deleted }) => field.startsWith('/cache') && !deleted).map(({ field }) => field), ['/cache/ttl']);

  await go(page, '#/environments/cells/?env=base/&env=base/,staging/,prod/');
  await click(page, 'Layers');
  await click(page, 'Show');
  await dialog(page).waitFor({ state: 'detached' });
  assert.match(page.url(), /env=base\/&env=base\/,staging\/,prod\/$/);
});

test("the node's preview equals the command's, and the Start dialog shows it", async (t) => {
  await deploy('same', { 'base/app.yaml': 'host: base\npool: 1\nid: 1\n', 'staging/app.yaml': 'pool: 2\n', 'prod/app.yaml': 'host: prod\n' });
  await commit(cluster, 'same', { 'staging/app.yaml': 'pool: 0\n' });
  const { rollout: { release } } = await act('same', 'staging', 'start');
  await act('same', 'staging', 'withdraw');
  await commit(cluster, 'same', { 'prod/app.yaml': 'host: prod\npool: 0\n', 'base/app.yaml': 'host: base\npool: 1\nid: 12345678901234567891\n', 'base/note': 'new' });
  const printed = await new User(cluster).run(['rollout', 'start', 'same', 'prod', '--dry-run', '-o', 'json']);
  const ofCommand = printed.split('\n').filter((line) => line.startsWith('{')).map((line) => JSON.parse(line));
  const { changes } = await (await send(cluster, 'POST', '/v1/preview/same', { channel: 'prod' })).json();
  const summary = ({ key, change, marks, fields }) => ({ key, change, marks, fields: fields?.map(({ field }) => field) });
  assert.equal(changes.length, 2);
  assert.deepEqual(changes.map(summary), ofCommand.map(summary));

  const page = await visit(t, '#/rollouts/same/?channel=prod');
  await click(page, 'Start rollout');
  for (const text of [`This was withdrawn in channel staging with ${release}`, '12345678901234567891']) await see(dialog(page), text);
  await checkAccessible(page);
  await click(page, 'Cancel');

  await commit(cluster, 'same', { 'prod/app.yaml': 'host: prod\n', 'base/app.yaml': 'host: base\npool: 1\nid: 1\n', 'base/note': null });
  await setLayers('same', 'prod', ['prod/', 'base/']);
  await see(page, 'No key differs, but the layers do');
  await click(page, 'Start rollout');
  for (const text of ['The layers change from base/ + prod/ to prod/ + base/', '"prod" → "base"']) await see(dialog(page), text);
  await click(page, 'Cancel');

  await setLayers('same', 'prod', ['base/', 'prod/']);
  await send(cluster, 'PUT', '/v1/releases/same/v1', {});
  await go(page, '#/release/same/?name=v1');
  await click(page, 'Roll out to prod');
  await see(dialog(page), "Readers that name only the channel can't read release v1");
  const { stable } = await read('channels/same/prod');
  await page.getByLabel('Skip the steps').check();
  await click(page, 'Start');
  await see(dialog(page), 'The change would harm readers');
  assert.equal((await read('channels/same/prod')).stable, stable);
});

test('a start holds only for the state that its dialog showed, and a repeated undo succeeds', async (t) => {
  await deploy('late', { 'base/pool': '1', 'staging/a': 'x', 'prod/a': 'x' });
  await commit(cluster, 'late', { 'prod/pool': '2' });
  await act('late', 'prod', 'start');
  const page = await visit(t, '#/rollouts/late/?channel=prod');
  await click(page, 'New rollout');
  await page.getByLabel('Skip the steps').check();
  await commit(cluster, 'late', { 'prod/pool': 'hotfix' });
  const { stable, previous } = await act('late', 'prod', 'start', { now: true });
  await click(page, 'Start');
  await see(dialog(page), 'Channel prod has changed meanwhile');
  assert.equal((await read('channels/late/prod')).stable, stable);
  await click(page, 'Cancel');

  await click(page, 'Undo');
  await page.route('**/v1/rollouts/**', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await click(page, `Return to ${previous}`);
  await see(dialog(page), 'may have been applied');
  await click(page, `Return to ${previous}`);
  await dialog(page).waitFor({ state: 'detached' });
  assert.equal((await read('channels/late/prod')).stable, previous);

  await see(page, 'This brings back changes');
  await click(page, 'Restore prod/');
  await click(page, 'Restore');
  await seeNo(page, 'This brings back changes');
});

test('a harmful write, start or schema is refused, until its second button overrides that', async (t) => {
  await deploy('harm', { 'base/app.yaml': 'db:\n  host: a\n', 'staging/a': 'x', 'prod/app.yaml': 'db:\n  host: b\n' });
  const page = await visit(t, '#/edit/harm/prod/app.yaml');
  await editor(page).fill('db:\n');
  await click(page, 'Review');
  await see(tray(page), 'This would harm readers');
  await page.getByLabel('Message').fill('no database');
  await page.keyboard.press('Enter');
  await click(tray(page), 'Publish anyway');
  await tray(page).waitFor({ state: 'detached' });
  assert.equal((await read('revisions/harm')).revisions[0].reason, '[forced] no database');

  await commit(cluster, 'harm', { 'staging/a': null });
  await go(page, '#/rollouts/harm/?channel=staging');
  await click(page, 'Start rollout');
  await click(page, 'Start');
  await see(dialog(page), 'The change would harm readers');
  await checkAccessible(page);
  assert.equal((await read('channels/harm/staging')).rollout?.state === 'running', false);
  await click(page, 'Start anyway');
  await dialog(page).waitFor({ state: 'detached' });
  assert.match((await read('channels/harm/staging')).rollout.message, /^\[forced\]/);

  await send(cluster, 'PUT', '/v1/schemas/harm/other/', { type: 'object' });
  await go(page, '#/schemas/harm/other/?edit=1');
  await page.getByRole('textbox', { name: 'Schema', exact: true }).fill('{"requierd": ["a"]}');
  await click(page, 'Save schema');
  await click(page, 'Save anyway');
  await until('the schema is stored', async () => JSON.stringify(await read('schemas/harm/other/')).includes('requierd'));
});

test("restoring a shared layer names the other channel, and leaves that channel's rollout alone", async (t) => {
  await deploy('shared', { 'base/pool': '1', 'staging/a': 'x', 'prod/a': 'x' });
  await commit(cluster, 'shared', { 'base/pool': '2' });
  const { previous } = await act('shared', 'prod', 'start', { now: true });
  await act('shared', 'staging', 'start');
  await act('shared', 'staging', 'withdraw');
  const page = await visit(t, '#/rollouts/shared/?channel=staging');
  await click(page, 'Restore base/ for every environment');
  await see(dialog(page), 'This also changes the stored keys of channel prod');
  await click(page, 'Restore');
  await see(page, "Readers of channel prod don't have it yet");
  assert.equal((await entry(cluster, 'shared/base/pool')).text, '1');
  await go(page, `#/release/shared/?name=${previous}`);
  await click(page, 'Delete this release');
  assert.equal(await control(page, `Return to ${previous}`).count(), 0);
  await see(dialog(page), 'Channel prod could no longer undo its last rollout');
  await click(page, 'Delete release');
  await see(page, 'Deleted release');
  await go(page, '#/rollouts/shared/?channel=prod');
  await see(page, `release ${previous} was deleted`);
  assert.equal(await control(page, 'Undo').count(), 0);
});

test('among two services, a new channel gets layers or a question', async (t) => {
  await commit(cluster, 'two', Object.fromEntries(['cart', 'mail'].flatMap((service) => ['base', 'prod'].map((layer) => [`${service}/${layer}/a`, 'x']))));
  const page = await visit(t, '#/rollouts/two/');
  await click(page, 'New channel');
  await page.getByLabel('Name', { exact: true }).fill('prod');
  assert.equal(await page.getByLabel('Serve all environments').and(page.locator(':visible')).evaluate((box) => box.form.checkValidity()), false);
  await page.getByLabel('Name', { exact: true }).fill('cart-prod');
  await click(page, 'Create channel');
  await see(page, 'Channel cart-prod');
  assert.deepEqual((await read('channels/two/cart-prod')).policy.layers, ['cart/base/', 'cart/prod/']);
});
