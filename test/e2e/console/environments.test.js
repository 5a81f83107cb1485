// Tier: ci
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { commit, createToken, enforce, entry, put, putMany, send } from './harness/data.js';
import { activate, activateInTable, click, control, go, openTray, publish, replaceText, save, see } from './harness/page.js';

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

/** Returns the key that the effective document shows as the source of a line. */
const sourceOf = (page, line) => page.locator('.annotated > div').filter({ hasText: line }).getByRole('link').textContent();

test('a field is promoted from staging to prod, and the effective document names its source', async (t) => {
  await commit(cluster, 'shop', {
    'base/application.yaml': 'greeting: Hello\ndb:\n  host: localhost\n  pool: 8\n',
    'staging/application.yaml': 'db:\n  host: db.staging\n  pool: 32\n',
    'prod/application.yaml': '# Ask before you change this.\r\ndb:\r\n  host: db.prod # primary\r\n',
  });
  const page = await visit(t, '#/');
  // Playwright stops a click at the window and repeats it if a redraw moved its target. Only the repeat reaches the document.
  await page.evaluate(() => document.addEventListener('click', ({ isTrusted }) => { window.clicks = (window.clicks ?? 0) + Number(isTrusted); }, true));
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
  await activateInTable(page, control(page, `Promote ${MARKUP} to production`));
  await activateInTable(page, control(page, 'Edit db/pool in production'));
  await replaceText(page, '64', '48');
  await activate(page, control(page, 'Add to changes'));
  assert.deepEqual(await row(page, 'db/pool'), ['8', '2', '48 (differs)']);
  assert.equal(await page.locator('main img').count(), 0);
  await activate(page, page.getByRole('button', { name: /^Review 2 change/ }));
  await activate(page, control(page, 'Publish'));
  await see(page, 'Published 2 keys');
  await activate(page, page.getByLabel('Only differences'), 'Space');
  await page.getByRole('rowheader', { name: MARKUP }).waitFor({ state: 'detached' });
  await activateInTable(page, control(page, 'Effective document of production'));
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
  const programs = process.env.CONCLAVE ? dirname(process.env.CONCLAVE) : fileURLToPath(new URL('../../../bin', import.meta.url));
  const env = { PATH: `${programs}:${process.env.PATH}`, HOME: join(cluster.directory, 'home') };
  for (const line of [render, `${agent} --once && cat app.yaml`, curl]) {
    assert.equal(execFileSync('sh', ['-c', line], { env, cwd: cluster.directory, encoding: 'utf8', stdio: 'pipe' }), 'a: 3\n', line);
  }
});

test('a whole file is compared before it is promoted, and a field that is unsafe to copy goes to the editor', async (t) => {
  await commit(cluster, 'whole', { 'qa/app.yaml': 'a: &n 1\nb: *n\n', 'prod/app.yaml': 'b: &n 2\na: *n\n', 'qa/bad.yaml': 'a: [\n' });
  const page = await visit(t, '#/environments/whole/', { failedRequests: /409/ });
  assert.deepEqual(await row(page, 'b'), ['1', '2 (differs)']);
  await see(page, /can't be compared.*qa\/bad.yaml/);
  await click(page, 'Promote b of app.yaml to prod');
  await click(page, 'Open the editor');
  await see(page.getByRole('region', { name: 'Value to promote' }).locator('pre'), '1');
  await replaceText(page, 'b: &n 2\na: *n', 'b: 1\na: 2');
  await save(page);
  await click(page, 'Compare app.yaml with prod');
  await see(page.locator('dialog ins'), '&n');
  await click(page, 'Add to changes');
  await openTray(page);
  await publish(page);
  assert.equal((await entry(cluster, 'whole/prod/app.yaml')).text, 'a: &n 1\nb: *n\n');
});

test('Promote takes JSON with comments and arrays of tables, and keeps export', async (t) => {
  const files = [
    ['app.json', 'pool', '{"pool": 32}', '// ours\n{\n  "pool": 8, // tuned\n}\n', '// ours\n{\n  "pool": 32, // tuned\n}\n'],
    ['app.toml', 'db', '[[db]]\nhost = "a"\n[[db]]\nhost = "b"\n', '[[db]]\nhost = "a"\n[log]\nn = 1\n', '[[db]]\nhost = "a"\n\n[[db]]\nhost = "b"\n[log]\nn = 1\n'],
    ['app.env', 'POOL', 'POOL=32\n', 'export HOST=h\n', 'export HOST=h\nexport POOL=32\n'],
  ];
  for (const [name, , source, target] of files) await commit(cluster, 'forms', { [`qa/${name}`]: source, [`prod/${name}`]: target });
  const page = await visit(t, '#/environments/forms/');
  for (const [name, field] of files) await click(page, `Promote ${field} of ${name} to prod`);
  await page.getByRole('button', { name: /^Review 3 change/ }).click();
  await see(page, 'which a strict JSON reader refuses');
  await publish(page);
  for (const [name, , , , want] of files) assert.equal((await entry(cluster, `forms/prod/${name}`)).text, want);
});

test('a promotion reaches no other item after somebody sorted the list', async (t) => {
  const flags = (...items) => items.map(([name, on], i) => `FLAGS_${i}_NAME=${name}\nFLAGS_${i}_ZONE=eu\nFLAGS_${i}_ON=${on}\n\n`).join('');
  await commit(cluster, 'sorted', { 'qa/app.env': flags(['search', false], ['pay', true]), 'prod/app.env': flags(['search', true], ['pay', true]) });
  const page = await visit(t, '#/environments/sorted/');
  await click(page, 'Promote FLAGS_0_ON of app.env to prod');
  await see(page, 'unpublished');
  await commit(cluster, 'sorted', { 'prod/app.env': flags(['pay', true], ['search', true]) });
  await openTray(page);
  await see(page, 'repeat the promotion');
  assert.equal(await control(page, 'Merge both').count(), 0);
  await click(page, 'Keep their version');
  await page.reload();
  await click(page, 'Promote FLAGS_0_ON of app.env to prod');
  await see(page, 'It is unclear which item of FLAGS this is in prod');
  assert.equal(await page.getByText('unpublished').count(), 0);
});

test('no field is promoted between SOPS files', async (t) => {
  const file = (data) => `pool: ENC[AES256_GCM,data:${data}]\nsops:\n  mac: ENC[AES256_GCM,data:${data}]\n`;
  await commit(cluster, 'sops', { 'qa/app.yaml': file('YQ=='), 'prod/app.yaml': file('Yg==') });
  const page = await visit(t, '#/environments/sops/', { failedRequests: /409/ });
  await click(page, 'Promote pool of app.yaml to prod');
  await see(page, 'This file is encrypted');
});

test('a cell shows what a channel runs until a rollout brings the stored value', async (t) => {
  const start = () => send(cluster, 'POST', '/v1/rollouts/runs/live', { action: 'start', now: true });
  await commit(cluster, 'runs', { 'base/app.yaml': 'a: 1\nb: 1\n', 'prod/app.yaml': 'b: 2\nc: 3\n', 'base/pool': '8', 'prod/pool': '16', 'prod/gone': MARKUP });
  await send(cluster, 'PUT', '/v1/channels/runs/live', { prefix: '', layers: ['base/', 'prod/'], steps: ['100%'], bakeMillis: 0 });
  await start();
  await commit(cluster, 'runs', { 'base/app.yaml': 'a: 5\nb: 1\n', 'prod/app.yaml': 'b: 2\n', 'base/pool': '9', 'prod/gone': null, 'prod/new': 'x' });
  const page = await visit(t, '#/environments/runs/');
  await row(page, 'a');
  const shown = await page.locator('.runs').evaluateAll((all) => all.map((one) =>
    [one.closest('tr').cells[0].textContent, one.closest('td').dataset.layer, one.textContent.replace('Running in live: ', '')].join(' ')));
  assert.deepEqual(shown, ['app.yaml prod Another version', 'a prod 1', 'c prod 3', `gone prod ${MARKUP}`, 'new prod Not set']);
  await checkAccessible(page);
  await start();
  await page.locator('.runs').first().waitFor({ state: 'detached' });
});

test("a ConfigSet's environment without a folder gets a column", async (t) => {
  await commit(cluster, 'bare', { 'web/base/app.yaml': 'pool: 8\n', 'web/prod/app.yaml': 'pool: 32\n' }, { configSet: 'web' });
  for (const name of ['staging', 'prod', 'prdo']) {
    await send(cluster, 'PUT', `/v1/channels/bare/web-${name}`, { prefix: 'web/', layers: ['web/base/', `web/${name}/`] });
    if (name !== 'prdo') await send(cluster, 'POST', `/v1/rollouts/bare/web-${name}`, { action: 'start' });
  }
  const page = await visit(t, '#/environments/bare/web/');
  assert.deepEqual(await row(page, 'pool'), ['8', '8 (inherited)', '32 (differs)']);
});

test('a running value under a sensitive prefix is masked too', async (t) => {
  await commit(cluster, 'rotated', { 'qa/db/password': 'x', 'prod/db/password': 'hunter1', 'prod/db/app.yaml': 'password: hunter2\n' });
  await send(cluster, 'PUT', '/v1/channels/rotated/live', { prefix: 'prod/db/', steps: ['100%'], bakeMillis: 0 });
  await send(cluster, 'POST', '/v1/rollouts/rotated/live', { action: 'start' });
  await commit(cluster, 'rotated', { 'prod/db/password': 'hunter3', 'prod/db/app.yaml': 'password: hunter4\n' });
  await send(cluster, 'PUT', '/v1/access/rotated', { rules: [], sensitive: ['prod/'] });
  const page = await visit(t, `#token=${cluster.adminToken}`);
  await go(page, '#/environments/rotated/');
  await see(page, 'Running in live');
  assert.doesNotMatch(await page.content(), /hunter/);
  await click(page, 'Reveal db/password');
  await see(page.locator('.runs'), 'hunter1');
  await click(page, 'Reveal db/app.yaml');
  await click(page, 'db/app.yaml');
  await see(page.locator('.member .runs'), 'hunter2');
});

test('Effective offers a keystore as its bytes, under its name', async (t) => {
  const keystore = Buffer.from([0xFE, 0xED, 0xFE, 0xED, 0, 0, 0, 2]);
  await commit(cluster, 'tls', { 'base/app.yaml': 'port: 443\n', 'prod/ca.pem': 'a certificate\n' });
  await put(cluster, 'tls/prod/keystore.jks', keystore, 'application/octet-stream');
  const page = await visit(t, '#/effective/tls/prod/');
  assert.equal(await sourceOf(page, 'port: 443'), 'base/app.yaml');
  assert.doesNotMatch(await page.getByRole('main').textContent(), /base64/);
  await page.getByRole('combobox').selectOption('keystore.jks');
  await see(page, 'Readers get the bytes of prod/keystore.jks');
  await see(page.locator('.command'), /--key keystore.jks --endpoint \S+ --to keystore.jks$/);
  const [download] = await Promise.all([page.waitForEvent('download'), click(page, 'Download')]);
  assert.deepEqual([download.suggestedFilename(), readFileSync(await download.path())], ['keystore.jks', keystore]);
  await page.getByRole('combobox').selectOption('ca.pem');
  assert.equal(await sourceOf(page, 'a certificate'), 'prod/ca.pem');
});

test("Environments and Effective show a render's warnings", async (t) => {
  await commit(cluster, 'warned', { 'base/app.env': 'export HOST=a\nexport URL=${HOST}/x\n', 'prod/app.env': 'export HOST=b\n' });
  const page = await visit(t, '#/environments/warned/');
  for (const notes of [page.locator('.matrix .note'), page.locator('.notice p')]) {
    await see(notes, /^(Warning: )?key "[^"]*"[^"]* has no export[^"]*$/);
    await see(notes, /^(Warning: )?key "[^"]*"[^"]* a later line overrides[^"]*$/);
    await go(page, '#/effective/warned/prod/');
  }
});

test('an environment that inherits a file or adds one gets no warning, but a layer without keys fails', async (t) => {
  await commit(cluster, 'inherits', { 'base/app.yaml': 'pool: 8\n', 'prod/app.yaml': 'pool: 32\n', 'staging/debug.yaml': 'trace: true\n' });
  const page = await visit(t, '#/environments/inherits/', { failedRequests: /404/ });
  await row(page, 'pool');
  await row(page, 'trace');
  assert.doesNotMatch(await page.getByRole('main').textContent(), /Warning/);
  for (const [layer, file, line] of [['base', 'app.yaml', 'pool: 8'], ['staging', 'debug.yaml', 'trace: true']]) {
    await go(page, `#/effective/inherits/staging/?key=${file}`);
    assert.equal(await sourceOf(page, line), `${layer}/${file}`);
    assert.doesNotMatch(await page.getByRole('main').textContent(), /Warning/);
  }
  await go(page, '#/effective/inherits/?env=base/,staging/,prdo/&key=app.yaml');
  await see(page, 'overlay "prdo/" matches no key');
  assert.equal(await page.locator('.effective').count(), 0);
});

test('long layers are read by the page, and no key seems absent', async (t) => {
  await putMany(cluster, 'many', 250, (i) => `staging/k${String(i).padStart(3, '0')}`);
  await commit(cluster, 'many', { 'prod/k000': 'x', 'prod/k249': 'x' });
  const page = await visit(t, '#/environments/many/');
  await see(page, 'The first 100 keys');
  assert.equal(await page.getByRole('rowheader', { name: 'k249' }).count(), 0);
  await click(page, 'Show more');
  await see(page, 'The first 200 keys');
  await page.getByLabel('Find a key, field or value').fill('k24');
  assert.deepEqual(await row(page, 'k249'), ['1 line', '1 line']);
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
