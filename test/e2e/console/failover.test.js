import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { entry, put } from './harness/data.js';
import { click, editor, go, newTab, save, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster(3, ['--election-timeout-min', '1s', '--election-timeout-max', '2s']);
after(() => Promise.all([browser.close(), cluster.stop()]));

test('open pages outlive the leader, the quorum and their own node', async (t) => {
  await put(cluster, 'app/key', 'stored');
  const name = await until('a leader', async () => (await (await cluster.request('GET', '/v1/cluster')).json()).leader);
  const leader = cluster.members.find((member) => member.name === name);
  const [follower, third] = cluster.members.filter((member) => member !== leader);
  const options = { failedRequests: /net::ERR_|50[34]/ };
  const editing = await open(t, browser, `${leader.url}/console/#/edit/app/key`, options);
  const health = await open(t, browser, `${follower.url}/console/#/cluster`, options);
  // The health also depends on this machine's free disk space, so the test counts followers.
  const complete = () => health.getByText('Follower').nth(1).waitFor();
  const reading = await newTab(health);
  await go(reading, '#/keys/app/');
  const lost = await newTab(editing);
  await go(lost, '#/cluster');
  await Promise.all([complete(), see(lost, 'Follower'), see(reading, 'stored'), editor(editing).fill('unsaved')]);

  await leader.kill();
  await cluster.request('PUT', '/v1/kv/app/missed', { body: '"under the new leader"', member: third });
  await Promise.all([see(reading, 'under the new leader'), see(health, `${name} is unreachable`), see(health.locator('.member'), 'Leader')]);
  await Promise.all([see(reading.locator('#health'), '1 of 3 down'), see(editing.locator('#health'), 'Offline'), see(editing, 'Reconnecting')]);
  await see(lost, 'The health is unknown');
  assert.equal(await lost.getByText(/healthy|Follower/i).count(), 0);
  await lost.close();
  await click(editing, 'Review');
  await click(editing, 'Publish');
  await see(editing, 'The tray keeps your changes');
  await editing.keyboard.press('Escape');

  await third.kill();
  await Promise.all([see(reading, 'The cluster has no leader'), see(health, 'Start the stopped members')]);
  await see(health, `${follower.name} is stale`);
  await see(health, 'the quorum is lost');
  await see(health.locator('.member'), 'Stale');
  await checkAccessible(health);
  await reading.reload();
  for (const [hash, text] of [['#/keys/app/key', 'stored'], ['#/history/app/', 'revision 1'], ['#/', 'missed'], ['#/keys/app/', 'stored']]) {
    await go(reading, hash);
    await Promise.all([see(reading.locator('main'), text), see(reading.locator('#banner'), 'may be stale'), see(reading.locator('#health'), 'No leader')]);
    assert.equal(await reading.getByText(/healthy/i).count(), 0, hash);
  }
  // The cluster's page reads no keys, and must still learn that the leader is back.
  const idle = await newTab(reading);
  await see(idle, 'stored');
  await go(idle, '#/cluster');
  await see(idle, 'Start the stopped members');
  assert.equal(await idle.getByText(/healthy/i).count(), 0);

  await Promise.all([leader.start(), third.start()]);
  await Promise.all([complete(), see(editing.locator('.tree'), 'missed')]);
  await save(editing);
  await see(reading, 'unsaved');
  for (const page of [reading, idle]) await page.getByText('may be stale').waitFor({ state: 'detached' });
  assert.equal((await entry(cluster, 'app/key')).version, 2);
});
