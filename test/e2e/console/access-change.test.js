// After a change of access, an open tab drops its stored values and keeps the user's text.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, createToken, entry, put, send } from './harness/data.js';
import { click, control, editor, everythingIn, go, newTab, openTray, publish, save, see, seeNo, tray } from './harness/page.js';
import { signInAs, startProvider } from './harness/provider.js';

const browser = await launch();
const provider = await startProvider();
const cluster = await startCluster(1, provider.flags);
provider.allow(cluster);
after(() => Promise.all([browser.close(), cluster.stop(), provider.stop()]));

const setStore = (document) => send(cluster, 'PUT', '/v1/access', document);
const setAccess = (namespace, document) => send(cluster, 'PUT', `/v1/access/${namespace}`, document);
const allow = (who, may = ['read', 'write'], keys = ['']) => ({ rules: [{ who: [who], may, keys }] });
const holdsNo = (page, text) => until(`the tab holds no ${text}`, async () => !(await everythingIn(page)).includes(text));

/** Opens a page in a closed store, or in one with another default mode. */
async function visit(t, hash, token = '', mode = 'enforced') {
  await setStore({ mode });
  const page = await open(t, browser, `${cluster.url}/console/#token=${token}`, { failedRequests: /40[13]|ERR_INTERNET/ });
  page.on('dialog', (dialog) => dialog.accept()); // A reload asks first while the tray has changes.
  await go(page, hash);
  return page;
}

test("a visitor's tab in a closed store follows values, sensitive folders, its rule and the connection", async (t) => {
  await commit(cluster, 'site', { 'web/motd': 'first', 'web/keys/api': 'hunter1' });
  const rule = allow('anonymous', ['read'], ['web/']);
  await setAccess('site', rule);
  const page = await visit(t, '#/keys/site/web/');
  await see(page, 'hunter1');
  await put(cluster, 'site/web/motd', 'second');
  await see(page, 'second');
  await page.context().setOffline(true);
  await see(page, 'Reconnecting');
  await page.context().setOffline(false);
  await setAccess('site', { ...rule, sensitive: ['web/keys/'] });
  await see(page, 'you may read only parts of this');
  await holdsNo(page, 'hunter1');
  await setAccess('site', { rules: [] });
  await see(page, 'Sign in to continue');
});

test('a visitor at the sign-in prompt repeats no refused request', async (t) => {
  const page = await visit(t, '#/');
  await see(page, 'Sign in to continue');
  const refused = [];
  page.on('response', (reply) => reply.status() === 401 && refused.push(new URL(reply.url()).pathname));
  for (let i = 0; i < 3; i++) {
    const revision = await put(cluster, 'busy/key', String(i));
    await page.waitForResponse((reply) => reply.url().includes('whoami') && reply.headers()['conclave-revision'] === String(revision));
  }
  assert.deepEqual(refused, [...new Set(refused)]);
});

test('a search hides every match that becomes sensitive, and shows it again without the prefix', async (t) => {
  await commit(cluster, 'found', { 'cfg/host': 'needle', 'secrets/password': 'needle hunter2' });
  const page = await visit(t, '#/search?search=needle', cluster.adminToken);
  const list = await newTab(page);
  await go(list, '#/keys/found/');
  for (const tab of [page, list]) await see(tab, 'hunter2');
  await setAccess('found', { sensitive: ['secrets/'] });
  await control(list, 'Reveal secrets/password').waitFor();
  await seeNo(page, 'hunter2');
  await see(page, 'found/cfg/host');
  await setAccess('found', { sensitive: [] });
  for (const tab of [page, list]) await see(tab, 'hunter2');
});

test("Effective masks a channel's diff when the layer becomes sensitive", async (t) => {
  await commit(cluster, 'served', { 'base/app.yaml': 'a: 1\n', 'prod/app.yaml': 'password: hunter3\n' });
  await send(cluster, 'PUT', '/v1/channels/served/prod', { layers: ['base/', 'prod/'] });
  await send(cluster, 'POST', '/v1/rollouts/served/prod', { action: 'start' });
  await commit(cluster, 'served', { 'prod/app.yaml': 'password: hunter4\n' });
  const page = await visit(t, '#/effective/served/prod/', cluster.adminToken);
  await see(page.locator('.running'), 'hunter3');
  await setAccess('served', { sensitive: ['prod/'] });
  await control(page, 'Reveal the document').waitFor();
  assert.doesNotMatch(await everythingIn(page), /hunter/);
});

test("Revert on Home closes when the token's rule is removed, and stays for a change of somebody else's", async (t) => {
  await put(cluster, 'undone/key', 'hunter5');
  const revision = await put(cluster, 'undone/key', 'hunter6');
  const own = allow('token:on-call', ['read', 'rollback']);
  await setAccess('undone', own);
  const page = await visit(t, '#/', await createToken(cluster, 'on-call'));
  await click(page, `Revert revision ${revision}`);
  const dialog = page.getByRole('dialog');
  await see(dialog, 'hunter5');
  await setAccess('undone', { rules: [...allow('token:other').rules, ...own.rules] });
  await createToken(cluster, 'other');
  await page.evaluate(async () => (await import('./lib/session.js')).heartbeat());
  assert.ok(await dialog.isVisible(), "another token's rule closed the dialog");
  await setAccess('undone', { rules: [] });
  await dialog.waitFor({ state: 'detached' });
  await holdsNo(page, 'hunter');
});

test("a visitor's edits hide the stored values once the store closes, and go on after a reload and a sign-in", async (t) => {
  await commit(cluster, 'closing', { staged: 'hunter7\n', drafted: 'hunter8\n' });
  const page = await visit(t, '#/edit/closing/staged', '', 'open');
  await editor(page).fill('hunter7\nmine\n');
  await click(page, 'Add to changes');
  await editor(page).waitFor({ state: 'detached' });
  await go(page, '#/edit/closing/drafted');
  await editor(page).fill('hunter8 mine\n');
  await openTray(page);
  await see(tray(page), 'Checks passed');
  await setStore({ mode: 'enforced' });
  await see(tray(page), "This change can't be published");
  await holdsNo(page, 'hunter');
  await checkAccessible(page);
  await page.reload();
  await see(page, 'Sign in to continue');
  await click(page, '1 unsaved');
  await control(page, 'Discard').waitFor();
  assert.equal(await control(page, /Download|Copy/).count(), 0);
  await click(page, 'Close');
  await openTray(page);
  await see(tray(page), "This change can't be published");
  assert.doesNotMatch(await everythingIn(page), /hunter/);

  await click(tray(page), 'Sign in');
  await page.getByLabel('Token', { exact: true }).fill(cluster.adminToken);
  await page.keyboard.press('Enter');
  await see(tray(page), 'Checks passed');
  await publish(page);
  await save(page);
  for (const [key, want] of [['staged', 'hunter7\nmine\n'], ['drafted', 'hunter8 mine\n']]) assert.equal((await entry(cluster, `closing/${key}`)).text, want);
});

test('the tray withdraws "Checks passed" with the right to write or read, and keeps the change', async (t) => {
  await put(cluster, 'checked/pool', '1');
  await setAccess('checked', allow('token:writer'));
  const page = await visit(t, '#/edit/checked/pool', await createToken(cluster, 'writer'));
  await editor(page).fill('2');
  await click(page, 'Review');
  await tray(page).getByLabel('Message').fill('typed');
  for (const document of [allow('token:writer', ['read']), { rules: [] }]) {
    await see(tray(page), 'Checks passed');
    await setAccess('checked', document);
    await see(tray(page), "can't be published");
    assert.equal(await page.getByText('Checks passed').count(), 0);
    await setAccess('checked', allow('token:writer'));
  }
  await see(tray(page), 'Checks passed');
  await publish(page);
  const { revisions: [{ reason }] } = await (await cluster.request('GET', '/v1/revisions/checked')).json();
  assert.deepEqual([(await entry(cluster, 'checked/pool')).text, reason], ['2', 'typed']);
});

test('a visitor in a closed store edits an open namespace, and one with a rule for anonymous', async (t) => {
  const page = await visit(t, '#/cluster');
  await see(page, 'Sign in to continue');
  for (const [namespace, document] of [['opened', { mode: 'open' }], ['granted', allow('anonymous')]]) {
    await put(cluster, `${namespace}/key`, 'stored');
    await setAccess(namespace, document);
    await go(page, `#/keys/${namespace}/key`);
    await click(page, 'Edit');
    await editor(page).fill('mine');
    await save(page);
    assert.equal((await entry(cluster, `${namespace}/key`)).text, 'mine');
  }
});

test('the editor keeps its text and cursor through a change of access', async (t) => {
  await put(cluster, 'typing/file', 'one\ntwo\n');
  const page = await visit(t, '#/edit/typing/file', cluster.adminToken);
  await editor(page).press('Control+End');
  await page.keyboard.type('thr');
  const field = await editor(page).elementHandle();
  await setAccess('typing', { sensitive: ['other/'] });
  await until('the page reloads', () => field.evaluate((element) => !element.isConnected));
  await editor(page).waitFor();
  await page.keyboard.type('ee');
  assert.equal(await editor(page).inputValue(), 'one\ntwo\nthree');
});

test('an edited promotion is masked while its source is sensitive, and keeps the edit', async (t) => {
  await commit(cluster, 'copied', { 'base/app.yaml': 'a: 1\n', 'staging/app.yaml': 'b: hunter8\n', 'prod/app.yaml': 'b: old\n' });
  const page = await visit(t, '#/environments/copied/', cluster.adminToken);
  await page.locator('tr.member').getByRole('button', { name: /^Promote .* to prod/ }).click();
  await see(page, 'Review 1 change');
  await go(page, '#/edit/copied/prod/app.yaml');
  await editor(page).fill('b: hunter8\nc: mine\n');
  await setAccess('copied', { sensitive: ['staging/'] });
  await see(page, 'This value is sensitive');
  await holdsNo(page, 'hunter8');
  await click(page, 'Reveal and edit');
  await save(page);
  assert.equal((await entry(cluster, 'copied/prod/app.yaml')).text, 'b: hunter8\nc: mine\n');
});

test("a promotion survives the end of a person's sign-in, and the next one at the provider", async (t) => {
  await commit(cluster, 'people', { 'base/app.yaml': 'a: 1\n', 'staging/app.yaml': 'b: hunter9\n', 'prod/app.yaml': 'b: old\n' });
  await setAccess('people', allow('team:pay'));
  const page = await visit(t, '#/environments/people/');
  await signInAs(page, 'alice');
  await page.locator('tr.member').getByRole('button', { name: /^Promote .* to prod/ }).click();
  await see(page, 'Review 1 change');
  await setStore({ mode: 'enforced', revocations: [{ who: 'person:alice@example.com', issuedBefore: new Date() }] });
  await holdsNo(page, 'hunter9');
  await setStore({ mode: 'enforced', revocations: [] });
  await click(page, 'Sign in again');
  await page.getByRole('button', { name: 'Continue with 127.0.0.1' }).click();
  await click(page, 'Continue');
  await click(page.getByRole('dialog', { name: 'Stay signed in?' }), 'Cancel');
  await openTray(page);
  await publish(page);
  assert.equal((await entry(cluster, 'people/prod/app.yaml')).text, 'b: hunter9\n');
});
