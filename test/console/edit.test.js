import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { entry, put, send } from './harness/data.js';
import { click, control, editor, go, newTab, replaceText, save, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));
const visit = (t, hash, options) => open(t, browser, `${cluster.url}/console/${hash}`, options);

test('bytes and media type survive an edit', async (t) => {
  const page = await visit(t, '#/keys/bytes/');
  for (const [key, text, type] of [
    ['crlf', 'a=old\r\nb=2\r\n', 'Text/Plain;  Charset="utf-8"'],
    ['mixed', '\uFEFF\na\r\nold\nb\rc\t \r\n\n😀\u00a0e\u0301', 'application/octet-stream'],
    ['numbers', '{"z":12345678901234567890123, "a":1.10e+400,"s":"old\\u0041"}\n', 'application/vnd.app+json'],
    ['long', `old\n${'line\r\n'.repeat(1100)}`, 'text/plain'],
  ]) {
    await put(cluster, `bytes/${key}`, text, type);
    await go(page, `#/edit/bytes/${key}`);
    await editor(page).evaluate((input) => input.setSelectionRange(input.value.indexOf('old'), input.value.indexOf('old') + 3));
    await page.keyboard.type('new');
    await save(page);
    const stored = await entry(cluster, `bytes/${key}`);
    assert.deepEqual([stored.text, stored.type], [text.replace('old', 'new'), type]);
  }
});

test('a value that is not UTF-8 downloads, and has no editor', async (t) => {
  const bytes = Buffer.from('café', 'latin1');
  await put(cluster, 'bytes/latin', bytes);
  const page = await visit(t, '#/edit/bytes/latin');
  const [download] = await Promise.all([page.waitForEvent('download'), click(page, 'Download')]);
  assert.deepEqual(readFileSync(await download.path()), bytes);
  assert.equal(await editor(page).count(), 0);
});

test('the editor checks key and schema while typing, and writes nothing', async (t) => {
  await send(cluster, 'PUT', '/v1/schemas/web/listen/', { properties: { port: { maximum: 65535 } } });
  const page = await visit(t, '#/edit/web/listen/', { failedRequests: /422/ });
  const key = page.getByLabel('Key', { exact: true });
  await key.fill('listen/../other');
  await see(page, 'Invalid key');
  await key.fill('listen/http');
  await page.getByLabel('Media type').fill('application/json');
  await editor(page).fill('{"port": 80800}');
  await see(page, '/port is more than 65535');
  await checkAccessible(page);
  await editor(page).fill('{"port": 8080}');
  await see(page, 'Ready to save');
  await assert.rejects(entry(cluster, 'web/listen/http'), /key_not_found/);
  await save(page);
  assert.equal((await entry(cluster, 'web/listen/http')).text, '{"port": 8080}');
});

test('two tabs in conflict lose nothing', async (t) => {
  await put(cluster, 'race/app', 'a=1\r\nb=2\r\nc=3\r\n');
  const stored = async () => (await entry(cluster, 'race/app')).text;
  const first = await visit(t, '#/edit/race/app', { failedRequests: /412/ });
  const second = await newTab(first);
  await replaceText(first, '1', 'first');
  await replaceText(second, '3', 'second');
  await save(first);
  await click(second, 'Save');
  await see(second, 'Not saved');
  assert.deepEqual(await second.locator('ins').allTextContents(), ['a=first', 'c=second']);
  assert.equal(await stored(), 'a=first\r\nb=2\r\nc=3\r\n');
  await checkAccessible(second);
  await click(second, 'Merge both');
  await save(second);
  assert.equal(await stored(), 'a=first\r\nb=2\r\nc=second\r\n');

  await click(second, 'Edit');
  await editor(second).fill('mine');
  await cluster.request('DELETE', '/v1/kv/race/app');
  await click(second, 'Save');
  await see(second, 'someone else deleted');
  assert.equal(await control(second, 'Merge both').count(), 0);
  await click(second, 'Keep my version');
  await save(second);
  assert.equal(await stored(), 'mine');
});

test('an edit survives navigation, a reload and a lost reply', async (t) => {
  await put(cluster, 'draft/note', 'stored');
  const page = await visit(t, '#/edit/draft/note', { failedRequests: /412|ERR_FAILED/ });
  await editor(page).fill('unsaved');
  await click(page, 'Cluster');
  page.on('dialog', (dialog) => dialog.accept());
  await page.reload();
  await click(page, '1 unsaved');
  await page.locator('dialog a').click();
  await page.route('**/v1/kv/draft/note', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await click(page, 'Save');
  await see(page, 'may have been applied');
  await save(page);
  const { text, version } = await entry(cluster, 'draft/note');
  assert.deepEqual([text, version], ['unsaved', 2]);
  assert.equal(await control(page, '1 unsaved').count(), 0);
});

test('the large revisions of a recovered store stay exact', async (t) => {
  await put(cluster, 'large/key', 'before');
  await cluster.recover();
  const revision = await put(cluster, 'large/key', 'after');
  assert.ok(revision > 1e15);
  const page = await visit(t, '#/edit/large/key');
  await editor(page).fill('edited');
  await save(page);
  await see(page, `revision ${revision} → ${revision + 1}`);
  await go(page, '#/history/large/');
  await page.locator('summary').getByText(`revision ${revision}`).click();
  await see(page.locator('del'), 'before');
  await checkAccessible(page);
});

test('the latest change spans two pages of history', async (t) => {
  for (const byte of [0xfe, 0xff]) await put(cluster, 'bytes/big', Buffer.alloc(1.5 * 2 ** 20, byte));
  await see(await visit(t, '#/keys/bytes/big'), '1.5 MiB → 1.5 MiB');
});

test('the oldest version stays readable after pruning', async (t) => {
  await put(cluster, 'pruned/key', 'gone');
  const revision = await put(cluster, 'pruned/key', 'a\n\nb');
  await send(cluster, 'PUT', '/v1/settings', { historyRevisions: 2, historyAgeMillis: 1 });
  await until('pruning', async () => {
    await put(cluster, 'pruned/other', '');
    return (await (await cluster.request('GET', '/v1/usage')).json()).oldestRevision > revision;
  });
  const page = await visit(t, '#/history/pruned/key');
  await page.getByText('Version 2').click();
  await page.locator('.code').selectText();
  assert.equal(await page.evaluate(() => String(getSelection()).trimEnd()), 'a\n\nb');
});
