import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { createToken, enforce, entry, put, send } from './harness/data.js';
import { click, control, go, publish, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

test('a token for one folder makes, reads, compares and deletes a release', async (t) => {
  await put(cluster, 'pay/app/url', '<b>released</b>');
  await send(cluster, 'PUT', '/v1/releases/pay/hidden', {});
  const rule = { who: ['token:team'], may: ['read', 'write'], keys: ['app/'] };
  await enforce(cluster, 'pay', rule);
  const page = await open(t, browser, `${cluster.url}/console/#token=${await createToken(cluster, 'team')}`, { failedRequests: /40[49]/ });
  await page.getByRole('button', { name: 'team' }).waitFor();
  await go(page, '#/releases/pay/');
  await see(page, 'No releases here');
  await send(cluster, 'PUT', '/v1/releases/pay/v1', { prefix: 'app/' });
  await see(page, '1 key under app/');
  await checkAccessible(page);

  await click(page, 'New release');
  await page.getByLabel('Name', { exact: true }).fill('v1');
  await click(page, 'Make release');
  await see(page, 'choose another name');
  await page.getByLabel('Name', { exact: true }).fill('v2');
  await click(page, 'Make release');
  await see(page.locator('.facts'), 'token:team');

  await click(page, 'Compare with current');
  await see(page, 'No differences');
  await put(cluster, 'pay/app/url', 'changed');
  await see(page.locator('ins'), 'changed');
  await click(page, 'Show content');
  await see(page.locator('pre'), '<b>released</b>');
  await checkAccessible(page);

  await click(page, 'Delete this release');
  await click(page, 'Delete release');
  await see(page, '1 key under app/');
  assert.deepEqual(await page.locator('a.release-row strong').allTextContents(), ['v1']);

  await enforce(cluster, 'pay', { ...rule, may: ['read'] });
  await see(page, 'Changes need the write right');
  await page.locator('a.release-row').click();
  await see(page, 'Release v1');
  assert.equal(await control(page, /Delete|New release/).count(), 0);
});

test("a nested key shows its folders' releases, which can be compared, restored and rolled out", async (t) => {
  const text = async (key) => (await entry(cluster, `shop/app/${key}`)).text;
  const write = async (value) => {
    for (const key of ['db/url', 'db/url2', 'secret']) await put(cluster, `shop/app/${key}`, `${value} ${key}`);
  };
  await send(cluster, 'PUT', '/v1/access/shop', { sensitive: ['app/secret'] });
  for (const [name, prefix] of [['v1', ''], ['v2', 'app/']]) {
    await write(name);
    await send(cluster, 'PUT', `/v1/releases/shop/${name}`, { prefix });
  }
  await write('live');
  await send(cluster, 'PUT', '/v1/channels/shop/live', { prefix: 'app/' });
  const page = await open(t, browser, `${cluster.url}/console/#token=${cluster.adminToken}`);
  await see(page, 'admin');
  await go(page, '#/releases/shop/app/db/url');
  await see(page, '3 keys under app/');
  assert.deepEqual(await page.locator('a.release-row strong').allTextContents(), ['v2', 'v1']);

  await page.locator('a.release-row').last().click();
  await click(page, 'Compare with current');
  await see(page.locator('ins'), 'live db/url');
  await page.getByRole('combobox', { name: 'To', exact: true }).selectOption('v2');
  await click(page, 'Compare');
  await see(page.locator('ins'), 'v2 db/url');
  assert.equal(await page.locator('.change').count(), 1);
  await checkAccessible(page);
  await click(page, 'Restore this key');
  await page.getByRole('dialog', { name: 'Review changes' }).waitFor();
  await publish(page);
  assert.deepEqual([await text('db/url'), await text('db/url2')], ['v1 db/url', 'live db/url2']);

  await go(page, '#/release/shop/app/?name=v2');
  await control(page, 'Reveal app/secret').waitFor();
  await click(page, 'Restore');
  await see(page.getByRole('dialog'), '3 live keys');
  assert.doesNotMatch(await page.content(), /(v2|live) secret/);
  await click(page.getByRole('dialog'), 'Restore');
  await see(page, 'Restored release v2');
  assert.deepEqual([await text('db/url'), await text('secret')], ['v2 db/url', 'v2 secret']);

  for (const name of ['v2', 'v1']) {
    await go(page, `#/release/shop/app/?name=${name}`);
    await click(page, 'Roll out to live');
    await click(page, 'Start');
    await see(page, `Rollout of ${name}`);
  }
  await click(page, 'Promote now');
  await click(page, 'Promote v1');
  await click(page, 'Undo');
  await click(page, 'Return to v2');
  await see(page, 'The channel returned from v1 to v2');
});
