// Tier: ci
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { commit, createToken, enforce, entry, putMany, send } from './harness/data.js';
import { activate, click, control, go, openTray, publish, replaceText, save, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));
const visit = (t, hash, options) => open(t, browser, `${cluster.url}/console/${hash}`, options);
const MARKUP = '<img src=x onerror=alert(1)>';

/** Returns a row's values, each with its marks. */
async function row(page, name) {
  const cells = page.getByRole('row').filter({ has: page.getByRole('rowheader').getByText(name, { exact: true }) }).locator('.value');
  await cells.first().waitFor();
  return cells.allTextContents();
}

/** Returns the key that the effective document credits for a line. */
const sourceOf = (page, line) => page.locator('.annotated > div').filter({ hasText: line }).getByRole('link').textContent();

test('a field is promoted from staging to prod, and the effective document names its source', async (t) => {
  await commit(cluster, 'shop', {
    'base/application.yaml': 'greeting: Hello\ndb:\n  host: localhost\n  pool: 8\n',
    'staging/application.yaml': 'db:\n  host: db.staging\n  pool: 32\n',
    'prod/application.yaml': '# Ask before you change this.\r\ndb:\r\n  host: db.prod # primary\r\n',
  });
  const page = await visit(t, '#/');
  await page.evaluate(() => addEventListener('click', ({ isTrusted }) => { window.clicks = (window.clicks ?? 0) + Number(isTrusted); }, true));
  await page.getByRole('main').getByRole('link', { name: /^shop\b/ }).first().click();
  await click(page, 'Environments');
  assert.deepEqual(await row(page, 'greeting'), ['Hello', 'Hello (inherited)', 'Hello (inherited)']);
  assert.deepEqual(await row(page, 'db.pool'), ['8', '32', '8 (inherited) (differs)']);
  await checkAccessible(page, { all: true });
  await click(page, 'Promote db.pool of application.yaml to prod');
  await see(page, 'unpublished');
  await openTray(page);
  await publish(page, 'Staging held the load');
  await click(page, 'Effective document of prod');
  assert.equal(await sourceOf(page, 'pool: 32'), 'prod/application.yaml');
  assert.equal(await sourceOf(page, 'greeting: Hello'), 'base/application.yaml');
  assert.equal(await page.evaluate(() => window.clicks), 6);
  assert.equal((await entry(cluster, 'shop/prod/application.yaml')).text, '# Ask before you change this.\r\ndb:\r\n  host: db.prod # primary\r\n  pool: 32\r\n');
  await checkAccessible(page, { all: true });

  for (const [format, line] of [['json', '"pool": 32'], ['toml', 'pool = 32'], ['properties', 'db.pool=32'], ['env', "DB_POOL='32'"], ['dotenv', /DB_POOL=.?32/], ['env-file', 'DB_POOL=32']]) {
    await activate(page, control(page, format));
    await see(page.locator('.command'), RegExp(`--format ${format} `));
    assert.equal(await sourceOf(page, line), 'prod/application.yaml', format);
  }
});

test('the keyboard alone promotes and edits single values, and markup stays text', async (t) => {
  await commit(cluster, 'flat', { 'web/base/db/pool': '8', 'web/dev/db/pool': '2', [`web/dev/${MARKUP}`]: MARKUP, 'web/production/db/pool': '64' });
  const page = await visit(t, '#/environments/flat/');
  await activate(page, page.locator('.application'));
  assert.deepEqual(await row(page, MARKUP), ['Not set', MARKUP, 'Not set (differs)']);
  await activate(page, control(page, `Promote ${MARKUP} to production`));
  await activate(page, control(page, 'Edit db/pool in production'));
  await replaceText(page, '64', '48');
  await activate(page, control(page, 'Add to changes'));
  assert.deepEqual(await row(page, 'db/pool'), ['8', '2', '48 (differs)']);
  assert.equal(await page.locator('main img').count(), 0);
  await activate(page, page.getByRole('button', { name: /^Review 2 change/ }));
  await activate(page, control(page, 'Publish'));
  await see(page, 'Published 2 keys');
  await activate(page, page.getByLabel('Only differences'), 'Space');
  await page.getByRole('rowheader', { name: MARKUP }).waitFor({ state: 'detached' });
  await activate(page, control(page, 'Effective document of production'));
  assert.equal(await sourceOf(page, 'pool:'), 'web/production/db/pool');
  await activate(page, control(page, 'json'));
  assert.equal(await sourceOf(page, `"${MARKUP}": `), `web/production/${MARKUP}`);
  assert.equal(await page.locator('main img').count(), 0);
});

test('chosen layers are in the address, and the commands deliver what the page shows', async (t) => {
  const odd = "it's $(odd) & [a,b]/";
  await commit(cluster, 'odd', { 'one/app.yaml': 'a: 1\nb: 2\n', [`${odd}app.yaml`]: 'a: 3\nb: null\n' });
  const page = await visit(t, '#/environments/odd/');
  await see(page, 'No environments found');
  await click(page, 'Layers');
  await page.getByLabel('Layer 1', { exact: true }).fill('one');
  await page.getByLabel('Layer 2', { exact: true }).fill(odd);
  await page.getByLabel('Layer 2 inherits from').fill(odd);
  await click(page, 'Show');
  await see(page, 'A layer inherits from itself');
  await checkAccessible(page);
  await page.getByLabel('Layer 2 inherits from').fill('one/');
  await click(page, 'Show');
  await row(page, 'a');
  await page.reload();
  assert.deepEqual([await row(page, 'a'), await row(page, 'b')], [['1', '3 (differs)'], ['2', 'Deleted (differs)']]);
  await page.getByRole('link', { name: /^Effective document of it's/ }).click();
  await see(page.locator('.unplaced'), 'is deleted by');

  const [render, agent, curl] = await page.locator('.command').allTextContents();
  const programs = process.env.CONCLAVE ? dirname(process.env.CONCLAVE) : fileURLToPath(new URL('../../bin', import.meta.url));
  const env = { PATH: `${programs}:${process.env.PATH}`, HOME: join(cluster.directory, 'home') };
  for (const line of [render, `${agent} --once && cat app.yaml`, curl]) {
    assert.equal(execFileSync('sh', ['-c', line], { env, cwd: cluster.directory, encoding: 'utf8', stdio: 'pipe' }), 'a: 3\n', line);
  }
});

test('a whole file is compared before it is promoted, and a tangled field goes to the editor', async (t) => {
  await commit(cluster, 'whole', { 'qa/app.yaml': 'a: &n 1\nb: *n\n', 'prod/app.yaml': 'a: 2\nb: 2\n', 'qa/bad.yaml': 'a: [\n' });
  const page = await visit(t, '#/environments/whole/', { failedRequests: /409/ });
  assert.deepEqual(await row(page, 'b'), ['1', '2 (differs)']);
  await see(page, /can't be compared.*qa\/bad.yaml/);
  await click(page, 'Promote b of app.yaml to prod');
  await click(page, 'Open the editor');
  await see(page.getByRole('region', { name: 'Value to promote' }).locator('pre'), '1');
  await replaceText(page, 'b: 2', 'b: 1');
  await save(page);
  await click(page, 'Compare app.yaml with prod');
  await see(page.locator('dialog ins'), '&n');
  await click(page, 'Add to changes');
  await openTray(page);
  await publish(page);
  assert.equal((await entry(cluster, 'whole/prod/app.yaml')).text, 'a: &n 1\nb: *n\n');
});

test('long layers are read by the page, and no key seems absent', async (t) => {
  await putMany(cluster, 'many', 250, (i) => `staging/k${String(i).padStart(3, '0')}`);
  await commit(cluster, 'many', { 'prod/k000': 'x', 'prod/k249': 'x' });
  const page = await visit(t, '#/environments/many/');
  await see(page, 'The first 100 keys');
  assert.equal(await page.getByRole('rowheader', { name: 'k249' }).count(), 0);
  await click(page, 'Show more');
  await see(page, 'The first 200 keys');
  await page.getByLabel('Keys that start with').fill('k24');
  assert.deepEqual(await row(page, 'k249'), ['{"index": 249}', 'x (differs)']);
});

test('a caller with rights on some layers sees those, and is offered only what it may write', async (t) => {
  await commit(cluster, 'team', { 'base/n.json': '1', 'dev/n.json': '2', 'qa/m': 'x', 'prod/n.json': '3' });
  const who = ['token:developer'];
  const token = await createToken(cluster, 'developer');
  await enforce(cluster, 'team', { who, may: ['read'], keys: ['base/', 'dev/', 'qa/'] }, { who, may: ['write'], keys: ['dev/'] });
  const page = await visit(t, `#token=${token}`, { failedRequests: /403/ });
  await go(page, '#/environments/team/');
  assert.deepEqual(await row(page, 'n.json'), ['1', '2', '1 (inherited) (differs)']);
  assert.deepEqual(await page.locator('.offers > *').evaluateAll((all) => all.map(({ ariaLabel }) => ariaLabel)), ['Edit m in dev', 'Edit n.json in dev']);
});

test('sensitive values are masked until asked for, and stay under their prefix', async (t) => {
  await commit(cluster, 'vault', { 'staging/password': 'hunter2', 'staging/db.yaml': 'password: hunter3\n', 'prod/port': '80' });
  await send(cluster, 'PUT', '/v1/access/vault', { rules: [], sensitive: ['staging/'] });
  const page = await visit(t, `#token=${cluster.adminToken}`);
  const concealed = async () => assert.doesNotMatch(await page.content(), /hunter/);
  await go(page, '#/environments/vault/');
  await control(page, 'Reveal db.yaml').waitFor();
  await concealed();
  await click(page, 'Reveal db.yaml');
  await click(page, 'db.yaml');
  await see(page.locator('.member'), 'hunter3');
  await click(page, 'Reveal password');
  await see(page, 'hunter2');
  await click(page, 'Promote password to prod');
  await see(page, 'This would expose a sensitive value');
  await click(page, 'Close');
  await click(page, 'Effective document of staging');
  await control(page, 'Reveal the document').waitFor();
  await concealed();
  await click(page, 'Reveal the document');
  await see(page, 'hunter3');
});
