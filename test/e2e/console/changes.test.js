// The change tray, the home page's feed, and Revert.
// Tier: ci
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { commit, createToken, enforce, entry, expireTokens, send } from './harness/data.js';
import { click, control, go, publish, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

async function visit(t, hash, { token = cluster.adminToken, ...options } = {}) {
  const page = await open(t, browser, `${cluster.url}/console/#token=${token}`, options);
  page.on('dialog', (dialog) => dialog.accept()); // A reload asks first while the tray has changes.
  await go(page, hash);
  return page;
}

const tray = (page) => page.getByRole('dialog', { name: 'Review changes' });
const read = async (path) => (await cluster.request('GET', `/v1/${path}`)).json();
const values = async (namespace) => Object.fromEntries((await read(`keys/${namespace}?values=1`)).entries.map(({ key, text }) => [key, text]));

async function edit(page, key, text) {
  await page.getByRole('button', { name: `Edit ${key}:` }).click();
  await page.keyboard.type(text);
}

test('eight clicks publish three keys with a message and revert them, which leaves a later change alone', async (t) => {
  await commit(cluster, 'checkout', { 'prod/pool': '32', 'prod/retries': '3\r\n', 'prod/timeout': '800', 'prod/banner': 'old' });
  const page = await visit(t, '#/keys/checkout/prod/');
  await page.evaluate(() => addEventListener('pointerdown', () => { window.clicks = (window.clicks ?? 0) + 1; }, true));
  for (const [key, text] of [['pool', '2'], ['retries', '5'], ['timeout', '1500']]) await edit(page, `prod/${key}`, text);
  await page.getByRole('button', { name: /^Review/ }).click();
  await see(tray(page), 'Checks passed');
  await page.keyboard.type('Shrink the pool · größer später');
  await checkAccessible(page, { all: true });
  await publish(page);
  const [{ revision, reason, changed }] = (await read('revisions/checkout')).revisions;
  assert.deepEqual([reason, changed], ['Shrink the pool · größer später', 3]);
  assert.deepEqual(await values('checkout'), { 'prod/pool': '2', 'prod/retries': '5\r\n', 'prod/timeout': '1500', 'prod/banner': 'old' });

  await click(page, 'Home');
  const item = page.locator('.feed > li', { hasText: reason });
  await see(item, '32 → 2');
  await commit(cluster, 'checkout', { 'prod/banner': 'later' });
  await see(page.locator('.feed'), 'old → later');
  await checkAccessible(page, { all: true });
  await click(item, `Revert revision ${revision}`);
  await see(tray(page), 'Checks passed');
  await publish(page);
  assert.deepEqual(await values('checkout'), { 'prod/pool': '32', 'prod/retries': '3\r\n', 'prod/timeout': '800', 'prod/banner': 'later' });
  await see(page.locator('.feed'), `Revert "${reason}"`);
  assert.equal(await page.evaluate(() => window.clicks), 8);
});

test('a revert skips a key that changed again, and needs only the rollback permission', async (t) => {
  const token = await createToken(cluster, 'on-call');
  await commit(cluster, 'undo', { a: '1', b: '1' });
  const bad = await commit(cluster, 'undo', { a: '2', b: '2', c: '2' });
  const later = await commit(cluster, 'undo', { b: '3' }, { token });
  const page = await visit(t, '#/');
  await page.getByLabel('Filter by namespace').selectOption('undo');
  await click(page, `Revert revision ${bad}`);
  await see(tray(page), 'This key changed again later');
  await see(tray(page), /can't be separated: the text changed again at or near line 1/);
  await publish(page);
  assert.deepEqual(await values('undo'), { a: '1', b: '3' });
  await page.getByLabel('Filter by author').fill('on-call');
  await page.keyboard.press('Enter');
  await control(page, `Revert revision ${bad}`).waitFor({ state: 'detached' });
  await see(page.locator('.feed'), '2 → 3');
  assert.equal(await page.locator('.feed > li').count(), 1);

  await enforce(cluster, 'undo', { who: ['token:on-call'], may: ['read', 'rollback'], keys: [''] });
  const limited = await visit(t, '#/?namespace=undo', { token });
  await click(limited, `Revert revision ${later}`);
  await click(limited, 'Revert');
  await see(limited, `Reverted revision ${later}`);
  assert.deepEqual(await values('undo'), { a: '1', b: '2' });
});

test('the tray survives a reload, shows findings and conflicts, and publishes only ticked keys', async (t) => {
  await commit(cluster, 'tray', { 'git/url': 'from git' }, { configSet: 'app' });
  await commit(cluster, 'tray', { 'raced': 'base', 'limit.json': '1', 'broken.json': '{}' });
  await send(cluster, 'PUT', '/v1/schemas/tray/limit', { maximum: 10 });
  const page = await visit(t, '#/keys/tray/git/url', { failedRequests: /net::ERR_/ });
  await see(page, 'ConfigSet tray/app manages this key');
  await go(page, '#/keys/tray/');
  for (const [key, text] of [['git/url', 'manual'], ['raced', 'mine'], ['limit.json', '11'], ['broken.json', '{']]) await edit(page, key, `${text}\n`);
  await click(page, 'Review 4 changes');
  await page.getByLabel('Message').fill('kept');
  await commit(cluster, 'tray', { raced: 'theirs' });
  await page.reload();
  await click(page, 'Review 4 changes');
  for (const text of ['ConfigSet tray/app manages this key', 'Someone else wrote this key first', 'theirs', 'Invalid syntax in line 1']) await see(tray(page), text);
  await checkAccessible(page);
  await click(page, 'Keep my version');
  // The node looks for harm only in a write whose conditions hold.
  for (const text of ['Schema violation', 'This would harm readers in line 1']) await see(tray(page), text);
  assert.ok(await control(page, 'Publish').isDisabled());
  await page.getByRole('checkbox', { name: 'limit.json' }).uncheck();
  await control(page, 'Publish anyway').waitFor();
  await click(page, 'Discard broken.json');
  await see(tray(page), '1 warning');

  // The node applies the write, and its reply is lost.
  await page.route(/v1\/txn/, (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await click(page, 'Publish');
  await see(tray(page), 'The write may have been applied');
  await click(page, 'Publish');
  await see(page, 'The store already has 2 changes');
  assert.deepEqual(await values('tray'), { 'git/url': 'manual', 'raced': 'mine', 'limit.json': '1', 'broken.json': '{}' });
  assert.equal((await read('revisions/tray')).revisions[0].reason, 'kept');
  assert.equal((await entry(cluster, 'tray/raced')).version, 3);
  await see(page, 'Review 1 change');
});

test("Publish isn't lost when the tray learns whether a new key is sensitive", async (t) => {
  await commit(cluster, 'quick', { gone: 'back' });
  const deletion = await commit(cluster, 'quick', { gone: null });
  const page = await visit(t, '#/?namespace=quick');
  await see(page.locator('.feed'), 'gone');
  const reads = [];
  await page.route(/v1\/batch/, (route) => reads.push(route));
  await click(page, `Revert revision ${deletion}`);
  await see(tray(page), 'Checks passed');

  // The key's read returns while Publish waits for its own check.
  await page.route(/v1\/check/, async (route) => {
    await Promise.all(reads.map((held) => held.continue()));
    await page.waitForFunction(() => sessionStorage.getItem('conclave.tray').includes('"read":true'));
    await route.continue();
  }, { times: 1 });
  await page.keyboard.press('Enter');
  await see(page, 'Published 1 key');
  assert.deepEqual(await values('quick'), { gone: 'back' });
});

test('uploads keep their bytes, and a file that is too large adds nothing', async (t) => {
  const page = await visit(t, '#/keys/files/conf/');
  const file = (name, content) => ({ name, mimeType: 'application/octet-stream', buffer: Buffer.from(content) });
  const files = [file('app.yaml', '\uFEFFa: 1\r\n'), file('model.bin', [0xff, 0, 0xfe])];
  await page.locator('[type=file]').setInputFiles([...files, file('huge', Buffer.alloc((2 << 20) + 1))]);
  await see(page, 'huge is too large');
  assert.equal(await control(page, /^Review/).count(), 0);
  await click(page, 'Close');
  await page.locator('[type=file]').setInputFiles(files);
  await see(tray(page), 'Checks passed');
  await publish(page);
  for (const { name, buffer } of files) assert.deepEqual(Buffer.from(await (await cluster.request('GET', `/v1/kv/files/conf/${name}`)).arrayBuffer()), buffer);
  assert.equal((await entry(cluster, 'files/conf/app.yaml')).type, 'application/yaml');
});

test('an upload does not replace a pending edit', async (t) => {
  await commit(cluster, 'files', { 'typed/pool': '1' });
  const page = await visit(t, '#/keys/files/typed/');
  await page.evaluate(async () => {
    const { edits } = await import('./lib/tray.js');
    edits.stage([{ namespace: 'files', key: 'typed/new', base: null, value: { type: 'text/plain', text: 'typed' }, kind: 'edit' }]);
  });
  await page.locator('[type=file]').setInputFiles({ name: 'new', mimeType: 'text/plain', buffer: Buffer.from('uploaded') });
  await see(page, 'This would replace your unpublished change of typed/new');
  await click(page, 'Cancel');
  assert.equal(await page.evaluate(async () => (await import('./lib/tray.js')).edits.item('files', 'typed/new').value.text), 'typed');
});

test('sensitive values stay out of the page until revealed, and out of storage', async (t) => {
  await send(cluster, 'PUT', '/v1/access/vault', { sensitive: ['secrets/'] });
  await commit(cluster, 'vault', { 'secrets/db': 'hunter-1', 'secrets/api': 'hunter-2' });
  const rotated = await commit(cluster, 'vault', { 'secrets/db': 'hunter-3' });
  const page = await visit(t, '#/');
  const reveal = page.getByRole('button', { name: 'Reveal secrets/db' }).first();
  const assertHidden = async () => assert.doesNotMatch(await page.content(), /hunter/, page.url());
  await see(page.locator('.feed'), 'hidden');
  await assertHidden();
  for (const hash of ['keys/vault/secrets/db', `history/vault/?revision=${rotated}`, `compare/vault/?from=${rotated - 1}`, 'search?search=secrets', 'keys/vault/']) {
    await go(page, `#/${hash}`);
    await reveal.waitFor();
    await assertHidden();
  }
  await click(page, 'Reveal secrets/api');
  await see(page, 'hunter-2');
  await edit(page, 'secrets/api', 'hunter-4\n');
  await page.locator('[type=file]').setInputFiles({ name: 'public', mimeType: 'text/plain', buffer: Buffer.from('plain') });
  await see(tray(page), 'Checks passed');
  await go(page, '#/');
  await click(page, `Revert revision ${rotated}`);
  await see(tray(page), 'Checks passed');
  await assertHidden();
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify([sessionStorage, localStorage, history.state])), /hunter/);

  await page.reload();
  await click(page, 'Review 3 changes');
  await see(tray(page), 'The reload dropped this value');
  await page.getByRole('checkbox', { name: 'public' }).check();
  await see(tray(page), '2 keys in one revision');
  await assertHidden();
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(sessionStorage)), /hunter/);
  await publish(page);
  assert.deepEqual(await values('vault'), { 'public': 'plain', 'secrets/api': 'hunter-2', 'secrets/db': 'hunter-1' });
});

test('a re-created cluster has other values at the same revisions, and the tray overwrites none unseen', async (t) => {
  const own = await startCluster();
  const revision = await commit(own, 'app', { edited: 'old', listed: 'old' });
  const page = await open(t, browser, `${own.url}/console/#/keys/app/`, { failedRequests: /./ });
  t.after(() => own.stop());
  await edit(page, 'edited', 'mine\n');
  await page.context().setOffline(true);
  await see(page, 'Reconnecting');
  await own.recreate();
  assert.equal(await commit(own, 'app', { edited: 'new and unseen', listed: 'new in the list' }), revision);
  await page.context().setOffline(false);
  await see(page, 'new in the list');
  await click(page, 'Review 1 change');
  await see(tray(page), 'new and unseen');
  assert.ok(await control(page, 'Publish').isDisabled());
  await click(page, 'Keep my version');
  await publish(page);
  assert.equal((await entry(own, 'app/edited')).text, 'mine');
});

test("the tray marks every deleted key, and names a proxy's size limit", async (t) => {
  await commit(cluster, 'gone', { a: '1', b: '1', kept: '1' });
  const page = await visit(t, '#/keys/gone/', { failedRequests: /413/ });
  for (const key of ['a', 'b']) await edit(page, key, '2\n');
  await page.route(/v1\/check/, (route) => route.fulfill({ status: 413, contentType: 'text/html', body: 'Too Large' }), { times: 1 });
  await click(page, 'Review 2 changes');
  await see(tray(page), 'A proxy refused the request');
  await commit(cluster, 'gone', { a: null, b: null });
  await click(page, 'Check again');
  for (const key of ['a', 'b']) await see(page.getByRole('region', { name: `Conflict in ${key}` }), 'Someone else deleted');
});

test('a token for one prefix expires in the open tray, and a new one publishes', async (t) => {
  await commit(cluster, 'late', { 'mine/pool': '1', 'other/pool': '1' });
  await enforce(cluster, 'late', { who: ['token:first', 'token:second'], may: ['read', 'write'], keys: ['mine/'] });
  const page = await visit(t, '#/effective/late/', { token: await createToken(cluster, 'first'), failedRequests: /40[13]/ });
  await see(page.locator('.annotated'), 'mine/pool');
  await go(page, '#/keys/late/mine/');
  await edit(page, 'mine/pool', '2\n');
  await click(page, 'Review 1 change');
  await see(tray(page), 'Checks passed');
  await expireTokens(cluster, 'first');
  await click(tray(page), 'Sign in');
  await page.getByLabel('Token', { exact: true }).fill(await createToken(cluster, 'second'));
  await page.keyboard.press('Enter');
  await see(tray(page), 'Checks passed');
  await publish(page);
  assert.equal((await entry(cluster, 'late/mine/pool')).text, '2');
});
