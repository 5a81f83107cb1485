import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { createToken, enforce, put, send } from './harness/data.js';
import { click, control, go, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

test('a token for one folder makes, reads, compares and deletes a release', async (t) => {
  await put(cluster, 'pay/app/url', '<b>released</b>');
  await send(cluster, 'PUT', '/v1/releases/pay/hidden', {});
  const rule = { who: ['token:team'], may: ['read', 'write'], keys: ['app/'] };
  await enforce(cluster, 'pay', rule);
  const page = await open(t, browser, `${cluster.url}/console/#token=${await createToken(cluster, 'team')}`, { failedRequests: /40[49]/ });
  await see(page, 'token:team');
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

  await click(page, 'Delete');
  await click(page, 'Delete release');
  await see(page, '1 key under app/');
  assert.deepEqual(await page.locator('a.key-row strong').allTextContents(), ['v1']);

  await enforce(cluster, 'pay', { ...rule, may: ['read'] });
  await see(page, 'Changes need the write right');
  await page.locator('a.key-row').click();
  await see(page, 'Release v1');
  assert.equal(await control(page, /Delete|New release/).count(), 0);
});
