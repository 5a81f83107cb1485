// The editor, the key list, reverts and the schema editor share one store of edits, and lose none.
// Tier: ci
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, entry, put } from './harness/data.js';
import { click, control, editor, go, openTray, publish, replaceText, save, see, tray } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const visit = (t, hash) => open(t, browser, `${cluster.url}/console/${hash}`, { failedRequests: /409|412|422/ });
const text = async (path) => (await entry(cluster, path)).text;
const pending = (page) => page.getByRole('button', { name: /^Review \d+ change/ });
const holds = (page, want) => until(`the editor has ${want}`, async () => await editor(page).inputValue() === want);

test('two reverts of one file both count, and an edit starts from the stored file if its revert is unticked', async (t) => {
  const file = (a, b) => ({ 'app.yaml': `a: ${a}\nb: ${b}\n` });
  await commit(cluster, 'reverts', file(1, 1));
  const revisions = [await commit(cluster, 'reverts', file(2, 1)), await commit(cluster, 'reverts', file(2, 2))];
  const page = await visit(t, '#/?namespace=reverts');
  await click(page, `Revert revision ${revisions[0]}`);
  await click(tray(page), 'Close');
  await click(page, `Revert revision ${revisions[1]}`);
  await see(tray(page), `of revisions ${revisions.join(', ')}`);
  await publish(page);
  assert.equal(await text('reverts/app.yaml'), 'a: 1\nb: 1\n');

  const overlapped = await commit(cluster, 'reverts', file(3, 1));
  await commit(cluster, 'reverts', file(4, 4));
  await click(page, `Revert revision ${overlapped}`);
  await see(tray(page), 'This key changed again later');
  await click(tray(page), 'Edit app.yaml');
  await holds(page, 'a: 4\nb: 4\n');
  await replaceText(page, 'b: 4', 'b: 5');
  await click(page, 'Review');
  await click(page, 'Replace');
  await see(tray(page), 'Checks passed');
  assert.equal(await tray(page).getByLabel('Message').inputValue(), '');
  await publish(page);
  assert.equal(await text('reverts/app.yaml'), 'a: 4\nb: 5\n');
});

test('a revert joins a pending edit of other lines, and asks before it replaces one of the same line', async (t) => {
  await commit(cluster, 'joined', { 'app.yaml': 'a: 1\nb: 1\n' });
  const revision = await commit(cluster, 'joined', { 'app.yaml': 'a: 2\nb: 1\n' });
  const page = await visit(t, '#/edit/joined/app.yaml');
  async function editAndRevert(typed) {
    await go(page, '#/edit/joined/app.yaml');
    await editor(page).fill(typed);
    await click(page, 'Add to changes');
    await editor(page).waitFor({ state: 'detached' });
    await go(page, '#/?namespace=joined');
    await click(page, `Revert revision ${revision}`);
  }
  await editAndRevert('a: typed\nb: 1\n');
  await see(page.getByRole('dialog', { name: 'Replace your pending change?' }), 'typed');
  await click(page, 'Cancel');
  await editAndRevert('a: 2\nb: typed\n');
  await see(tray(page), 'Checks passed');
  await commit(cluster, 'joined', { 'app.yaml': 'a: 2\nb: 1\nc: 1\n' });
  // The open tray notices the conflict by itself.
  await see(tray(page), 'repeat each of your changes of this key');
  await click(tray(page), 'Keep my version');
  await publish(page);
  assert.equal(await text('joined/app.yaml'), 'a: 1\nb: typed\n');
});

test('the editor follows a merge in the tray, and discarding after a conflict empties the tray', async (t) => {
  await put(cluster, 'merge/app', 'a=1\n\nb=1\n');
  const page = await visit(t, '#/edit/merge/app');
  await replaceText(page, 'b=1', 'b=mine');
  await click(page, 'Review');
  await see(tray(page), 'Checks passed');
  await put(cluster, 'merge/app', 'a=theirs\n\nb=1\n');
  await control(tray(page), 'Publish').dispatchEvent('click'); // The tray may have noticed already, and disabled it.
  await click(tray(page), 'Merge both');
  await holds(page, 'a=theirs\n\nb=mine\n');
  await publish(page);
  await editor(page).waitFor({ state: 'detached' });
  assert.equal(await text('merge/app'), 'a=theirs\n\nb=mine\n');

  await click(page, 'Edit');
  await replaceText(page, 'mine', 'second');
  await page.keyboard.press('Control+s');
  await pending(page).waitFor();
  await see(page, 'Ready to publish');
  await put(cluster, 'merge/app', 'other');
  await see(page, 'The stored key differs');
  await click(page, 'Discard my edit');
  await click(page, 'Discard');
  await pending(page).waitFor({ state: 'hidden' });
  assert.equal(await control(page, '1 unsaved').count(), 0);
});

test('a pending key can be renamed, and neither a second one nor a deletion replaces it unasked', async (t) => {
  await put(cluster, 'names/old', 'stored');
  const page = await visit(t, '#/edit/names/');
  const add = async (key, value) => {
    await page.getByLabel('Key', { exact: true }).fill(key);
    await editor(page).fill(value);
    await click(page, 'Add to changes');
  };
  await add('ulr', 'first');
  await editor(page).waitFor({ state: 'detached' });
  await go(page, '#/edit/names/ulr');
  await add('url', 'first');
  await editor(page).waitFor({ state: 'detached' });
  await go(page, '#/edit/names/');
  await add('url', 'second');
  await see(page.getByRole('dialog', { name: 'Replace your pending change?' }), 'first');
  await click(page, 'Cancel');
  await see(page, 'Review 1 change');

  await go(page, '#/edit/names/old');
  await holds(page, 'stored');
  await editor(page).fill('typed');
  await click(page, 'Add to changes');
  await click(page, 'Delete');
  await see(page.getByRole('dialog', { name: 'Replace your pending change?' }), 'typed');
  await click(page, 'Cancel');
  await openTray(page);
  await publish(page);
  const { entries } = await (await cluster.request('GET', '/v1/keys/names?values=1')).json();
  assert.deepEqual(entries.map((one) => [one.key, one.text]), [['old', 'typed'], ['url', 'first']]);
});

test("typing in the key list survives another user's write, and pasted lines stay lines", async (t) => {
  await commit(cluster, 'list', { pool: '1', motd: 'hello' });
  const page = await visit(t, '#/keys/list/');
  await page.getByRole('button', { name: 'Edit pool:' }).click();
  await page.keyboard.type('12');
  await commit(cluster, 'list', { pool: 'theirs', sign: 'x' });
  await see(page.getByRole('navigation', { name: /Key tree/ }), 'sign');
  await page.keyboard.type('34\n');
  await openTray(page);
  for (const shown of ['1234', 'Someone else wrote this key first']) await see(tray(page), shown);
  await click(page, 'Keep their version');

  await page.getByRole('button', { name: 'Edit motd:' }).click();
  await page.getByLabel('Value of motd').evaluate((input) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData('text', 'one\ntwo');
    input.dispatchEvent(new ClipboardEvent('paste', { clipboardData, cancelable: true }));
  });
  await holds(page, 'one\ntwo');
});

test("a schema's text survives a finding's link, ISO 8859-1 stays, and a refused rollback names its key", async (t) => {
  const revision = await commit(cluster, 'typed', { 'json/limit.json': '99' });
  const page = await visit(t, '#/schemas/typed/json/?new=1');
  const schema = page.getByRole('textbox', { name: 'Schema' });
  await schema.fill('{"maximum": 10}');
  await click(page.locator('.verdict'), 'json/limit.json');
  await editor(page).fill('9');
  await save(page);
  await click(page, '1 unsaved');
  await page.locator('dialog a').click();
  assert.equal(await schema.inputValue(), '{"maximum": 10}');
  await click(page, 'Attach');
  await see(page, 'Schema saved');
  await go(page, `#/history/typed/json/?revision=${revision}`);
  await click(page, 'Roll back to here');
  await see(page.getByRole('dialog'), 'json/limit.json');

  await put(cluster, 'typed/name', 'Muller', 'text/plain; charset=ISO-8859-1');
  await go(page, '#/edit/typed/name');
  await holds(page, 'Muller');
  await editor(page).fill('Müller');
  await save(page);
  assert.equal((await entry(cluster, 'typed/name')).base64, Buffer.from('Müller', 'latin1').toString('base64'));
});
