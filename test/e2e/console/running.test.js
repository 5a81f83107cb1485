// Tier: ci
// Staging and prod in one namespace: every running value equals the value that the environment's reader got.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { checkAccessible, launch, open, takeScreenshots } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { User } from './harness/command.js';
import { commit, createToken, enforce, entry, putMany, send } from './harness/data.js';
import { click, control, editor, go, publish, save, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const ENVIRONMENTS = ['staging', 'prod'];
const RELEASED = { 'base/pool': '8', 'base/level': 'info', 'staging/wallets': 'true', 'prod/wallets': 'false', 'prod/pool': '24' };
const CHANGED = { 'base/pool': '9', 'base/level': 'warn', 'staging/wallets': 'beta', 'prod/wallets': 'all', 'prod/pool': '0', 'prod/level': 'off' };

const read = async (path) => (await cluster.request('GET', `/v1/${path}`)).json();
const act = (namespace, channel, fields) => send(cluster, 'POST', `/v1/rollouts/${namespace}/${channel}`, fields);
/** SHOTS=FOLDER saves screenshots of the pages. */
const look = (page, name) => process.env.SHOTS && takeScreenshots(page, join(process.env.SHOTS, name));

async function createChannels(namespace, { layered }) {
  await commit(cluster, namespace, RELEASED);
  for (const name of ENVIRONMENTS) {
    await send(cluster, 'PUT', `/v1/channels/${namespace}/${name}`, { prefix: '', layers: layered ? ['base/', `${name}/`] : undefined });
    await act(namespace, name, { action: 'start' });
  }
}

/** Starts a real agent in each environment. Returns a function that reads an agent's document. */
async function startAgents(t, namespace) {
  const user = new User(cluster);
  for (const name of ENVIRONMENTS) {
    const flags = ['--prefix=base/', `--overlay=${name}/`, `--channel=${name}`, `--reader=${name}-0`, '--format=json'];
    t.after(user.start(['agent', namespace, ...flags, `--to=${join(user.home, name)}`]).stop);
  }
  await until('the agents report', async () => (await read(`readers/${namespace}`)).counts.accepted === 2);
  return (name) => JSON.parse(readFileSync(join(user.home, name), 'utf8'));
}

async function load(page, hash) {
  await go(page, hash);
  await page.reload();
  await page.locator('main h1').waitFor();
  await page.waitForFunction(() => !document.querySelector('.loading'));
}

/** Returns the channel and the old lines of each card that shows a running value. */
const runningCards = (page) => page.locator('.running').evaluateAll((cards) => cards.map((card) => ({
  channel: card.querySelector('a').textContent.replace('channel ', ''),
  lines: [...card.querySelectorAll('del')].map((line) => line.textContent.trim()),
})));

/** Returns what each page calls running, as lists of [environment, name, value]. */
async function runningValues(page, namespace) {
  const shown = { environments: [], keys: [], effective: [], rollouts: [], home: [] };
  await load(page, `#/environments/${namespace}/`);
  await look(page, `${namespace}-environments`);
  const cells = await page.locator('.runs').evaluateAll((all) => all.map((one) =>
    [one.closest('td').dataset.layer, one.closest('tr').cells[0].textContent, one.textContent]));
  shown.environments = cells.map(([column, name, text]) => [column, name, text.replace(`Running in ${column}: `, '')]);

  for (const key of Object.keys(CHANGED)) {
    await load(page, `#/keys/${namespace}/${key}`);
    for (const { channel, lines } of await runningCards(page)) shown.keys.push([channel, key.split('/')[1], lines.join()]);
  }
  for (const name of ['base', ...ENVIRONMENTS]) {
    await load(page, `#/effective/${namespace}/?of=${name}/&format=properties`);
    for (const { channel, lines } of await runningCards(page)) {
      assert.equal(channel, name);
      shown.effective.push(...lines.map((line) => [name, ...line.split('=')]));
    }
    if (name !== 'base') await see(page, `--channel ${name}`);
  }
  for (const [view, hash] of [['rollouts', `#/rollouts/${namespace}/`], ['home', '#/']]) {
    await load(page, hash);
    const drift = page.locator(`.release-row[href*="/${namespace}"] .drift`);
    await drift.first().waitFor();
    for (const [href, text] of await drift.evaluateAll((all) => all.map((one) => [one.parentElement.href, one.textContent]))) {
      const match = /\/(\w+) runs as (\w+)/.exec(text);
      if (match) shown[view].push([href.split('channel=')[1], match[1], match[2]]);
    }
  }
  return shown;
}

for (const layered of [true, false]) {
  test(`each running value equals the reader's, ${layered ? 'with' : 'without'} layers`, async (t) => {
    const namespace = layered ? 'layered' : 'reported';
    await createChannels(namespace, { layered });
    const documentOf = await startAgents(t, namespace);
    // Staging runs a newer base than prod, whose change is withdrawn.
    await commit(cluster, namespace, { 'base/level': 'debug' });
    await act(namespace, 'staging', { action: 'start', now: true });
    await commit(cluster, namespace, CHANGED);
    await act(namespace, 'prod', { action: 'start' });
    await act(namespace, 'prod', { action: 'withdraw', reason: 'checkouts time out' });
    await until('the agents have the stable releases', () => documentOf('staging').level === 'debug' && documentOf('prod').pool === '24');

    const page = await open(t, browser, `${cluster.url}/console/`);
    const shown = Object.entries(await runningValues(page, namespace));
    for (const [view, values] of shown) {
      assert.deepEqual(values, values.map(([environment, name]) => [environment, name, documentOf(environment)[name]]), view);
    }
    const counts = Object.fromEntries(shown.map(([view, values]) => [view, values.length]));
    assert.deepEqual(counts, { environments: 6, keys: 6, effective: 6, rollouts: 4, home: 4 });
    await go(page, `#/rollouts/${namespace}/?channel=prod`);
    await see(page, 'Cause: somebody took the change back.');
    await see(page, 'Next retry: none.');
  });
}

test('no page shows a running value without layers and readers', async (t) => {
  await createChannels('unknown', { layered: false });
  await commit(cluster, 'unknown', CHANGED);
  await act('unknown', 'prod', { action: 'start' });
  await act('unknown', 'prod', { action: 'withdraw' });
  const page = await open(t, browser, `${cluster.url}/console/`);
  assert.deepEqual(Object.values(await runningValues(page, 'unknown')).flat(), []);
  await go(page, '#/keys/unknown/prod/pool');
  await see(page, 'A release of channel prod differs');
});

test("a withdrawal of the operator's rollout shows its cause and next retry", async (t) => {
  await createChannels('retried', { layered: true });
  await commit(cluster, 'retried', CHANGED);
  const asOperator = (fields) => cluster.request('POST', '/v1/rollouts/retried/prod',
    { body: JSON.stringify(fields), token: cluster.operatorToken, headers: { 'Conclave-Assert': 'configchannels:retried/prod' } });
  await asOperator({ action: 'start' });
  await asOperator({ action: 'withdraw', reason: 'the check has no data', cause: 'inconclusive' });
  const page = await open(t, browser, `${cluster.url}/console/#/rollouts/retried/?channel=prod`);
  await see(page, 'Cause: the failure may have nothing to do with the change.');
  const due = await page.getByText('Next retry: due at').locator('time').getAttribute('datetime');
  assert.equal(Date.parse(due) - Date.parse((await read('channels/retried/prod')).rollout.ended), 60_000);
  await checkAccessible(page);
  await look(page, 'retry');
});

test("a channel's diff pages through all of its layers, and no other", async (t) => {
  await createChannels('paged', { layered: true });
  for (const layer of ['base', ...ENVIRONMENTS]) await putMany(cluster, 'paged', 55, (i) => `${layer}/k${100 + i}`);
  const page = await open(t, browser, `${cluster.url}/console/#/rollouts/paged/?channel=staging`);
  const keys = page.locator('.review li a.mono');
  await until('the last key is listed', async () => {
    await keys.last().scrollIntoViewIfNeeded();
    return await keys.last().textContent() === 'staging/k154';
  });
  assert.equal(await keys.count(), 110);
});

test('a developer who may write only staging/ changes, rolls out, withdraws and undoes it', async (t) => {
  await createChannels('team', { layered: true });
  await send(cluster, 'PUT', '/v1/schemas/team/base/typed/', { type: 'object' });
  const token = await createToken(cluster, 'dev');
  await enforce(cluster, 'team', { who: ['token:dev'], may: ['read'], keys: ['base/'] }, { who: ['token:dev'], may: ['read', 'write'], keys: ['staging/'] });
  const prod = await read('channels/team/prod');
  const { stable } = await read('channels/team/staging');
  // A request without permission would fail the test.
  const page = await open(t, browser, `${cluster.url}/console/#token=${token}`, { failedRequests: /422/ });
  await see(page, 'dev');
  await go(page, '#/keys/team/staging/wallets');
  await click(page, 'Edit');
  await editor(page).fill('beta');
  await save(page);
  await see(page.locator('.running del'), 'true');
  for (const [hash, text] of [
    ['environments/team/', 'Running in staging: true'], ['effective/team/', `Running: ${stable}`], ['releases/team/', 'stable in staging'],
    [`release/team/?name=${stable}`, 'staging/wallets'], ['schemas/team/base/typed/', 'JSON Schema'], ['rollouts/team/', 'staging/wallets runs as true'],
  ]) {
    await load(page, `#/${hash}`);
    await see(page, text);
    assert.doesNotMatch(await page.locator('main').textContent(), /prod/, hash);
  }
  await page.locator('.release-row').click();
  await click(page, 'Start rollout');
  await click(page, 'Start');
  await click(page, 'Withdraw');
  await click(page, /^Withdraw staging-r/);
  await click(page, 'Start rollout');
  await page.getByLabel('Skip the steps').check();
  await click(page, 'Start');
  await click(page, 'Start anyway'); // The channel has withdrawn this change.
  await click(page, 'Undo');
  await click(page, `Return to ${stable}`);
  await click(page, 'Restore staging/');
  await publish(page);
  await see(page, 'Nothing to roll out');
  assert.equal(await control(page, /Restore base|Edit policy/).count(), 0);
  assert.equal((await entry(cluster, 'team/staging/wallets')).text, 'true');
  assert.deepEqual(await read('channels/team/prod'), prod);
});
