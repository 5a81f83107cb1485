// Open pages and the tray follow their user's permissions, and name a missing one.
// Tier: ci
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, createToken, enforce, expireTokens, put, send } from './harness/data.js';
import { click, control, editor, go, openTray, see, seeNo, tray } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const rulesOf = async (path) => (await cluster.request('GET', `/v1/access${path}`)).json();
const allow = (name, keys = ['']) => ({ who: [`token:${name}`], may: ['read', 'write'], keys });

async function visit(t, hash, token = cluster.adminToken) {
  const page = await open(t, browser, `${cluster.url}/console/#token=${token}`, { failedRequests: /40[013]|410|ERR_/ });
  await page.locator('#account button').waitFor();
  await go(page, hash);
  return page;
}

// access-walk.test.js covers every other page.
test('a folder that becomes sensitive is masked in an open list and editor', async (t) => {
  await commit(cluster, 'vault', { 'db/password': 'hunter2', 'api/key': 'hunter3' });
  const page = await visit(t, '#/keys/vault/db/');
  await see(page, 'hunter2');
  await send(cluster, 'PUT', '/v1/access/vault', { sensitive: ['db/'] });
  await click(page, 'Reveal db/password');
  await see(page, 'hunter2');
  assert.ok(await page.locator('.preview').evaluate((value) => value.scrollWidth <= value.clientWidth), 'the value is cut off');
  await go(page, '#/edit/vault/api/key');
  await editor(page).fill('hunter4');
  await send(cluster, 'PUT', '/v1/access/vault', { sensitive: ['db/', 'api/'] });
  await click(page, 'Reveal and edit');
  assert.equal(await editor(page).inputValue(), 'hunter4');
});

test('values go when a rule is removed or the token expires, and another token gets no sensitive edit', async (t) => {
  const [first, second] = [await createToken(cluster, 'first'), await createToken(cluster, 'second')];
  const setRules = (...rules) => send(cluster, 'PUT', '/v1/access/team', { mode: 'enforced', sensitive: ['secrets/'], rules });
  await setRules(allow('first'), allow('second'));
  await commit(cluster, 'team', { 'secrets/db': 'hunter5', 'app/url': 'findable' });
  const page = await visit(t, '#/', first);
  await click(page, 'token:first');
  await see(page, 'Open a namespace to see your rights in it');
  await page.keyboard.press('Escape');
  await page.getByRole('searchbox').fill('finda ');
  await see(page.locator('.preview'), 'findable');
  await setRules(allow('second'));
  await seeNo(page, 'ble</code>');
  await go(page, '#/keys/team/');
  await see(page.getByRole('navigation', { name: /Key tree/ }), 'No access');

  await setRules(allow('first'), allow('second'));
  await click(page, 'Reveal secrets/db');
  await page.getByRole('button', { name: 'Edit secrets/db:' }).click();
  await page.keyboard.type('hunter6\n');
  await openTray(page);
  await click(tray(page), 'Reveal secrets/db');
  await see(tray(page), 'hunter5');
  await expireTokens(cluster, 'first');
  for (const value of ['hunter', 'findable']) await seeNo(page, value);
  await click(tray(page), 'Sign in');
  await page.getByLabel('Token', { exact: true }).fill('wrong');
  await page.keyboard.press('Enter');
  await see(page.getByRole('alert'), 'No valid credentials');
  assert.doesNotMatch(await page.getByRole('dialog', { name: 'Sign in' }).textContent(), /Bearer/);
  await page.getByLabel('Token', { exact: true }).fill(second);
  await page.keyboard.press('Enter');
  await click(page, 'Reveal secrets/db');
  await see(page, 'hunter5');
  assert.equal(await page.getByRole('button', { name: /^Review/ }).count(), 0);
  assert.doesNotMatch(await page.content(), /hunter6/);
});

test('"Use another token" leaves no sensitive edit in the tray, and a removed token leaves no value', async (t) => {
  const [early, late] = [await createToken(cluster, 'early'), await createToken(cluster, 'late')];
  await send(cluster, 'PUT', '/v1/access/shift', { mode: 'enforced', sensitive: ['db'], rules: [allow('early'), allow('late')] });
  await commit(cluster, 'shift', { db: 'hunter7', url: 'readable' });
  const page = await visit(t, '#/keys/shift/', early);
  await click(page, 'Reveal db');
  await page.getByRole('button', { name: 'Edit db:' }).click();
  await page.keyboard.type('hunter8\n');
  await see(page, 'Review 1 change');
  await click(page, 'token:early');
  await click(page, 'Use another token');
  await page.getByLabel('Token', { exact: true }).fill(late);
  await page.keyboard.press('Enter');
  await control(page, 'token:late').waitFor();
  await click(page, 'Reveal db');
  await see(page, 'hunter7');
  assert.equal(await page.getByRole('button', { name: /^Review/ }).count(), 0);
  assert.doesNotMatch(await page.content(), /hunter8/);

  const store = await rulesOf('');
  await send(cluster, 'PUT', '/v1/access', { ...store, tokens: store.tokens.filter(({ name }) => name !== 'late') });
  for (const value of ['hunter', 'readable']) await seeNo(page, value);
});

test('a namespace keeps its own mode, a name that matches nothing is reported, and a token expires in view', async (t) => {
  await put(cluster, 'modes/db/url', 'x');
  const store = await rulesOf('');
  const brief = { name: 'brief', sha256: 'ab'.repeat(32), issued: new Date(Date.now() - 60_000), expires: new Date(Date.now() + 3_600_000) };
  await send(cluster, 'PUT', '/v1/access', { ...store, mode: 'enforced', tokens: [...store.tokens ?? [], brief] });
  t.after(async () => send(cluster, 'PUT', '/v1/access', { ...await rulesOf(''), mode: 'open' }));
  const page = await visit(t, '#/access/modes/');
  for (const [choice, want] of [['enforced', 'enforced'], ['default', undefined]]) {
    await click(page, 'Change mode');
    await page.getByRole('radio', { name: RegExp(`^${choice}`) }).check();
    await click(page, 'Review');
    await click(page, 'Save');
    await until(`the mode is ${want}`, async () => (await rulesOf('/modes')).mode === want);
    await page.getByText('This is the default of the cluster').waitFor({ state: want ? 'detached' : 'visible' });
  }

  await click(page, 'Add rule');
  await page.getByLabel('Who, one').fill('token:absent\ntoken:brief');
  await page.getByRole('checkbox', { name: 'All keys' }).uncheck();
  await page.getByLabel('Keys, and prefixes').fill('db\ndb/\ndb/url');
  await click(page, 'Review');
  await see(page, 'This matches nothing');
  assert.deepEqual(await page.locator('dialog .notice.danger p').allTextContents(), ['There is no key db. For the folder, write db/.', 'There is no token:absent.']);
  await click(page, 'Cancel');
  await click(page, 'Add prefix');
  await page.getByLabel('Prefix', { exact: true }).fill('modes/db/');
  await click(page, 'Review');
  await see(page, 'No key starts with modes/db/. Leave out the namespace.');

  await go(page, '#/access');
  const state = page.locator('li', { hasText: 'token:brief' });
  await see(state, 'valid');
  // The page takes the time from the node's replies.
  await page.route('**/v1/access', async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, headers: { ...response.headers(), date: new Date(Date.now() + 7_200_000).toUTCString() } });
  });
  await see(state, 'expired');
});

test('a caller without a token finds the folders that it may read, and learns what a search has skipped', async (t) => {
  await commit(cluster, 'partly', { 'web/motd': 'needle', 'secrets/db': 'x' });
  await send(cluster, 'PUT', '/v1/access/partly', { sensitive: ['secrets/'] });
  const page = await visit(t, '#/search?search=needle', '');
  await see(page, /Not searched: .*partly/);
  await go(page, '#/keys/partly/');
  await see(page, 'The prefix "secrets/" is sensitive');
  await checkAccessible(page);
  await click(page, 'web/');
  await see(page, 'needle');

  await commit(cluster, 'closed', { 'public/motd': 'welcome', 'private/a': 'x' });
  await enforce(cluster, 'closed', { who: ['anonymous'], may: ['read'], keys: ['public/'] });
  await send(cluster, 'PUT', '/v1/access', { ...await rulesOf(''), mode: 'enforced' });
  t.after(async () => send(cluster, 'PUT', '/v1/access', { ...await rulesOf(''), mode: 'open' }));
  await go(page, '#/keys/closed/');
  await see(page, 'welcome');
  assert.doesNotMatch(await page.content(), /private/);
});

test('Access and the tour open after an outage', async (t) => {
  const page = await visit(t, '#/cluster');
  await see(page, 'Members');
  await page.context().setOffline(true);
  await see(page, 'Reconnecting');
  for (const hash of ['#/tour', '#/access']) await go(page, hash);
  await page.context().setOffline(false);
  await see(page, 'Default mode');
  await go(page, '#/tour');
  await see(page, 'Chapter 1 of');
});

test("a long rejection leaves room for the reader's name, and the chips have contrast", async (t) => {
  await commit(cluster, 'narrow', { 'prod/pool': '8' });
  await send(cluster, 'PUT', '/v1/channels/narrow/live', { prefix: 'prod/' });
  await send(cluster, 'POST', '/v1/rollouts/narrow/live', { action: 'start' });
  const render = `${cluster.url}/v1/render/narrow?prefix=prod/&channel=live`;
  const headers = { 'Conclave-Reader': 'checkout-0; state=rejected; reason=crash', 'If-None-Match': (await fetch(render)).headers.get('ETag') };
  await fetch(render, { headers });
  const page = await visit(t, '#/rollouts/narrow/?channel=live');
  await page.locator('.reader .badge').evaluate((badge) => { badge.textContent = 'rejected: '.repeat(20); });
  assert.ok((await page.locator('.reader .mono').boundingBox()).height < 30, 'the name wraps');
  await page.locator('.chip').hover();
  await checkAccessible(page, { all: true });
});
