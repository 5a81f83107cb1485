// The home page's list of services. It has a cluster of its own, because it counts on an idle store.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { checkAccessible, launch, open, takeScreenshots } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { User } from './harness/command.js';
import { commit, createToken, enforce, send } from './harness/data.js';
import { click, see } from './harness/page.js';

const SERVICES = 300;
const WITHDRAWAL_MS = 5000;
const IDLE_SECONDS = 20;

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const nameOf = (i) => `service-${String(i).padStart(3, '0')}`;
const act = (namespace, channel, fields) => send(cluster, 'POST', `/v1/rollouts/${namespace}/${channel}`, fields);
const service = (page, name) => page.locator('.service', { has: page.locator('.service-name', { hasText: name }) });
const names = (page) => page.locator('.service-name').allTextContents();
/** SHOTS=FOLDER saves screenshots of the pages. */
const look = (page, name) => process.env.SHOTS && takeScreenshots(page, join(process.env.SHOTS, name));
const visit = (t, options, token = cluster.adminToken) => open(t, browser, `${cluster.url}/console/#token=${token}`, options);

async function createService(namespace) {
  await commit(cluster, namespace, { 'base/pool': '8', 'staging/host': 'db.staging', 'prod/host': 'db.prod' });
  for (const name of ['staging', 'prod']) {
    await send(cluster, 'PUT', `/v1/channels/${namespace}/${name}`, { layers: ['base/', `${name}/`], timeoutMillis: 3_600_000 });
    await act(namespace, name, { action: 'start' });
  }
}

for (let first = 0; first < SERVICES; first += 20) {
  await Promise.all(Array.from({ length: 20 }, (_, i) => createService(nameOf(first + i))));
}

test('channel list shows 600 channels of a new cluster without a warning', async () => {
  const output = await new User(cluster).run(['channel', 'list']);
  assert.doesNotMatch(output, /warning/);
  assert.equal(output.trim().split('\n').length, 1 + 2 * SERVICES);
});

test('among 600 channels, Home shows a withdrawal in the last namespace first, and an idle tab stays quiet', async (t) => {
  const last = nameOf(SERVICES - 1);
  await commit(cluster, nameOf(150), { 'base/pool': '12' });
  await commit(cluster, nameOf(200), { 'staging/host': 'db2.staging' });
  await act(nameOf(200), 'staging', { action: 'start', reason: 'Move the database' });
  await commit(cluster, last, { 'prod/host': 'db.typo' });
  await act(last, 'prod', { action: 'start' });
  const page = await visit(t);
  await see(service(page, nameOf(150)), '1 key not rolled out');
  assert.deepEqual((await names(page)).slice(0, 4), [nameOf(200), last, nameOf(150), nameOf(0)]);

  await act(last, 'prod', { action: 'withdraw', reason: 'Checkouts time out' });
  const withdrawnAt = performance.now();
  await service(page, last).getByText('Withdrawn', { exact: true }).waitFor();
  const delay = Math.round(performance.now() - withdrawnAt);
  t.diagnostic(`the withdrawal showed after ${delay} ms`);
  // A busy machine can stall the browser, so only the release tier holds the page to a time.
  if (process.env.CONCLAVE_TIER === 'release') assert.ok(delay <= WITHDRAWAL_MS, `${delay} ms, want at most ${WITHDRAWAL_MS}`);
  assert.equal((await names(page))[0], last);
  await see(service(page, last), 'Checkouts time out');
  await see(service(page, last), 'prod/host runs as db.prod, but is stored as db.typo');
  await see(page, '1 of 300 needs attention');
  await look(page, 'services');

  // A stall can only lower this count. Each revision makes the page reload, so first let it see the last one.
  await sleep(4000);
  const requests = [];
  page.on('request', (request) => requests.push(new URL(request.url()).pathname));
  const idleSince = performance.now();
  await sleep(IDLE_SECONDS * 1000);
  const seconds = (performance.now() - idleSince) / 1000;
  t.diagnostic(`an idle tab sent ${requests.length} requests in ${seconds.toFixed(1)} s`);
  assert.ok(requests.length <= seconds, `got ${requests} in ${seconds} s, want at most one a second`);
  assert.ok(requests.includes('/v1/channels'), `got ${requests}, want polls of the readers' health`);
});

test('the list expands, filters and links to a channel', async (t) => {
  const page = await visit(t);
  await see(page, 'Show all 300 services');
  await checkAccessible(page);
  await click(page, 'Show all 300 services');
  assert.equal((await names(page)).length, SERVICES);
  await page.getByLabel('Filter the services').fill('-123');
  assert.deepEqual(await names(page), [nameOf(123)]);
  await page.getByRole('link', { name: /^prod Completed/ }).click();
  await page.waitForURL(/#\/rollouts\/service-123\/\?channel=prod$/);
});

test('Home follows the pages of the list, and keeps it if a refresh fails', async (t) => {
  const page = await visit(t, { failedRequests: /404/ });
  await page.route(/v1\/channels\?/, (route) => route.continue({ url: route.request().url().replace('limit=1000', 'limit=250') }));
  await page.reload();
  await see(page, 'Show all 300 services');
  await page.route(/v1\/channels\?/, (route) => route.continue({ url: `${cluster.url}/v1/unknown` }));
  await commit(cluster, nameOf(1), { other: '1' });
  await see(page, "The list of services can't be updated");
  await see(page, 'Show all 300 services');
});

test("staging's token sees nothing of prod", async (t) => {
  const token = await createToken(cluster, 'developer');
  await enforce(cluster, nameOf(2), { who: ['token:developer'], may: ['read'], keys: ['base/', 'staging/'] });
  const page = await visit(t, {}, token);
  await page.getByLabel('Filter the services').fill(nameOf(2));
  assert.match(await service(page, nameOf(2)).textContent(), /^service-002staging Completed\s*$/);
});
