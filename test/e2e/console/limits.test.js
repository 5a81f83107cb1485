// Limits that fill. These tests have a cluster of their own, because they fill its quota and its list of namespaces.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { diagnose } from '../../../internal/node/console/static/lib/health.js';
import { launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { commit, send } from './harness/data.js';

const PREVIEWS = 1000;
const BATCH = 50;

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

/** @param {import('node:test').TestContext} t */
const visit = (t) => open(t, browser, `${cluster.url}/console/#token=${cluster.adminToken}`);

test('full namespaces do not hide the limit of the store', () => {
  const full = Array.from({ length: 9 }, (_, i) => ({ name: 'namespace_quota', namespace: `pr-${i}`, warning: `pr-${i}`, advice: 'a' }));
  const limits = [...full, { name: 'store_quota', warning: 'the store', advice: 'b' }, { name: 'tokens' }];
  const titles = diagnose({ ready: true, leader: 'a', members: [], limits }).map(({ title }) => title);
  assert.deepEqual(titles, ['The store', 'Pr-0', 'Pr-1', 'Pr-2', 'Pr-3', 'More limits are nearly full']);
});

test('a list of channels that is cut keeps a held one', async (t) => {
  const all = [{ name: 'pr-1' }, { name: 'pr-2' }, { name: 'pr-3' }, { name: 'prod', held: 'restored' }];
  const page = await visit(t); // The module needs a browser.
  const kept = await page.evaluate(async (list) => (await import('./lib/services.js')).mostUrgent(list, 2), all);
  assert.deepEqual(kept.map(({ name }) => name), ['pr-1', 'prod']);
});

test('Home warns of a quota that is nearly full', async (t) => {
  await commit(cluster, 'pay', { app: 'x'.repeat(95_000) });
  await send(cluster, 'PUT', '/v1/settings/pay', { quotaBytes: 100_000 });
  const page = await visit(t);
  await page.getByText(/Namespace pay has used 9\d% of its quota/).waitFor();
  await page.getByText('Keys and channels take 100% of the used bytes').waitFor();
  await page.getByText('Needs attention').first().waitFor();
});

test('the switcher finds a namespace behind 1,000 others, and opens the exact match', async (t) => {
  for (let first = 0; first < PREVIEWS; first += BATCH) {
    await Promise.all(Array.from({ length: BATCH }, (_, i) => commit(cluster, `pr-${first + i}-shop`, { k: '1' })));
  }
  await commit(cluster, 'shop', { k: '1' });
  const page = await visit(t);
  await page.getByRole('button', { name: /Namespace:/ }).click();
  await page.getByLabel('Find a namespace').fill('shop');
  await page.getByLabel('Find a namespace').press('Enter');
  await page.getByRole('button', { name: 'Namespace: shop', exact: true }).waitFor();
});
