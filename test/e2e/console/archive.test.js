// Changes that only the archive holds, because history has pruned their revisions.
// Tier: ci
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, entry, put, send } from './harness/data.js';
import { click, go, publish, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));
await send(cluster, 'PUT', '/v1/settings', { historyRevisions: 2, historyAgeMillis: 1, historyVersions: 3 });

/** Writes a good and a bad value to a namespace's key db/pool, and waits until both revisions are pruned. */
async function archiveMistake(namespace) {
  await commit(cluster, namespace, { 'db/pool': 'eight' }, { message: 'enough connections' });
  const bad = await commit(cluster, namespace, { 'db/pool': 'one' }, { message: 'save connections' });
  await until('pruning', async () => {
    await put(cluster, 'other/key', '');
    const { history } = await (await cluster.request('GET', `/v1/usage/${namespace}?history=1`)).json();
    return history.floor >= bad;
  });
  return bad;
}

async function visit(t, hash, options) {
  const page = await open(t, browser, `${cluster.url}/console/#token=${cluster.adminToken}`, options);
  page.on('dialog', (dialog) => dialog.accept()); // A reload asks first while the tray has changes.
  await go(page, hash);
  return page;
}

test('an archived change is found in its key\'s history, and reverted after a reload', async (t) => {
  const bad = await archiveMistake('revert');
  const page = await visit(t, '#/history/revert/db/');
  await see(page, 'open a key\'s own History');
  await go(page, '#/history/revert/db/pool');
  await page.getByText('save connections').click();
  await see(page.locator('.revision-body').first(), 'eight');
  await checkAccessible(page);
  await click(page, `Revert revision ${bad}`);
  const tray = page.getByRole('dialog', { name: 'Review changes' });
  await see(tray, 'Checks passed');
  await page.reload();
  await click(page, 'Review 1 change');
  await see(tray, 'Checks passed');
  await publish(page);
  assert.equal((await entry(cluster, 'revert/db/pool')).text, 'eight');
});

test('a key is compared with an archived version, and rolled back to it', async (t) => {
  await archiveMistake('restore');
  // The console first asks for the pruned revision, and then falls back to the key's history.
  const page = await visit(t, '#/history/restore/db/pool', { failedRequests: /status of 410/ });
  await page.getByText('enough connections').click();
  await page.getByRole('link', { name: 'Compare with current' }).click();
  await see(page.locator('del'), 'eight');
  await page.goBack();
  await click(page, 'Roll back to here');
  await click(page, 'Roll back');
  await see(page, 'Rolled back to revision');
  assert.equal((await entry(cluster, 'restore/db/pool')).text, 'eight');
});

test('the tray warns of a delete that history may lose at once', async (t) => {
  const settings = { historyRevisions: 2, historyAgeMillis: 1, historyVersions: 3 };
  await send(cluster, 'PUT', '/v1/settings', { ...settings, historyBytes: 1 << 20 });
  t.after(() => send(cluster, 'PUT', '/v1/settings', settings));
  await commit(cluster, 'lost', { small: 'x', large: 'a line of a large file\n'.repeat(50_000) });
  const page = await visit(t, '#/keys/lost/small');
  const tray = page.getByRole('dialog', { name: 'Review changes' });
  await click(page, 'Delete');
  await see(tray, 'Checks passed');
  await publish(page);
  await go(page, '#/keys/lost/large');
  await click(page, 'Delete');
  await see(tray, 'You may not be able to undo this delete');
  await see(tray, /"conclave export lost > (lost-\d{8}T\d{6}Z\.jsonl)".*"conclave import lost \1"/);
  await checkAccessible(page);
  // Publish checks again. A file name with a newer time would count as a new finding, and stop it.
  await page.clock.setFixedTime(Date.now() + 5000);
  await publish(page);
  await assert.rejects(cluster.request('GET', '/v1/kv/lost/large'), /key_not_found/);
});
