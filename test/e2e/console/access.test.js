import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { createToken, enforce, entry, expireTokens, put, send } from './harness/data.js';
import { click, control, editor, go, save, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));
const visit = (t, hash, options) => open(t, browser, `${cluster.url}/console/${hash}`, options);

await send(cluster, 'PUT', '/v1/access', { mode: 'enforced' });

async function signIn(page, token) {
  await page.getByLabel('Token').fill(token);
  await page.keyboard.press('Enter');
}

test('a visitor signs in and out', async (t) => {
  await put(cluster, 'private/key', 'confidential');
  const page = await visit(t, '#/keys/private/key', { failedRequests: /401/ });
  await see(page, 'Sign in to continue');
  await click(page, 'Sign in');
  await signIn(page, 'conclave_wrong');
  await page.locator('dialog .notice').waitFor();
  await checkAccessible(page);
  await signIn(page, cluster.adminToken);
  await see(page, 'confidential');
  await click(page, 'admin');
  await click(page, 'Sign out');
  await see(page, 'Sign in to continue');
  assert.equal(await page.getByText('confidential').count(), 0);
  assert.ok(!(await page.evaluate(() => JSON.stringify(sessionStorage))).includes(cluster.adminToken));
});

test('a read-only token is offered no change until it gets the permission', async (t) => {
  await put(cluster, 'shop/key', 'value');
  const rule = { who: ['token:reader'], may: ['read'], keys: [''] };
  await enforce(cluster, 'shop', rule);
  const page = await visit(t, `#token=${await createToken(cluster, 'reader')}`);
  await see(page, 'token:reader');
  assert.doesNotMatch(page.url(), /token/);
  for (const hash of ['#/keys/shop/', '#/history/shop/', '#/edit/shop/key', '#/keys/shop/key']) {
    await go(page, hash);
    await see(page, /need the (write|rollback) right|needs the right “write”/);
    if (hash.includes('history')) await page.locator('summary').first().click().then(() => see(page, 'Compare with current'));
    assert.equal(await control(page, /New key|Edit|Delete|Save|Upload|Revert|Roll back/).count(), 0, hash);
  }
  await click(page, 'token:reader');
  await see(page.locator('dialog'), 'Your rights in shop');
  assert.deepEqual(await page.locator('dialog .badge').allTextContents(), ['read']);
  await go(page, '#/');
  await see(page.locator('.feed'), 'value');
  assert.equal(await control(page, /Revert/).count(), 0);
  await go(page, '#/keys/shop/key');
  await enforce(cluster, 'shop', { ...rule, may: ['read', 'write'] });
  await control(page, 'Edit').waitFor();
});

test('a token for one prefix or key browses live without a refused request', async (t) => {
  const page = await visit(t, `#token=${cluster.adminToken}`);
  for (const [name, keys, visible] of [['prefix', ['a/db/'], ['a/db/url']], ['key', ['a/mode'], ['a/mode']], ['both', ['a/mode', 'a/db/'], ['a/db/url', 'a/mode']]]) {
    for (const key of ['a/db/url', 'a/mode', 'a/mode2']) await put(cluster, `${name}/${key}`, 'value');
    await enforce(cluster, name, { who: [`token:${name}`], may: ['read'], keys });
    await go(page, `#token=${await createToken(cluster, name)}`);
    await page.getByText('Limited access').click();
    await page.locator('a.key-name').first().waitFor();
    assert.deepEqual(await page.locator('a.key-name').allTextContents(), visible);
    await put(cluster, `${name}/${visible[0]}`, 'changed');
    await see(page, 'changed');
    await click(page, 'History');
    await click(page.locator('#content'), keys[0]);
    await page.locator('summary').last().click();
    await see(page.locator('ins'), 'value');
    await go(page, `#/keys/${name}/a/mode2`);
    await see(page, 'No access');
  }
});

test('an edit survives an expired token', async (t) => {
  await put(cluster, 'team/key', 'stored');
  await enforce(cluster, 'team', { who: ['token:writer'], may: ['read', 'write'], keys: [''] });
  const page = await visit(t, `#token=${await createToken(cluster, 'writer')}`, { failedRequests: /401/ });
  await go(page, '#/edit/team/key');
  await editor(page).fill('unsaved');
  await expireTokens(cluster, 'writer');
  await see(page, 'Your token has expired');
  await editor(page).waitFor({ state: 'detached' });
  await checkAccessible(page);
  await click(page, 'Sign in again');
  await signIn(page, await createToken(cluster, 'writer'));
  await see(page, 'Ready to publish');
  await save(page);
  const { text, by } = await entry(cluster, 'team/key');
  assert.deepEqual([text, by], ['unsaved', 'token:writer']);
});

test('a token that may only write creates a key, and overwrites none', async (t) => {
  await put(cluster, 'inbox/taken', 'stored');
  await enforce(cluster, 'inbox', { who: ['token:sender'], may: ['write'], keys: [''] });
  const page = await visit(t, `#token=${await createToken(cluster, 'sender')}`, { failedRequests: /403|412/ });
  await go(page, '#/edit/inbox/new');
  await editor(page).fill('sent');
  await click(page, 'Review');
  await click(page, 'Publish');
  await see(page, 'Published 1 key');
  assert.equal((await entry(cluster, 'inbox/new')).text, 'sent');
  await go(page, '#/edit/inbox/taken');
  await editor(page).fill('blind');
  await click(page, 'Review');
  await click(page, 'Publish');
  await see(page, 'Nothing was published');
  assert.equal((await entry(cluster, 'inbox/taken')).text, 'stored');
});
