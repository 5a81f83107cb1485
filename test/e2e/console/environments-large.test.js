// The Environments page with a real service's file: 400 fields, long names and URLs, and five environments.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { checkAccessible, launch, open, takeScreenshots } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, putMany, send } from './harness/data.js';
import { activate, click, control, go, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const ENVIRONMENTS = ['dev', 'qa', 'staging', 'prod-eu', 'prod-us'];
const CLIENTS = ['payment', 'inventory', 'shipping', 'customer', 'invoice', 'catalog', 'loyalty', 'fraud', 'tax', 'order']
  .flatMap((domain) => ['gateway', 'reporting', 'notifications', 'search', 'reconciliation'].map((part) => `${domain}-${part}`));

const baseClient = (name) => `  ${name}:
    base-url: http://localhost:8080/${name}/api/v2
    connection-pool: {maximum-size: 8, idle-timeout: 30s}
    oauth2:
      token-uri: https://login.example.org/realms/local/protocol/openid-connect/token
      scopes: [${name}.read, ${name}.write]
    circuit-breaker: {enabled: true, permitted-calls-in-half-open-state: 3}
    retry-attempts: 2
`;
const overlayClient = (name, environment) => `  ${name}:
    base-url: https://${name}.${environment}.internal.example.org/api/v2
    connection-pool: {maximum-size: ${environment.startsWith('prod') ? 64 : 16}}
    oauth2:
      token-uri: https://login.example.org/realms/${environment}/protocol/openid-connect/token
`;
const overlay = (environment) => `clients:\n${CLIENTS.map((name) => overlayClient(name, environment)).join('')}`;
const FILES = {
  'base/application.yaml': `clients:\n${CLIENTS.map(baseClient).join('')}`,
  ...Object.fromEntries(ENVIRONMENTS.map((name) => [`${name}/application.yaml`, overlay(name)])),
};

const visit = (t, namespace, options) =>
  open(t, browser, `${cluster.url}/console/#/environments/${namespace}/`, { viewport: { width: 1440, height: 800 }, ...options });
/** SHOTS=FOLDER saves screenshots of the pages. */
const look = (page, name) => process.env.SHOTS && takeScreenshots(page, join(process.env.SHOTS, `environments-${name}`));
const act = (namespace, channel, fields) => send(cluster, 'POST', `/v1/rollouts/${namespace}/${channel}`, fields);

async function expectTexts(locator, texts) {
  await until(`the page shows ${texts}`, async () => {
    assert.deepEqual(await locator.allTextContents(), texts);
    return true;
  });
}

async function expectSearch(page, search, names) {
  await page.getByLabel('Find a key, field or value').fill(search);
  await expectTexts(page.locator('.matrix tbody th'), names);
}

async function createChannels(namespace, files) {
  await commit(cluster, namespace, files);
  for (const name of ['staging', 'prod-eu']) {
    await send(cluster, 'PUT', `/v1/channels/${namespace}/${name}`, { prefix: '', layers: ['base/', `${name}/`] });
    await act(namespace, name, { action: 'start' });
  }
}

async function withdrawInStaging(namespace, values) {
  await commit(cluster, namespace, values);
  await act(namespace, 'staging', { action: 'start' });
  await act(namespace, 'staging', { action: 'withdraw' });
}

test('a screen shows at least 15 fields, and the search finds any of 400', async (t) => {
  await commit(cluster, 'checkout', FILES);
  const page = await visit(t, 'checkout');
  await page.locator('tr.member').nth(399).waitFor();
  await look(page, 'large');
  const visibleRows = await page.locator('tr.member')
    .evaluateAll((rows) => rows.filter((row) => row.getBoundingClientRect().bottom <= innerHeight).length);
  assert.ok(visibleRows >= 15, `${visibleRows} fields fit the screen, want at least 15`);

  await expectSearch(page, 'order-search.oauth2.TOKEN', ['application.yaml', 'clients.order-search.oauth2.token-uri']);
  const value = page.locator('tr.member [data-layer=staging] .value');
  assert.equal(await value.locator('.folded').textContent(), 'https://login.example.org/realms/');
  assert.equal(await value.getAttribute('title'), 'https://login.example.org/realms/staging/protocol/openid-connect/token');
  await expectSearch(page, 'tax-search.qa.internal', ['application.yaml', 'clients.tax-search.base-url']);
  await checkAccessible(page);
  await page.getByLabel('Wrap long values').check();
  await until('the whole value shows', () => value.evaluate((element) => element.scrollWidth <= element.clientWidth));
  await look(page, 'search');
  await expectSearch(page, 'no-such-field', []);
  await see(page, 'No matches.');
});

test('with eight columns, the values get the width', async (t) => {
  const more = { 'sandbox/application.yaml': overlay('sandbox'), 'preprod/application.yaml': overlay('preprod') };
  await commit(cluster, 'eight', { ...FILES, ...more });
  const page = await visit(t, 'eight', { viewport: { width: 1360, height: 800 } });
  await page.locator('tr.member').nth(399).waitFor();
  await look(page, 'eight');
  const widths = await page.locator('tr.member').first().locator('.value')
    .evaluateAll((values) => values.map((value) => value.getBoundingClientRect().width));
  assert.equal(widths.length, 8);
  assert.ok(Math.min(...widths) >= 100, `the values are ${widths} pixels wide, want at least 100 each`);
});

test('the table is one tab stop, in which the arrow keys move, also after a redraw', async (t) => {
  await commit(cluster, 'grid', { 'base/b': '1', 'base/c': '1', 'dev/c': '2', 'prod/c': '3' });
  const page = await visit(t, 'grid');
  const focused = () => page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.textContent);
  await activate(page, page.locator('.matrix [tabindex="0"]'), 'Home');
  for (const [key, want] of [
    ['ArrowUp', 'Key'], ['ArrowLeft', 'Key'], ['ArrowRight', 'Effective document of base'],
    ['ArrowDown', 'Edit b in base'], ['End', 'Edit b in prod'], ['ArrowDown', 'Edit c in prod'], ['ArrowDown', 'Edit c in prod'],
    ['Home', 'c'], ['Control+Home', 'Key'], ['Control+End', 'c'], ['End', 'Edit c in prod'], ['ArrowLeft', 'Promote c to prod'],
  ]) {
    await page.keyboard.press(key);
    assert.equal(await focused(), want, key);
  }
  await commit(cluster, 'grid', { 'base/a': '1' });
  await control(page, 'Edit a in base').waitFor();
  assert.equal(await focused(), 'Promote c to prod');
  await commit(cluster, 'grid', { 'prod/c': '2' });
  await control(page, 'Promote c to prod').waitFor({ state: 'detached' });
  assert.equal(await focused(), 'Edit c in dev');

  await page.keyboard.press('Shift+Tab');
  assert.equal(await page.locator('.matrix:focus-within').count(), 0);
  await page.keyboard.press('Tab');
  assert.equal(await focused(), 'Edit c in dev');
  await page.keyboard.press('Tab');
  assert.equal(await page.locator('.matrix:focus-within').count(), 0);
});

test('the search opens closed files, and reaches keys beyond the listing', async (t) => {
  const files = Object.fromEntries([...'abcde'].map((name) => [`base/${name}.yaml`, `db:\n  pool-${name}: 8\n`]));
  await commit(cluster, 'files', { ...files, 'prod/level': 'warn' });
  await putMany(cluster, 'files', 600, (i) => `base/k${String(i).padStart(3, '0')}`);
  const page = await visit(t, 'files', { failedRequests: /400/ });
  await expectSearch(page, 'db.pool-e', ['e.yaml', 'db.pool-e']);
  await expectSearch(page, '399', ['k399', 'index']);
  await expectSearch(page, 'lev', ['level']);
  await expectSearch(page, 'https://nowhere', []);
});

test('a withdrawn field is not offered for promotion until it is corrected', async (t) => {
  await createChannels('withdrawn', FILES);
  const withPool = (size) => ({ 'staging/application.yaml': overlay('staging').replace('size: 16', `size: ${size}`) });
  await withdrawInStaging('withdrawn', withPool(0));
  const page = await visit(t, 'withdrawn');
  const promote = (field) => page.getByLabel(`Promote clients.payment-gateway.${field} of application.yaml to prod-eu`);
  await promote('base-url').waitFor();
  await look(page, 'withdrawn');
  await expectTexts(page.locator('tr:has(.reversal) th'), ['application.yaml', 'clients.payment-gateway.connection-pool.maximum-size']);
  assert.equal(await promote('connection-pool.maximum-size').count(), 0);
  assert.equal(await page.getByLabel('Compare application.yaml with prod-eu').count(), 0);

  await commit(cluster, 'withdrawn', withPool(24));
  await promote('connection-pool.maximum-size').waitFor();
  assert.equal(await page.locator('.reversal').count(), 0);
});

test('fields of two withdrawals are marked, and the search finds what only runs', async (t) => {
  const file = (text) => ({ 'staging/app.yaml': text });
  await createChannels('twice', { 'base/app.yaml': 'pool: 8\nttl: 5\n', 'prod-eu/app.yaml': 'pool: 9\n', ...file('table: orders_v1\n') });
  await withdrawInStaging('twice', file('table: orders_v1\npool: 0\n'));
  await withdrawInStaging('twice', file('table: orders_v1\npool: -1\nttl: 7\n'));
  await commit(cluster, 'twice', file('pool: 0\nttl: 7\n'));
  const page = await visit(t, 'twice');
  await expectTexts(page.locator('tr:has(.reversal) th'), ['app.yaml', 'pool', 'ttl']);
  await expectSearch(page, 'orders_v1', ['app.yaml', 'table']);
});

test('an undone key is not offered for promotion until a retry completes', async (t) => {
  await createChannels('undone', { 'base/pool': '8', 'staging/pool': '8', 'prod-eu/pool': '8' });
  await commit(cluster, 'undone', { 'staging/pool': '0' });
  await act('undone', 'staging', { action: 'start', now: true });
  const page = await visit(t, 'undone');
  const promote = control(page, 'Promote pool to prod-eu');
  await promote.waitFor();
  await act('undone', 'staging', { action: 'undo' });
  await expectTexts(page.locator('.reversal'), ['undone']);
  assert.equal(await promote.count(), 0);
  await checkAccessible(page);
  await act('undone', 'staging', { action: 'start', now: true });
  await promote.waitFor();
});

test("prod's rollout names a change of the base that staging has withdrawn", async (t) => {
  await createChannels('shared', { 'base/pool': '8', 'staging/host': 'a', 'prod-eu/host': 'b' });
  await withdrawInStaging('shared', { 'base/pool': '0', 'staging/host': 'c' });
  const page = await visit(t, 'shared');
  await go(page, '#/rollouts/shared/?channel=prod-eu');
  await click(page, 'Start rollout');
  await see(page.getByRole('dialog').locator('.change', { hasText: 'pool' }), 'This was withdrawn in channel staging');
  assert.doesNotMatch(await page.getByRole('dialog').textContent(), /staging\/host/);
  await act('shared', 'prod-eu', { action: 'start' });
  await page.reload();
  await see(page.getByRole('region', { name: 'What readers get' }).locator('.change', { hasText: 'pool' }), 'This was withdrawn in channel staging');
});
