// Tier: ci
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, entry, put, send } from './harness/data.js';
import { activate, click, control, editor, go, newTab, publish, replaceText, save, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));
const YAML = 'application/yaml';
const marked = (page) => page.locator('.editor-gutter .danger');
const cursorLine = (page) => editor(page).evaluate((input) => input.value.slice(0, input.selectionStart).split('\n').length);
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
  const page = await visit(t, '#/edit/web/listen/', { failedRequests: /400/ });
  const key = page.getByLabel('Key', { exact: true });
  await key.fill('listen/../other');
  await see(page.locator('.verdict'), /invalid key/i);
  await key.fill('listen/http');
  await page.getByLabel('Media type').fill('application/json');
  await editor(page).fill('{\n  "host": "h",\n  "port": 80800\n}');
  await see(page, '/port is more than 65535');
  assert.equal(await marked(page).textContent(), '3');
  await see(page.getByRole('complementary'), '≤ 65535');
  await checkAccessible(page);
  await editor(page).fill('{"port": 8080}');
  await see(page, 'Ready to publish');
  await assert.rejects(entry(cluster, 'web/listen/http'), /key_not_found/);
  await save(page);
  assert.equal((await entry(cluster, 'web/listen/http')).text, '{"port": 8080}');
});

test('broken YAML is marked at its line, and the check result covers no text', async (t) => {
  const lines = Array.from({ length: 400 }, (_, i) => `key${i + 1}: <img src=x onerror=alert(1)>`);
  await put(cluster, 'long/app.yaml', `${lines.join('\n')}\n`, YAML);
  const page = await visit(t, '#/edit/long/app.yaml?line=300');
  await editor(page).waitFor();
  assert.equal(await cursorLine(page), 300);
  await page.keyboard.press('End');
  await page.keyboard.type(': broken');
  await marked(page).waitFor();
  assert.equal(await marked(page).textContent(), '300');
  assert.equal(await page.getByText('Ready to publish').count(), 0);
  const [toolbar, line, verdict] = await Promise.all([control(page, 'Review'), marked(page), page.locator('.verdict')].map((part) => part.boundingBox()));
  assert.ok(toolbar.y > 0 && toolbar.y < line.y && line.y + line.height <= verdict.y && verdict.y + verdict.height <= 800, 'all three are in view');
  assert.equal(await page.locator('main img').count(), 0);
  await checkAccessible(page, { all: true });

  for (const key of ['Control+Home', 'Escape']) await page.keyboard.press(key);
  await activate(page, control(page, 'Line 300'));
  assert.equal(await cursorLine(page), 300);
  await page.keyboard.press('Control+z');
  await page.keyboard.press('Control+z');
  await marked(page).waitFor({ state: 'detached' });
  assert.equal(await editor(page).inputValue(), `${lines.join('\n')}\n`);
});

test('a new key beside a folder of its name warns', async (t) => {
  await put(cluster, 'shape/db/password', 'x');
  const page = await visit(t, '#/edit/shape/');
  await page.getByLabel('Key', { exact: true }).fill('db');
  await editor(page).fill('postgres');
  await see(page, 'Breaks a render');
  await see(page.locator('.verdict'), 'db/password');
  assert.equal(await page.getByText('Ready to publish').count(), 0);
});

test("a ConfigSet's key warns, and so does a new key beside it", async (t) => {
  await commit(cluster, 'owned', { 'web/mode': 'fast' }, { configSet: 'web' });
  const page = await visit(t, '#/edit/owned/web/mode');
  await see(page, 'ConfigSet owned/web manages this key');
  await go(page, '#/edit/owned/web/other');
  await see(page.locator('h1'), 'other');
  await editor(page).fill('x');
  await see(page, 'the ConfigSet will revert it');
  await see(page, 'ConfigSet owned/web manages this key');
  await checkAccessible(page);
});

test('the keyboard indents, finds, replaces, undoes and leaves', async (t) => {
  await put(cluster, 'keys/app.yaml', 'db:\r\n    pool: 8\r\n', YAML);
  const page = await visit(t, '#/edit/keys/app.yaml?field=/db/pool');
  const { keyboard } = page;
  const text = () => editor(page).inputValue();
  const focused = () => editor(page).evaluate((input) => input === document.activeElement);
  await editor(page).waitFor();
  await keyboard.press('Tab');
  assert.equal(await focused(), false, 'Tab passes through until the user types');
  await activate(page, editor(page), 'End');
  await keyboard.type('\nPOOL:\nmax: 2\n');
  await keyboard.press('Shift+Tab');
  await keyboard.press('Shift+Tab');
  await keyboard.press('Tab');
  await keyboard.type('z: 1');
  const typed = 'db:\n    pool: 8\n    POOL:\n        max: 2\n    z: 1\n';
  assert.equal(await text(), typed);
  await keyboard.press('Escape');
  await keyboard.press('Tab');
  assert.deepEqual([await focused(), await text()], [false, typed]);

  await activate(page, editor(page), 'Control+f');
  await keyboard.type('pool');
  await see(page, '1 of 2');
  await keyboard.press('Enter');
  await see(page, '2 of 2');
  await checkAccessible(page);
  await activate(page, page.getByLabel('Replace with'), 'Home');
  await keyboard.type('n$&\n');
  assert.equal(await text(), typed.replace('POOL', () => 'n$&'));
  await activate(page, control(page, 'Replace all'));
  assert.equal(await text(), typed.replace(/pool/gi, () => 'n$&'));
  await keyboard.press('Escape');
  for (const key of ['Control+z', 'Control+z', 'Control+Shift+z']) await keyboard.press(key);
  await keyboard.press('Control+Enter');
  await page.getByLabel('Message').waitFor();
  await keyboard.type('typed\n');
  await editor(page).waitFor({ state: 'detached' });
  assert.equal((await entry(cluster, 'keys/app.yaml')).text, typed.replace('POOL', () => 'n$&').replaceAll('\n', '\r\n'));
});

test('the largest value is edited with only its visible lines drawn', async (t) => {
  const text = Array.from({ length: 32_768 }, (_, i) => `${String(i + 1).padEnd(62, '.')}\r\n`).join('');
  assert.equal(text.length, 2 ** 21);
  await put(cluster, 'largest/key', text);
  const page = await visit(t, '#/edit/largest/key?line=30000');
  await see(page.locator('.editor-copy'), '30000...');
  assert.ok(await page.locator('.editor-copy > div').count() < 100);
  await page.keyboard.press('Delete');
  await page.keyboard.type('x');
  await save(page);
  assert.ok((await entry(cluster, 'largest/key')).text === text.replace('\n30000.', '\nx0000.'));
});

test('a sensitive value is edited only on request', async (t) => {
  await send(cluster, 'PUT', '/v1/access/vault', { rules: [{ who: ['anonymous'], may: ['read', 'write'], keys: [''] }], sensitive: ['secrets/'] });
  await put(cluster, 'vault/secrets/password', 'hunter2');
  const page = await visit(t, `#token=${cluster.adminToken}`);
  await go(page, '#/edit/vault/secrets/password');
  await see(page, 'This value is sensitive');
  assert.ok(!(await page.content()).includes('hunter2'));
  assert.equal(await editor(page).count(), 0);
  await click(page, 'Reveal and edit');
  await replaceText(page, '2', '3');
  await see(page, 'Ready to publish');
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify([sessionStorage, localStorage, history.state])), /hunter/);
});

test('at 375 px a long line of YAML wraps deeper than its indentation', async (t) => {
  await put(cluster, 'narrow/app.yaml', `a:\n    b: ${'word '.repeat(30)}\n`, YAML);
  const page = await visit(t, '#/keys/narrow/app.yaml', { viewport: { width: 375, height: 800 } });
  const [name, rest] = await page.locator('.line').nth(1).evaluate((line) => {
    const range = document.createRange();
    range.selectNodeContents(line);
    return [line.querySelector('.syntax-name').getBoundingClientRect(), [...range.getClientRects()].findLast(({ width }) => width > 0)].map((box) => box.toJSON());
  });
  assert.ok(rest.top > name.top && rest.left > name.left);
});

test('two tabs in conflict lose nothing', async (t) => {
  await put(cluster, 'race/app', 'a=1\r\nb=2\r\nc=3\r\n');
  const stored = async () => (await entry(cluster, 'race/app')).text;
  const first = await visit(t, '#/edit/race/app', { failedRequests: /412/ });
  const second = await newTab(first);
  await replaceText(first, '1', 'first');
  await replaceText(second, '3', 'second');
  await save(first);
  await see(second, 'Someone else wrote this key first');
  await click(second, 'Review');
  assert.equal(await second.getByRole('dialog').count(), 0);
  assert.deepEqual(await second.locator('ins').allTextContents(), ['a=first', 'c=second']);
  assert.equal(await stored(), 'a=first\r\nb=2\r\nc=3\r\n');
  await checkAccessible(second);
  await click(second, 'Merge both');
  await save(second);
  assert.equal(await stored(), 'a=first\r\nb=2\r\nc=second\r\n');

  await click(second, 'Edit');
  await editor(second).fill('mine');
  await cluster.request('DELETE', '/v1/kv/race/app');
  await see(second, 'Someone else deleted');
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
  await page.route('**/v1/txn', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await click(page, 'Review');
  await click(page, 'Publish');
  await see(page, 'may have been applied');
  await publish(page);
  await editor(page).waitFor({ state: 'detached' });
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
  for (const side of [revision, revision + 1]) await see(page.locator('.diff-labels'), `Revision ${side}`);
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
