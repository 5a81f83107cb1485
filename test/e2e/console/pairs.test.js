// Tier: ci
// Files that are named for their environment: the console shows what the framework would load.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, entry, putMany, send } from './harness/data.js';
import { click, go, openTray, publish, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const yaml = (fields) => Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`).join('');
const LAYOUTS = {
  spring: { names: ['application.yaml', 'application-staging.yaml', 'application-production.yaml'], text: yaml },
  dotnet: {
    names: ['appsettings.json', 'appsettings.Staging.json', 'appsettings.Production.json'],
    text: (fields) => JSON.stringify(fields, null, 2),
  },
  dotenv: { names: ['.env', '.env.staging', '.env.production'], text: (fields) => yaml(fields).replaceAll(': ', '=') },
};

const rollOut = (namespace, channel) => send(cluster, 'POST', `/v1/rollouts/${namespace}/${channel}`, { action: 'start' });

async function deploy(namespace, { names, text }, more = {}) {
  await commit(cluster, namespace, {
    [`base/${names[0]}`]: text({ pool: 4, retries: 3 }),
    [`staging/${names[1]}`]: text({ pool: 32 }),
    [`production/${names[2]}`]: text({ pool: 16 }),
    ...more,
  });
  await send(cluster, 'PUT', `/v1/channels/${namespace}/production`, { prefix: '', layers: ['base/', 'production/'] });
  await rollOut(namespace, 'production');
}

const productionCell = (page, field) => page.locator('tr.member').filter({ has: page.getByRole('rowheader', { name: field, exact: true }) })
  .locator('td[data-layer=production]');
const shows = (page, field, value) => until(`production shows ${value} for ${field}`,
  async () => await productionCell(page, field).first().locator('.value').getAttribute('title').then((title) => title.split('\n')[0].replaceAll('"', '')) === value);

/** Unpacks production's stored files as the agent does, and returns the variables that Node.js loads from them. */
async function loadWithNode(namespace) {
  const cwd = mkdtempSync(join(cluster.directory, 'app-'));
  const tree = await cluster.request('GET', `/v1/render/${namespace}?prefix=base/&overlay=production/&format=tree`);
  execFileSync('tar', ['-x'], { cwd, input: Buffer.from(await tree.arrayBuffer()) });
  // bash reads the files in the order of every dotenv loader, and Node.js has its own loader from 20.6 on.
  const print = ['-p', 'JSON.stringify(process.env)'];
  const [program, ...args] = process.allowedNodeEnvironmentFlags.has('--env-file') || 'loadEnvFile' in process
    ? [process.execPath, '--env-file=.env', '--env-file=.env.production', ...print]
    : ['bash', '-ac', '. ./.env; . ./.env.production; exec "$@"', '-', process.execPath, ...print];
  return JSON.parse(execFileSync(program, args, { cwd }));
}

for (const [namespace, layout] of Object.entries(LAYOUTS)) {
  test(`${namespace}: production's column and Promote follow the file that is named for production`, async (t) => {
    const [base, , production] = layout.names;
    await deploy(namespace, layout);
    const page = await open(t, browser, `${cluster.url}/console/#/environments/${namespace}/`);
    async function expectFields(fields) {
      for (const [field, value] of Object.entries(fields)) {
        await shows(page, field, value);
        if (namespace === 'dotenv') assert.equal((await loadWithNode(namespace))[field], value);
      }
    }
    await expectFields({ pool: '16', retries: '3' });
    assert.equal(await page.locator('tr.file').count(), 1);
    await page.locator('tr.file td[data-layer=production]').getByText(production).waitFor();

    await click(page, `Promote pool of ${base} to production`);
    await openTray(page);
    await publish(page);
    await expectFields({ pool: '32', retries: '3' });
    assert.equal((await entry(cluster, `${namespace}/production/${production}`)).text, layout.text({ pool: 32 }));
    const { entries } = await (await cluster.request('GET', `/v1/keys/${namespace}?prefix=production/`)).json();
    assert.equal(entries.length, 1);
    await productionCell(page, 'pool').locator('.runs').getByText('16').waitFor();
    if (namespace === 'spring') await checkAccessible(page);

    // Switching the environment switches the overlay.
    await go(page, `#/effective/${namespace}/production/`);
    await see(page, `--key ${base} --key ${production}`);
    assert.match(await page.locator('.effective').innerText(), /32[^]*retries/);
    await page.getByRole('navigation', { name: 'Environment' }).getByRole('link', { name: 'staging' }).click();
    await see(page, `--key ${base} --key ${layout.names[1]}`);
  });
}

test("a change of the base doesn't count as running where production overrides it", async (t) => {
  await deploy('overridden', LAYOUTS.spring);
  await commit(cluster, 'overridden', { 'base/application.yaml': yaml({ pool: 9, retries: 7 }) });
  const page = await open(t, browser, `${cluster.url}/console/#/environments/overridden/`);
  await productionCell(page, 'retries').locator('.runs').getByText('3').waitFor();
  assert.equal(await productionCell(page, 'pool').locator('.runs').count(), 0);
  await go(page, '#/keys/overridden/base/application.yaml');
  await see(page, 'differs from what is stored');
  assert.equal(await page.locator('.running').count(), 0);
});

test('a deleted overlay still runs', async (t) => {
  await deploy('deleted', LAYOUTS.spring, { 'production/region': 'eu' });
  await commit(cluster, 'deleted', { 'production/application-production.yaml': null });
  const page = await open(t, browser, `${cluster.url}/console/#/environments/deleted/`);
  await shows(page, 'pool', '4');
  await productionCell(page, 'pool').locator('.runs').getByText('16').waitFor();
});

test('a namesake counts next to the overlay, and a lookalike keeps its own row', async (t) => {
  await deploy('mixed', LAYOUTS.spring, {
    'production/application.yaml': yaml({ pool: 8, retries: 5 }), 'production/application-products.yaml': yaml({ pool: 99 }),
  });
  const page = await open(t, browser, `${cluster.url}/console/#/environments/mixed/`);
  await shows(page, 'retries', '5');
  assert.deepEqual(await page.locator('tr.file th').allInnerTexts(), ['application-products.yaml', 'application.yaml']);
  assert.match((await productionCell(page, 'pool').allInnerTexts()).join(), /99[^]*16/);
});

test("Spring's profiles and dotted names merge as Spring Boot merges them", async (t) => {
  await deploy('profiles', LAYOUTS.spring, {
    'base/application.yaml': 'db.pool: 4\nretries: 3\n---\nspring.config.activate.on-profile: production\nretries: 5\n',
    'production/application-production.yaml': 'db:\n  pool: 16\n',
  });
  const page = await open(t, browser, `${cluster.url}/console/#/environments/profiles/`);
  await shows(page, 'retries', '5');
  const pools = (await productionCell(page, 'db.pool').allInnerTexts()).join();
  assert.match(pools, /16/);
  assert.doesNotMatch(pools, /4/);
});

test('a list that .NET merges by index gets a warning', async (t) => {
  await deploy('lists', LAYOUTS.dotnet, {
    'base/appsettings.json': '{"Hosts": ["a", "b"]}', 'production/appsettings.Production.json': '{"Hosts": ["p"]}',
  });
  await see(await open(t, browser, `${cluster.url}/console/#/environments/lists/`), '.NET and Quarkus would keep');
});

test('an overlay beyond the end of the listing still counts', async (t) => {
  const layout = { names: ['a.yaml', 'staging-a.yaml', 'production-a.yaml'], text: yaml };
  await deploy('long', layout);
  await putMany(cluster, 'long', 120, (i) => `production/key-${i}`);
  await shows(await open(t, browser, `${cluster.url}/console/#/environments/long/`), 'pool', '16');
});

test('a busy member leaves the pairs unknown, so no page claims what readers get', async (t) => {
  await deploy('busy', LAYOUTS.spring);
  const page = await open(t, browser, `${cluster.url}/console/`, { failedRequests: /429/ });
  await page.route('**/v1/pairs/**', (route) => route.fulfill({
    status: 429, contentType: 'application/problem+json', json: { status: 429, title: 'Busy', detail: 'Retry later.' },
  }));
  await go(page, '#/effective/busy/production/');
  await see(page, 'because the member is busy');
  await go(page, '#/environments/busy/');
  await see(page, 'because the member is busy');
  assert.equal(await page.locator('tr.file').count(), 3);
  await go(page, '#/effective/busy/production/');

  await commit(cluster, 'busy', { 'base/application.yaml': yaml({ pool: 9, retries: 7 }) });
  await go(page, '#/keys/busy/base/application.yaml');
  await see(page, 'differs from what is stored');
  assert.equal(await page.locator('.running').count(), 0);
});

test('a third layer gets the name of the overlay, and a file that the overlay overrides gets a warning', async (t) => {
  await deploy('regions', LAYOUTS.spring, { 'eu/region': 'eu' });
  const layers = 'env=base/,staging/&env=base/,production/,eu/';
  const page = await open(t, browser, `${cluster.url}/console/#/environments/regions/?${layers}`);
  await click(page, 'Promote pool of application.yaml to eu');
  await openTray(page);
  await publish(page);
  assert.equal((await entry(cluster, 'regions/eu/application-production.yaml')).text, yaml({ pool: 32 }));

  await commit(cluster, 'regions', { 'eu/application.yaml': yaml({ pool: 3 }), 'eu/application-production.yaml': null });
  const warning = 'This page shows eu/application.yaml over production/application-production.yaml';
  await see(page, warning);
  await go(page, `#/effective/regions/eu/?${layers}&key=application.yaml`);
  await page.locator('p').getByText(warning).waitFor();
});

test('a field of a namesake is promoted, although its layer also has a named overlay', async (t) => {
  await deploy('both', LAYOUTS.spring, { 'staging/application.yaml': yaml({ retries: 8 }) });
  const page = await open(t, browser, `${cluster.url}/console/#/environments/both/`);
  await click(page, 'Promote retries of application.yaml to production');
  await openTray(page);
  await publish(page);
  const promoted = await entry(cluster, 'both/production/application-production.yaml');
  assert.equal(promoted.text, yaml({ pool: 16, retries: 8 }));
});

test('the search finds a named overlay beyond the first rows', async (t) => {
  await deploy('searched', LAYOUTS.spring);
  const earlierKeys = Array.from({ length: 520 }, (_, i) => [`base/0${i}`, 'x']);
  await commit(cluster, 'searched', Object.fromEntries(earlierKeys));
  const page = await open(t, browser, `${cluster.url}/console/#/environments/searched/`);
  await page.getByLabel('Find a key, field or value').fill('application-prod');
  await shows(page, 'pool', '16');
  await shows(page, 'retries', '3');
});

test('a commit between the reads of the pairs and the keys still shows', async (t) => {
  await deploy('raced', LAYOUTS.spring, { 'eu/region': 'eu' });
  const page = await open(t, browser, `${cluster.url}/console/`);
  let raced;
  await page.route(/\/v1\/pairs\/.*eu(?!.*release)/, async (route) => {
    const response = await route.fetch();
    raced ??= commit(cluster, 'raced', { 'eu/application.yaml': yaml({ pool: 3 }) });
    await raced;
    await route.fulfill({ response });
  });
  await go(page, '#/environments/raced/?env=base/,staging/&env=base/,production/,eu/');
  await see(page, 'This page shows eu/application.yaml over production/application-production.yaml');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});
