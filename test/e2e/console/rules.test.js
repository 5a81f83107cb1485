// The Access pages.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { createToken, enforce, put, send } from './harness/data.js';
import { activate, click, control, go, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster(3);
after(() => Promise.all([browser.close(), cluster.stop()]));

async function visit(t, hash, { token = cluster.adminToken, ...options } = {}) {
  const page = await open(t, browser, `${cluster.url}/console/#token=${token}`, options);
  await go(page, hash);
  return page;
}

const stored = async (namespace) => (await cluster.request('GET', `/v1/access${namespace && `/${namespace}`}`)).json();
const rule = (who, may = ['read'], keys = ['']) => ({ who: [who], may, keys });
const status = async (path, token) => (await fetch(cluster.url + path, { headers: token ? { Authorization: `Bearer ${token}` } : {} })).status;
const reviewOf = (page) => page.getByRole('dialog', { name: /: review$/ });

async function save(page) {
  await click(reviewOf(page), 'Save');
  await reviewOf(page).waitFor({ state: 'detached' });
}

async function reviewAndSave(page) {
  await click(page, 'Review');
  await save(page);
}

test('the keyboard alone adds a rule, and nothing is saved before its diff', async (t) => {
  await put(cluster, 'shop/db/url', 'postgres://db');
  const page = await visit(t, '#/access/shop/db/');
  await activate(page, control(page, 'Add rule'));
  await page.getByLabel('Who').waitFor();
  await page.keyboard.type('token:ci\n serviceaccount:shop/checkout ');
  await activate(page, page.getByRole('checkbox', { name: /^write/ }), 'Space');
  await checkAccessible(page);
  await activate(page, control(page, 'Review'));
  await reviewOf(page).locator('ins', { hasText: 'may: [read, write]' }).waitFor();
  assert.deepEqual(await stored('shop'), {});
  await checkAccessible(page);
  await activate(page, control(page, 'Save'));
  await control(page, 'Edit rule 1').waitFor();
  assert.deepEqual(await stored('shop'), { rules: [{ who: ['token:ci', 'serviceaccount:shop/checkout'], may: ['read', 'write'], keys: ['db/'] }] });
  await checkAccessible(page, { all: true });
});

test('a mistake keeps the form, and names stay text', async (t) => {
  const markup = '<img src=x onerror=alert(1)>';
  const page = await visit(t, '#/access/names/', { failedRequests: /400/ });
  await click(page, 'Add rule');
  await page.getByLabel('Who').fill('ci');
  await click(page, 'Review');
  await see(page, 'rule 1: subject 1: "ci" is not a subject');
  await page.getByLabel('Who').fill('who[0]');
  await click(page, 'Review');
  await see(page, 'subject 1: "who[0]" is not a subject');
  await page.getByLabel('Who').fill('token:ci');
  await page.getByLabel('All keys').uncheck();
  await page.getByLabel('Keys, and prefixes').fill(markup);
  await click(page, 'Review');
  await click(page, 'Back');
  assert.equal(await page.getByLabel('Keys, and prefixes').inputValue(), markup);
  await reviewAndSave(page);
  await page.locator('.rule').getByText(markup).waitFor();
  assert.equal(await page.locator('main img').count(), 0);
});

test('the mode and sensitive prefixes take effect, and can be taken back', async (t) => {
  await put(cluster, 'pay/secrets/db', 'hunter2');
  const page = await visit(t, '#/access/pay/secrets/');
  await see(page, 'Anyone who reaches the cluster');
  await click(page, 'Add prefix');
  await click(page, 'Review');
  await see(page, 'although the mode is open');
  await save(page);
  await page.getByText('Anyone who reaches the cluster').waitFor({ state: 'detached' });
  assert.equal(await status('/v1/kv/pay/secrets/db'), 401);
  await go(page, '#/access/pay/');
  await see(page, 'no rule is needed, except for the sensitive keys');
  await click(page, 'Remove prefix secrets/');
  await see(page, 'anyone can read them');
  await save(page);
  assert.equal(await status('/v1/kv/pay/secrets/db'), 200);
  await click(page, 'Change mode');
  await page.getByRole('radio', { name: /^enforced/ }).check();
  await page.getByLabel('Audit reads').check();
  await reviewAndSave(page);
  await see(page, 'Reads are audited');
  assert.deepEqual(await stored('pay'), { mode: 'enforced', auditReads: true });
});

test("a change follows another writer's only after a second review", async (t) => {
  await enforce(cluster, 'race', rule('token:a'));
  const page = await visit(t, '#/access/race/', { failedRequests: /412/ });
  const editRule = async (index, who) => {
    await click(page, `Edit rule ${index}`);
    await page.getByLabel('Who').fill(who);
    await click(page, 'Review');
    await reviewOf(page).waitFor();
  };
  await editRule(1, 'token:b');
  await enforce(cluster, 'race', rule('token:theirs'), rule('token:a'));
  await click(page, 'Save');
  await see(page, 'Somebody else changed the rules meanwhile');
  assert.deepEqual((await stored('race')).rules, [rule('token:theirs'), rule('token:a')]);
  await save(page);
  assert.deepEqual((await stored('race')).rules, [rule('token:theirs'), rule('token:b')]);

  await page.locator('.rule').getByText('token:b').waitFor();
  await editRule(2, 'token:c');
  await enforce(cluster, 'race', rule('token:b', ['write']));
  await click(page, 'Save');
  await see(page, 'Somebody else changed this rule');
  assert.deepEqual((await stored('race')).rules, [rule('token:b', ['write'])]);
});

test('locking oneself out takes a confirmation', async (t) => {
  await enforce(cluster, 'team', rule('token:other'), rule('token:owner', ['read', 'access']));
  const page = await visit(t, '#/access/team/', { token: await createToken(cluster, 'owner'), failedRequests: /403/ });
  await see(page, 'This list may be incomplete');
  await click(page, 'Remove rule 2');
  await see(page, 'This change locks you out');
  await click(page, 'Save');
  await click(page, 'Cancel');
  await click(page, 'Remove rule 1');
  await reviewOf(page).locator('del', { hasText: 'token:other' }).waitFor();
  assert.equal(await page.getByText('locks you out').count(), 0);
  await save(page);
  assert.deepEqual((await stored('team')).rules, [rule('token:owner', ['read', 'access'])]);
  await control(page, 'Remove rule 2').waitFor({ state: 'detached' });
  await click(page, 'Remove rule 1');
  await page.getByLabel('Lock me out').check();
  await save(page);
  await see(page, 'This needs the right “access”. Sign in as');
  await go(page, '#/access');
  await see(page, 'This needs the right “access”. Sign in as');
});

test('a token is shown once, gets rights through a group, and is removed', async (t) => {
  await enforce(cluster, 'vault', rule('group:ops'));
  await put(cluster, 'vault/key', 'value');
  const page = await visit(t, '#/access');
  await click(page, 'Create token');
  await page.getByLabel('Name', { exact: true }).fill('deploy');
  await reviewAndSave(page);
  const secret = await page.locator('dialog .secret').textContent();
  await checkAccessible(page);
  await click(page, 'Close');
  await control(page, /^Remove token deploy/).waitFor();
  const kept = await page.evaluate(() => JSON.stringify([document.documentElement.outerHTML, sessionStorage, localStorage, history.state]));
  assert.ok(!kept.includes(secret) && !JSON.stringify(await stored('')).includes(secret));
  assert.equal(await status('/v1/kv/vault/key', secret), 403);

  await click(page, 'Add group');
  await page.getByLabel('Name', { exact: true }).fill('ops');
  await page.getByLabel('Members').fill('token:deploy');
  await reviewAndSave(page);
  assert.equal(await status('/v1/kv/vault/key', secret), 200);
  await click(page, 'Add rule');
  await page.getByLabel('Who').fill('group:ops');
  await page.getByRole('checkbox', { name: /^access/ }).check();
  await reviewAndSave(page);
  await control(page, 'Edit rule 1').waitFor();
  await checkAccessible(page, { all: true });

  const own = await visit(t, '#/access', { token: secret });
  for (const name of [/^Remove token deploy/, 'Remove group ops']) {
    await click(own, name);
    await see(own, 'This change locks you out');
    await click(own, 'Cancel');
  }
  await own.close();
  await click(page, /^Remove token deploy/);
  await save(page);
  assert.equal(await status('/v1/kv/vault/key', secret), 401);
});

test('the readers of a key are those that the node admits', async (t) => {
  await send(cluster, 'PUT', '/v1/access', { groups: { sre: ['user:ada'] }, rules: [rule('group:sre')] });
  const rules = [rule('token:folder', ['read'], ['db/']), rule('token:key', ['read'], ['db/url']), rule('token:writer', ['write']), rule('token:near', ['read'], ['db', 'db/u/'])];
  await enforce(cluster, 'who', ...rules);
  const page = await visit(t, '#/access/who/db/url');
  const card = page.locator('section', { hasText: 'Who may read' });
  await card.getByText('user:ada').waitFor();
  const text = await card.textContent();
  for (const as of [...rules.map(({ who }) => who[0]), 'user:ada', 'configexports:who', 'anonymous']) {
    const { allowed } = await (await send(cluster, 'POST', '/v1/can-i', { right: 'read', namespace: 'who', key: 'db/url', as })).json();
    assert.equal(text.includes(as), allowed, as);
  }
  await go(page, '#/access/who/db/');
  await card.getByRole('listitem').filter({ hasText: 'token:key' }).getByText('only').waitFor();
});

test('anonymous is no reader of a sensitive key below its rule', async (t) => {
  const rules = [rule('anonymous', ['read'], ['demo/'])];
  await send(cluster, 'PUT', '/v1/access/stops', { mode: 'enforced', rules, sensitive: ['demo/password'] });
  const page = await visit(t, '#/access/stops/demo/greeting');
  const card = page.locator('section', { hasText: 'Who may read' });
  await card.getByText('Rule 1 of stops', { exact: true }).waitFor();
  await go(page, '#/access/stops/demo/');
  await card.getByText('Rule 1 of stops, except for sensitive keys').waitFor();
  await go(page, '#/access/stops/demo/password');
  await card.getByText('stops/demo/password').waitFor();
  assert.doesNotMatch(await card.textContent(), /anonymous|Anyone/);
});
