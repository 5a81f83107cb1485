// Walks every page and dialog with a marker value open, and changes the session's access under each. The pages come
// from the router, and the dialogs from pressing each of their buttons.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, createToken, send } from './harness/data.js';
import { click, editor, everythingIn, go, openTray, setHidden } from './harness/page.js';
import { signInAs, startProvider } from './harness/provider.js';

/** One word, so that neither colours nor a diff split it. */
const MARKER = 'hunter2marker';

const browser = await launch();
const provider = await startProvider();
const cluster = await startCluster(1, provider.flags);
provider.allow(cluster);
after(() => Promise.all([browser.close(), cluster.stop(), provider.stop()]));

const write = (n) => commit(cluster, 'pay', Object.fromEntries(['base', 'staging', 'prod'].flatMap((layer) => [
  [`app/${layer}/db.yaml`, `password: ${MARKER}-${layer}${n}\n`], [`app/${layer}/pin`, `${MARKER}-${layer}${n}`],
])));
const rollOut = () => send(cluster, 'POST', '/v1/rollouts/pay/prod', { action: 'start', now: true });
const first = await write(1);
await send(cluster, 'PUT', '/v1/releases/pay/v1', { prefix: 'app/' });
await send(cluster, 'PUT', '/v1/channels/pay/prod', { prefix: 'app/', layers: ['app/base/', 'app/prod/'] });
await rollOut();
const second = await write(2);
await rollOut();
await write(3);
const token = await createToken(cluster, 'walker');
const { tokens } = await (await cluster.request('GET', '/v1/access')).json();

/** The addresses of the pages that need more than the folder to show a value. */
const ADDRESSES = {
  keys: ['app/', 'app/prod/db.yaml', '?search=password'],
  edit: ['app/prod/db.yaml', 'app/prod/db.yaml?from=app/staging/db.yaml&field=/password'],
  history: [`app/?revision=${second}`, `app/prod/pin?revision=${second}`],
  compare: [`app/?from=${first}`],
  release: ['app/?name=v1', 'app/?name=v1&compare=1'],
  rollouts: ['app/?channel=prod'],
};
const STORE_ADDRESSES = { search: ['?search=password'] };
/** Every other page must show the marker, so a new page fails until it is listed here or above. */
const WITHOUT_VALUES = ['releases', 'readers', 'schemas', 'access', 'cluster'];

/** Opens a tab whose `settle` waits until all its requests have ended. */
async function openTab(t, hash) {
  const page = await open(t, browser, `${cluster.url}/console/${hash}`, { failedRequests: /40[0-9]/ });
  const running = new Set();
  page.on('request', (request) => request.url().includes('/watch/') || running.add(request));
  for (const event of ['requestfinished', 'requestfailed']) page.on(event, (request) => running.delete(request));
  page.on('filechooser', () => {});
  const isIdle = async () => await page.evaluate(() => new Promise((resolve) => {
    requestAnimationFrame(() => resolve(!document.querySelector('.loading')));
  })) && running.size === 0;
  page.settle = () => until(`${page.url()} loads`, async () => await isIdle() && await isIdle() && isIdle());
  return page;
}

const heartbeat = (page) => page.evaluate(async () => (await import('./lib/session.js')).heartbeat());
const hasMarker = async (page) => (await everythingIn(page)).includes(MARKER);

/** Shows a page without any edits. */
async function enter(page, address) {
  await go(page, '#/nowhere');
  await page.evaluate(async () => (await import('./lib/tray.js')).edits.clear());
  await go(page, address);
  await page.settle();
}

async function typeInEditor(page) {
  await editor(page).press('Control+End');
  await page.keyboard.type('typed: 1');
}

/** The ways into the dialogs that need an edit first. */
const EDITING = [
  ['typed text', typeInEditor],
  ['the unsaved edits', (page) => typeInEditor(page).then(() => click(page, '1 unsaved'))],
  ['the tray', (page) => typeInEditor(page).then(() => click(page, 'Review'))],
  ['the question before a replacement', async (page) => {
    await typeInEditor(page);
    await click(page, 'Add to changes');
    await click(page, 'Delete');
  }],
].map(([name, act]) => ({ name, address: '#/edit/pay/app/prod/db.yaml', act }));

/** Presses a page's button with a label, and opens the tray if the button has staged a change. */
async function press(page, label) {
  await page.locator('main button').evaluateAll((all, wanted) => all.find((one) => (one.ariaLabel ?? one.textContent) === wanted).click(), label);
  await page.settle();
  const isStaged = await page.getByRole('button', { name: /^Review \d+ change/ }).isVisible();
  if (isStaged && await page.locator('dialog[open]').count() === 0) await openTray(page);
}

/** Returns a scene for each page, and for each of its buttons that opens a dialog with the marker. */
async function findScenes(page) {
  const [pages, storePages] = await page.evaluate(() => import('./views/pages.js').then((m) => [m.PAGES, m.STORE_PAGES].map(Object.keys)));
  const scenes = [
    ...pages.flatMap((name) => (ADDRESSES[name] ?? ['app/']).map((rest) => [name, `#/${name}/pay/${rest}`])),
    ...storePages.flatMap((name) => (STORE_ADDRESSES[name] ?? ['']).map((rest) => [name, `#/${name}${rest}`])),
  ].map(([name, address]) => ({ name: address, address, hasValues: !WITHOUT_VALUES.includes(name) }));
  const dialogs = [];
  for (const { address, hasValues } of scenes) {
    await enter(page, address);
    assert.equal(await hasMarker(page), hasValues, `whether ${address} shows a value`);
    const labels = await page.locator('main button:visible').evaluateAll((all) => all.map((one) => one.ariaLabel ?? one.textContent));
    // One button stands for those that differ only in a key's layer or a revision.
    for (const label of new Map(labels.toReversed().map((one) => [one.replace(/\d+|base|staging|prod/g, ''), one])).values()) {
      await enter(page, address);
      await press(page, label);
      await page.settle();
      const shown = await page.locator('dialog[open]').allTextContents();
      if (shown.join().includes(MARKER)) dialogs.push({ name: `${address}: ${label}`, address, act: (tab) => press(tab, label) });
    }
  }
  return [...scenes.filter(({ hasValues }) => hasValues), ...dialogs, ...EDITING];
}

/** Sets both access documents. By default, the store is closed, and the namespace has a rule for `who`. */
async function setAccess(who, { store, namespace } = {}) {
  const rules = [{ who: [who], may: ['read', 'write', 'rollback', 'schemas'], keys: [''] }];
  await send(cluster, 'PUT', '/v1/access', { mode: 'enforced', tokens, revocations: [], ...store });
  await send(cluster, 'PUT', '/v1/access/pay', { rules, sensitive: [], ...namespace });
}

const MARK = { name: 'the folder is marked sensitive', after: { namespace: { sensitive: ['app/'] } } };
const REMOVE = { name: 'the rule is removed', after: { namespace: { rules: [] } } };
const PERSON = 'person:alice@example.com';
let scenes;

/** Makes each change under each scene. `notice` runs a change, and lets the tab learn of it without the usual wait. */
async function walk(t, page, who, changes, notice = (change) => change().then(() => heartbeat(page))) {
  scenes ??= await findScenes(page);
  t.diagnostic(scenes.map(({ name }) => name).join('\n'));
  for (const { name, before, after: changed } of changes) {
    await t.test(name, async () => {
      for (const { name: scene, address, act } of scenes) {
        await go(page, '#/nowhere'); // Otherwise the last scene would load once more.
        await setAccess(who, before);
        await heartbeat(page);
        await enter(page, address);
        await act?.(page);
        await page.settle();
        await until(`${scene} shows the marker`, () => hasMarker(page));
        await notice(() => setAccess(who, changed));
        await until(`${scene} drops the marker`, async () => !await hasMarker(page));
        await page.settle();
        assert.ok(!await hasMarker(page), `${scene} has loaded the marker again`);
      }
    });
  }
}

test('a token leaves no value behind', async (t) => {
  await setAccess('token:walker');
  const page = await openTab(t, `#token=${token}`);
  await walk(t, page, 'token:walker', [MARK, REMOVE, { name: 'the token is removed', after: { store: { tokens: [] } } }]);
});

test('a visitor leaves no value behind', async (t) => {
  await setAccess('anonymous');
  const close = { name: 'the default mode is enforced', before: { ...REMOVE.after, store: { mode: 'open' } }, after: REMOVE.after };
  await walk(t, await openTab(t, ''), 'anonymous', [MARK, REMOVE, close]);
});

test('a person from a provider leaves no value behind in a tab that was hidden', async (t) => {
  await setAccess(PERSON);
  const page = await openTab(t, '');
  await signInAs(page, 'alice');
  const revoke = { name: 'the sign-in is revoked', after: { store: { revocations: [{ who: PERSON, issuedBefore: new Date() }] } } };
  await walk(t, page, PERSON, [MARK, REMOVE, revoke], async (change) => {
    await setHidden(page, true);
    await change();
    await setHidden(page, false);
  });
});
