// Tier: ci
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { createToken, enforce, entry, put, putMany, send } from './harness/data.js';
import { activate, click, control, go, see } from './harness/page.js';
import { startProvider } from './harness/provider.js';

const browser = await launch();
const provider = await startProvider();
const cluster = await startCluster(3, provider.flags);
after(() => Promise.all([browser.close(), cluster.stop(), provider.stop()]));

const MARKUP = '<img src=x onerror=alert(1)>';
const tokens = { alice: provider.token('alice'), bob: provider.token('bob'), pods: await createToken(cluster, 'pods') };
for (const member of cluster.members) await until(`${member.name} has the provider's keys`, () => cluster.request('GET', '/v1/whoami', { token: tokens.alice, member }));
const people = { who: ['team:pay'], may: ['read', 'write', 'rollback'], keys: [''] };

const channel = async (namespace) => (await cluster.request('GET', `/v1/channels/${namespace}/live`)).json();
const start = (namespace, fields) => send(cluster, 'POST', `/v1/rollouts/${namespace}/live`, { action: 'start', ...fields }, tokens.alice);

/** Opens the home page, and counts the clicks in `clicks.count`. */
async function openAs(t, name, clicks = { count: 0 }) {
  const page = await open(t, browser, `${cluster.url}/console/#token=${tokens[name] ?? cluster.adminToken}`, { failedRequests: /400|412/ });
  await page.exposeFunction('countClick', () => { clicks.count += 1; });
  await page.evaluate(() => document.addEventListener('click', (event) => event.isTrusted && window.countClick(), true));
  return page;
}

/** Starts a real agent whose reload fails for a pool of 0. Returns a function that reads what it has loaded. */
function startAgent(t, name, member) {
  const [file, token] = [name, `${name}.token`].map((base) => join(cluster.directory, base));
  writeFileSync(token, tokens.pods, { mode: 0o600 });
  const agent = spawn(fileURLToPath(new URL('../../../bin/conclave', import.meta.url)), [
    'agent', 'checkout', '--prefix=prod/', '--channel=live', `--reader=${name}`, `--endpoint=${member.url}`, `--client-token-file=${token}`,
    '--format=properties', `--to=${file}`, `--on-change=run:sh -c 'grep pool "$0" >> "$0.log"; ! grep -qx pool=0 "$0"' '${file}'`,
  ], { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  agent.stderr.on('data', (data) => { log += data; });
  agent.once('close', (status) => status === null || t.diagnostic(`${name} exited: ${log}`));
  t.after(() => agent.kill('SIGKILL'));
  return () => readFileSync(`${file}.log`, { encoding: 'utf8', flag: 'a+' });
}

/** Starts three agents on a guarded channel, and writes a change. Returns a function that counts the agents that have loaded a line. */
async function startFleet(t) {
  await enforce(cluster, 'checkout', people, { who: ['token:pods'], may: ['read'], keys: ['prod/'] });
  const server = (timeout) => `listen: ":8080"\ntimeouts:\n  read: 5s\n  write: ${timeout}\nretries: 3\n`;
  await put(cluster, 'checkout/prod/pool', '16', 'text/plain', tokens.alice);
  await put(cluster, 'checkout/prod/server', server('10s'), 'application/yaml', tokens.alice);
  const policy = { prefix: 'prod/', steps: ['1', '100%'], bakeMillis: 0, silenceMillis: 10_000 };
  await send(cluster, 'PUT', '/v1/channels/checkout/live', policy);
  await start('checkout');
  await send(cluster, 'PUT', '/v1/channels/checkout/live', { ...policy, bakeMillis: 600_000, approvers: ['team:pay'] });
  const agents = [0, 1, 2].map((i) => startAgent(t, `checkout-${i}`, cluster.members[i]));
  await put(cluster, 'checkout/prod/pool', '32', 'text/plain', tokens.alice);
  await put(cluster, 'checkout/prod/server', server('30s'), 'application/yaml', tokens.alice);
  return (line) => agents.filter((log) => log().includes(line)).length;
}

test('one person starts a rollout, a second approves it, and a bad one is withdrawn', async (t) => {
  const loaded = await startFleet(t);
  const clicks = { count: 0 };
  const alice = await openAs(t, 'alice', clicks);
  await alice.locator('a[href="#/keys/checkout/"]').filter({ visible: true }).first().click();
  await click(alice.getByRole('navigation', { name: 'Views' }), 'Rollouts');
  await alice.locator('a.release-row').click();
  await see(alice, '3 accepted');
  await see(alice.locator('ins'), '32');
  await click(alice, 'Start rollout');
  await see(alice.getByRole('dialog').locator('ins'), '32');
  await alice.getByLabel('Reason').fill(`larger pool ${MARKUP}`);
  await put(cluster, 'checkout/prod/pool', '0', 'text/plain', tokens.alice); // The dialog didn't show this.
  await click(alice, 'Start');
  await see(alice, "You can't approve: person:alice@example.com started the rollout");
  assert.equal(await control(alice, 'Approve').count(), 0);

  const bob = await openAs(t, 'bob', clicks);
  await bob.locator('.service-environments a[href*="/checkout/"]', { hasText: 'live' }).click();
  await see(bob.locator('ins'), '32');
  await see(bob.locator('q'), MARKUP);
  await checkAccessible(bob, { all: true });
  assert.equal(loaded('pool=32'), 0);
  await click(bob, 'Approve');
  await see(alice.locator('[aria-current=step]'), '1 of 1 accepted');
  await see(alice.locator('.reader'), 'candidate');
  assert.equal(loaded('pool=32'), 1);
  t.diagnostic(`clicks from both home pages to the approved rollout: ${clicks.count}`);
  assert.ok(clicks.count > 0 && clicks.count <= 8);
  await send(cluster, 'PUT', '/v1/channels/checkout/live', { ...(await channel('checkout')).policy, bakeMillis: 0 });
  await see(alice, 'Every step passed');
  assert.equal(loaded('pool=32'), 3);

  await activate(alice, control(alice, 'Start rollout'));
  await see(alice.getByRole('dialog').locator('ins'), '0');
  await activate(alice, control(alice, 'Start'));
  await bob.getByRole('button', { name: 'Approve', disabled: false }).waitFor();
  await activate(bob, control(bob, 'Approve'));
  await see(alice.locator('.notice.danger'), /Reader checkout-\d rejected the candidate \(action\)/);
  await see(alice.locator('.steps .failed'), 'One reader');
  assert.equal(loaded('pool=0'), 1);
  await see(alice, '3 accepted');
  await checkAccessible(alice);

  await click(alice, 'Restore the live keys');
  await click(alice, 'Restore');
  await see(alice, 'Nothing to roll out');
  assert.equal((await entry(cluster, 'checkout/prod/pool')).text, '32');

  await go(alice, '#/readers/checkout/prod/');
  await see(alice.getByRole('list', { name: `Running ${(await channel('checkout')).stable} · channel live` }), 'prod/');
  await checkAccessible(alice);
  await go(alice, '#/releases/checkout/');
  await see(alice, 'withdrawn from live');
  await go(alice, '#/edit/checkout/prod/pool');
  await see(alice, '3 readers on channel live');
});

test('an approval covers only the whole diff that the page showed', async (t) => {
  await enforce(cluster, 'pay', people);
  await putMany(cluster, 'pay', 60, (i) => `app/k${i + 10}`);
  const admin = await openAs(t, 'admin');
  await see(admin, 'admin');
  await go(admin, '#/rollouts/pay/app/');
  await click(admin, 'New channel');
  await admin.getByLabel('Name', { exact: true }).fill('live');
  await admin.getByLabel('Bake time').fill('1m30s');
  await admin.getByLabel('Approvers').fill('bob');
  await click(admin, 'Create channel');
  await see(admin, 'is not a subject');
  await checkAccessible(admin);
  await admin.getByLabel('Approvers').fill('team:/eng/on call');
  await click(admin, 'Create channel');
  await see(admin.locator('.facts'), '1m30s');
  const { prefix, bakeMillis, approvers } = (await channel('pay')).policy;
  assert.deepEqual([prefix, bakeMillis, approvers], ['app/', 90_000, ['team:/eng/on call']]);

  await start('pay');
  const bob = await openAs(t, 'bob');
  await see(bob, 'bob');
  await go(bob, '#/rollouts/pay/?channel=live');
  await see(bob, 'app/k59');
  assert.ok(await control(bob, 'Approve').isDisabled());
  await bob.locator('.review .more').dispatchEvent('click');
  await see(bob, 'app/k69');

  // The new start arrives while the click is on its way.
  await bob.route('**/v1/rollouts/**', async (route) => {
    await put(cluster, 'pay/app/a', 'unseen\n'.repeat(301), 'text/plain', tokens.alice);
    await start('pay');
    await route.continue();
  }, { times: 1 });
  const [refusal] = await Promise.all([bob.waitForResponse('**/v1/rollouts/**'), click(bob, 'Approve')]);
  assert.equal(refusal.status(), 412);
  await see(bob, 'The request changed while you reviewed it');
  assert.equal(await control(bob, 'Approve').count(), 0);
  await click(bob, 'Show the new request');
  await see(bob.locator('ins'), 'unseen');
  await bob.locator('.review .more').dispatchEvent('click');
  await see(bob, 'A long diff hides changed lines');
  assert.ok(await control(bob, 'Approve').isDisabled());
  await click(bob, 'Show 1 more line');
  await until('the whole diff can be approved', () => control(bob, 'Approve').isEnabled());

  await click(bob, 'Withdraw');
  await bob.getByLabel('Reason').fill(MARKUP);
  await bob.keyboard.press('Enter');
  await see(bob.locator('.notice.danger'), MARKUP);
  await until('the channel has served nothing', async () => !(await channel('pay')).stable);
});

test('an export is listed with its pods', async (t) => {
  await put(cluster, 'trial/web/pool', '8', 'text/plain');
  const headers = { 'Conclave-Reader': 'configexport:trial/web; state=applying', 'Conclave-Reader-Facts': 'kind=export; scope=trial; pods=web-trial-a,web-trial-b' };
  await cluster.request('GET', '/v1/render/trial?prefix=web/', { headers });
  const admin = await openAs(t, 'admin');
  await see(admin, 'admin');
  await go(admin, '#/readers/trial/web/');
  await see(admin.locator('.reader'), 'Pods: web-trial-a, web-trial-b');
  await checkAccessible(admin);
});

/** Creates a channel with layers. Returns a function that sends an importer's verdict on the document that it gets. */
async function createSource(namespace, steps) {
  await put(cluster, `${namespace}/prod/kafka.yaml`, 'brokers: kafka-1\n', 'application/yaml');
  await send(cluster, 'PUT', `/v1/channels/${namespace}/live`, { prefix: 'prod/', layers: ['prod/'], steps, bakeMillis: 600_000, tolerancePercent: 50 });
  await send(cluster, 'POST', `/v1/rollouts/${namespace}/live`, { action: 'start', now: true });
  const url = `${cluster.url}/v1/render/${namespace}?channel=live&format=tree&key=kafka.yaml`;
  const tags = new Map();
  const stableTag = (await fetch(url)).headers.get('ETag');
  return async (name, state, facts = '') => {
    const reply = await fetch(url, { headers: {
      'Conclave-Reader': `configset:${name}; state=${state}`, 'Conclave-Reader-Facts': `kind=importer${facts}`, 'If-None-Match': tags.get(name) ?? stableTag,
    } });
    assert.ok([200, 304].includes(reply.status), await reply.text());
    tags.set(name, reply.headers.get('ETag'));
    return tags.get(name) !== stableTag;
  };
}

test('a channel groups its importers by how far they have got', async (t) => {
  const report = await createSource('platform', ['100%']);
  const admin = await openAs(t, 'admin');
  await see(admin, 'admin');
  await go(admin, '#/rollouts/platform/prod/?channel=live');
  const group = (name) => admin.getByRole('list', { name });
  const services = ['shop/cart', 'shop/search', 'pay/api', 'pay/ledger', 'mail/sender', 'mail/bounces', 'web/front'];
  for (const name of services) await report(name, 'accepted');
  await see(group('Importers on the stable release'), 'configset:web/front');
  await see(admin, '7 readers');
  assert.equal(await admin.getByText('To see why').count(), 0);

  await put(cluster, 'platform/prod/kafka.yaml', 'brokers: kafka-2\n', 'application/yaml');
  await send(cluster, 'POST', '/v1/rollouts/platform/live', { action: 'start' });
  for (const name of ['shop/cart', 'shop/search', 'pay/api', 'mail/sender', 'web/front']) {
    await until(`${name} gets the candidate`, () => report(name, 'accepted'));
    await report(name, 'applying');
  }
  await report('pay/ledger', 'applying', '; skip=behind');
  await report('mail/bounces', 'applying', '; skip=failed');
  await report('shop/cart', 'accepted');
  await report('web/front', 'accepted');
  await report('mail/sender', 'applying', '; skip=overdue');
  for (const [heading, name, state] of [
    ['Importers that have the change', 'shop/cart', 'accepted'], ['Importers that are trying the change', 'shop/search', 'trying'],
    ['Importers that are behind', 'pay/ledger', 'behind'],
    ['Importers without a verdict in time', 'mail/sender', 'overdue'], ["Importers that can't store the files", 'mail/bounces', 'failed'],
  ]) await see(group(heading).locator('li', { hasText: `configset:${name}` }).locator('.badge'), state);
  assert.equal(await admin.getByText('To see why').count(), 3);
  assert.deepEqual(await admin.locator('.reader .badge').allTextContents(), ['failed', 'overdue', 'behind', 'trying', 'trying', 'accepted', 'accepted']);
  await checkAccessible(admin);

  await go(admin, '#/readers/platform/prod/');
  await see(group('Importers that are behind · channel live'), 'configset:pay/ledger');
  await checkAccessible(admin);

  // No tolerance covers an importer's rejection.
  await report('pay/api', 'rejected; reason=check');
  await go(admin, '#/rollouts/platform/prod/?channel=live');
  await see(admin.locator('.badge'), 'Withdrawn');
  await see(group('Importers that rejected the change'), 'kubectl -n pay describe configset api');
});

test('the groups count all importers, also beyond the first page', async (t) => {
  const report = await createSource('shared', ['1', '100%']);
  for (let i = 0; i < 120; i += 1) await report(`a/s${i}`, 'accepted');
  await report('z/last', 'applying', '; skip=behind');
  const admin = await openAs(t, 'admin');
  await see(admin, 'admin');
  await go(admin, '#/rollouts/shared/prod/?channel=live');
  await see(admin.getByRole('list', { name: 'Importers that are behind' }), 'configset:z/last');
  await see(admin, '120 readers');
});
