// A new store that listens beyond loopback is closed. These tests go from its first screen to a user with one folder.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { checkAccessible, launch, open, takeScreenshots } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { User } from './harness/command.js';
import { commit, createToken, enforce, entry } from './harness/data.js';
import { click, control, go, openTray, publish, see, tray } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster(1, ['--initial-access-mode', 'enforced']);
after(() => Promise.all([browser.close(), cluster.stop()]));

/** SHOTS=FOLDER saves screenshots of the pages. */
const look = (page, name) => process.env.SHOTS && takeScreenshots(page, join(process.env.SHOTS, `closed-${name}`));

async function signIn(t, token) {
  const page = await open(t, browser, `${cluster.url}/console/`, { failedRequests: /40[13]/ });
  await see(page, 'Sign in to continue');
  assert.doesNotMatch(await page.locator('main').innerText(), /None yet|is empty|No recent|No namespaces/);
  await look(page, 'visitor');
  await click(page, 'Sign in');
  await page.getByLabel('Token', { exact: true }).fill(token);
  await page.keyboard.press('Enter');
  return page;
}

test('the first screen asks for a sign-in, and then offers a command that works', async (t) => {
  const page = await signIn(t, cluster.adminToken);
  await see(page, 'The store is empty');
  await checkAccessible(page);
  const [program, ...args] = (await page.locator('.empty .command').innerText()).split(' ');
  assert.equal(program, 'conclave');
  await new User(cluster).run(args, { env: { CONCLAVE_CLIENT_TOKEN: cluster.adminToken } });
  await see(page.locator('.feed'), 'hello');
});

test('a user with one folder finds it, publishes a change, and is told what is closed', async (t) => {
  await commit(cluster, 'shop', { 'base/pool': '1', 'staging/pool': '2', 'prod/pool': '3' });
  await enforce(cluster, 'shop', { who: ['token:dev'], may: ['read', 'write'], keys: ['staging/'] });
  const page = await signIn(t, await createToken(cluster, 'dev'));
  await page.getByText('Limited access').click();
  await see(page, 'Showing only the keys that you may read');
  await page.getByRole('button', { name: 'Edit staging/pool:' }).click();
  await page.keyboard.type('20\n');
  await openTray(page);
  await see(tray(page), 'Checks passed');
  await look(page, 'tray');
  await publish(page);
  assert.equal((await entry(cluster, 'shop/staging/pool')).text, '20');
  for (const hash of ['#/keys/shop/prod/', '#/keys/demo/', '#/environments/demo/', '#/environments/shop/', '#/effective/demo/', '#/environments/shop/?env=base/&env=base/,prod/']) {
    await go(page, '#/cluster');
    await go(page, hash);
    await see(page.locator('#content'), /No access|lacks a right/);
    assert.doesNotMatch(await page.locator('main').innerText(), /No keys|have no keys|No environments|No layers/, hash);
  }
});

test('a reader without write sees Environments, and is offered no change', async (t) => {
  await commit(cluster, 'audit', { 'base/app.yaml': 'pool: 1\nhost: a\n', 'staging/app.yaml': 'pool: 2\n', 'prod/app.yaml': 'host: b\n' });
  await enforce(cluster, 'audit', { who: ['token:auditor'], may: ['read'], keys: [''] });
  // Without `failedRequests`, a refused request fails the test.
  const page = await open(t, browser, `${cluster.url}/console/#token=${await createToken(cluster, 'auditor')}`);
  await see(page, 'token:auditor');
  await go(page, '#/environments/audit/');
  const cells = page.locator('tr.member .value');
  await cells.first().waitFor();
  assert.deepEqual((await cells.allTextContents()).map((text) => text.split(' ')[0]), ['1', '2', '1', 'a', 'a', 'b']);
  assert.equal(await control(page, /^(Promote|Edit|Compare) /).count(), 0);
});
