// The tray loses nothing and forces nothing, unless the user has chosen that.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, entry, put, send } from './harness/data.js';
import { click, control, editor, go, openTray, publish, replaceText, save, see, tray } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

async function visit(t, hash) {
  const page = await open(t, browser, `${cluster.url}/console/${hash}`, { failedRequests: /40[49]|41[23]/ });
  page.on('dialog', (dialog) => dialog.accept()); // A reload asks first while the tray has changes.
  return page;
}

async function values(namespace) {
  const { entries } = await (await cluster.request('GET', `/v1/keys/${namespace}?values=1`)).json();
  return Object.fromEntries(entries.map(({ key, text }) => [key, text]));
}

async function edit(page, namespace, key, text) {
  await go(page, `#/keys/${namespace}/`);
  await page.getByRole('button', { name: `Edit ${key}:` }).click();
  await page.keyboard.type(`${text}\n`);
}

test('each name that is saved under New key is a key of its own', async (t) => {
  const page = await visit(t, '#/edit/names/');
  for (const [i, [key, text]] of [['db/user', 'app'], ['db/host', 'db'], ['db/name', 'db']].entries()) {
    await page.getByLabel('Key', { exact: true }).fill(key);
    await editor(page).fill(text);
    await page.keyboard.press('Control+s');
    await see(page, `Review ${i + 1} change`);
  }
  await openTray(page);
  await publish(page);
  assert.deepEqual(await values('names'), { 'db/user': 'app', 'db/host': 'db', 'db/name': 'db' });
});

test('a second click on Publish overrides no error', async (t) => {
  await commit(cluster, 'twice', { 'app.yaml': 'a: 1\n' });
  const page = await visit(t, '#/edit/twice/app.yaml');
  await editor(page).fill('a: [');
  let resolve;
  const isClicked = new Promise((done) => { resolve = done; });
  await page.route(/v1\/check/, (route) => isClicked.then(() => route.continue()));
  await click(page, 'Review');
  await see(tray(page), 'Checking…');
  const { x, y, width, height } = await control(page, 'Publish').boundingBox();
  const clickThere = () => page.mouse.click(x + width / 2, y + height / 2);
  await clickThere();
  resolve();
  await control(page, 'Publish anyway').waitFor();
  await clickThere();
  assert.equal(await page.evaluate(([left, top]) => document.elementFromPoint(left, top).textContent, [x + width / 2, y + height / 2]), 'Publish');
  await checkAccessible(page);
  assert.deepEqual(await values('twice'), { 'app.yaml': 'a: 1\n' });
  await until('the override publishes', async () => (await values('twice'))['app.yaml'] === 'a: [' || control(page, 'Publish anyway').click({ timeout: 1000 }));
});

test('a revert of nothing unticks nothing, and a real one says so and ticks it again', async (t) => {
  await commit(cluster, 'aside', { x: '1', y: '1', z: '1' });
  const revision = await commit(cluster, 'aside', { x: '2' });
  const back = await commit(cluster, 'aside', { x: '1' });
  const page = await visit(t, '#/keys/aside/');
  await edit(page, 'aside', 'y', '2');
  await go(page, '#/?namespace=aside');
  await click(page, `Revert revision ${revision}`);
  await see(page, 'Nothing to take back');
  await edit(page, 'aside', 'z', '2');
  await openTray(page);
  await publish(page);
  assert.deepEqual(await values('aside'), { x: '1', y: '2', z: '2' });

  await edit(page, 'aside', 'y', '3');
  await go(page, '#/?namespace=aside');
  await click(page, `Revert revision ${back}`);
  await see(tray(page), 'Unticked, so that the way back is published alone');
  await publish(page);
  assert.deepEqual(await values('aside'), { x: '2', y: '2', z: '2' });
  await openTray(page);
  await publish(page);
  assert.deepEqual(await values('aside'), { x: '2', y: '3', z: '2' });
});

test("Revert in one key's History warns of the revision's other keys before it stages them", async (t) => {
  const revision = await commit(cluster, 'many', Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`key${i}`, 'x'])));
  const page = await visit(t, `#/history/many/key7?revision=${revision}`);
  await click(page, `Revert revision ${revision}`);
  await see(page, 'This also reverts 499 other keys');
  assert.equal(await control(page, /^Review/).count(), 0);
  await click(page, 'Revert 500 keys');
  await see(tray(page), '500 keys in one revision');

  let batches = 0;
  await go(page, '#/cluster');
  page.on('request', (request) => { batches += Number(request.url().endsWith('/v1/batch')); });
  await page.reload();
  await page.locator('main h1').waitFor();
  assert.ok(batches < 10, `the page waited for ${batches} requests to restore the tray, want fewer than 10`);
  await openTray(page);
  await see(tray(page), '500 keys in one revision');
});

test("a reload drops only the uploads that don't fit the browser's storage", async (t) => {
  await commit(cluster, 'full', { small: '1', drafted: '1' });
  const page = await visit(t, '#/edit/full/drafted');
  await editor(page).fill('typed');
  await edit(page, 'full', 'small', '2');
  await page.locator('[type=file]').setInputFiles(['a', 'b', 'c'].map((name) => ({ name, mimeType: 'text/plain', buffer: Buffer.alloc(1_800_000, 0xff) })));
  await until('the uploads are read', () => page.evaluate(() => sessionStorage.getItem('conclave.tray').split('"read":true').length === 5));
  await page.reload();
  await see(page, '1 unsaved');
  await click(page, 'Review 4 changes');
  await see(tray(page), 'The reload dropped this value');
  await publish(page);
  assert.deepEqual(await values('full'), { small: '2', drafted: '1' });
});

test('typed text goes on after its staged change is merged and published', async (t) => {
  const lines = (changed) => [1, 2, 3, 4, 5, 6, 7].map((n) => `line${n}=${changed.includes(n) ? 'new' : 'old'}\n`).join('');
  await put(cluster, 'both/file', lines([]));
  const page = await visit(t, '#/edit/both/file');
  await replaceText(page, 'line5=old', 'line5=new');
  await page.keyboard.press('Control+s');
  await see(page, 'Review 1 change');
  await replaceText(page, 'line7=old', 'line7=new');
  await put(cluster, 'both/file', lines([1]));
  await openTray(page);
  await click(tray(page), 'Merge both');
  await see(tray(page), 'Checks passed');
  await publish(page);
  assert.equal((await entry(cluster, 'both/file')).text, lines([1, 5]));
  await see(page, 'Ready to publish');
  assert.equal(await page.getByText('Someone else').count(), 0);
  await save(page);
  assert.equal((await entry(cluster, 'both/file')).text, lines([1, 5, 7]));
});

test('the draft of a removed schema opens, and can be discarded', async (t) => {
  await send(cluster, 'PUT', '/v1/schemas/gone/app/', { type: 'object' });
  const page = await visit(t, '#/schemas/gone/app/?edit=1');
  const schema = page.getByRole('textbox', { name: 'Schema', exact: true });
  await schema.fill('{"type": "array"}');
  await go(page, '#/');
  await cluster.request('DELETE', '/v1/schemas/gone/app/');
  await click(page, '1 unsaved');
  await page.locator('dialog a').click();
  await see(page, 'No stored key violates');
  assert.equal(await schema.inputValue(), '{"type": "array"}');
  await click(page, 'Cancel');
  await click(page, 'Discard');
  await control(page, '1 unsaved').waitFor({ state: 'hidden' });
});
