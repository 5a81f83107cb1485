// A sensitive value is in no reply, on no page, and in no storage of the browser, until the user asks for it.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { commit, createToken, send } from './harness/data.js';
import { click, go, see } from './harness/page.js';

/** One word, so that neither colours nor a diff split it. */
const MARKER = 'hunter2marker';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const values = (n) => ({
  'app/base/url': `public${n}`, 'app/prod/url': `public${n}`,
  'app/base/secret': `${MARKER}${n}`, 'app/prod/secret': `${MARKER}${n}`,
  'app/base/secret.yaml': `password: ${MARKER}${n}\n${MARKER}: 1\n`, 'app/prod/secret.yaml': `password: ${MARKER}${n}\n`,
});
const rollOut = () => send(cluster, 'POST', '/v1/rollouts/pay/live', { action: 'start' });
const approver = await createToken(cluster, 'approver');
const rules = [{ who: ['token:approver'], may: ['read', 'write'], keys: [''] }];
await send(cluster, 'PUT', '/v1/access/pay', { mode: 'enforced', rules, sensitive: ['app/base/secret', 'app/prod/secret'] });
const first = await commit(cluster, 'pay', values(1));
await send(cluster, 'PUT', '/v1/schemas/pay/app/base/secret.yaml', { type: 'object' });
await send(cluster, 'PUT', '/v1/releases/pay/v1', {});
await send(cluster, 'PUT', '/v1/channels/pay/live', { prefix: 'app/' });
await rollOut();
await send(cluster, 'PUT', '/v1/channels/pay/live', { prefix: 'app/', approvers: ['token:approver'] });
const second = await commit(cluster, 'pay', values(2));
await rollOut();

/** Runs in the page before its scripts. It records each element that ever held the marker, and counts running requests. */
function spy(marker) {
  const leaks = window.leaks = new Set();
  window.scan = () => {
    for (const element of document.querySelectorAll('body *, title')) {
      const texts = [element.value, ...[...element.attributes, ...element.childNodes].map((node) => node.nodeValue)];
      if (texts.some((text) => String(text).includes(marker))) leaks.add(element.parentElement.outerHTML.slice(0, 300));
    }
    if (JSON.stringify([sessionStorage, localStorage, history.state, location.href]).includes(marker)) leaks.add('storage');
    return [...leaks];
  };
  new MutationObserver(window.scan).observe(document, { subtree: true, childList: true, attributes: true, characterData: true });
  const send = window.fetch;
  window.running = 0;
  window.fetched = [];
  window.fetch = async (url, options) => {
    if (String(url).includes('/watch/')) return send(url, options);
    window.running += 1;
    try {
      const reply = await send(url, options);
      if ((await reply.clone().text()).includes(marker)) window.fetched.push(String(url));
      return reply;
    } finally {
      window.running -= 1;
    }
  };
}

async function spyOn(t) {
  const page = await open(t, browser, `${cluster.url}/console/#token=${cluster.adminToken}`, { failedRequests: /40[49]/ });
  await see(page, 'admin');
  await page.addInitScript(spy, MARKER);
  return page;
}

/** Waits until all requests of the page have ended, with every section open. Returns the leaks. */
async function settle(page) {
  await until(`${page.url()} loads`, () => page.evaluate(async () => {
    for (let frame = 0; frame < 3; frame++) {
      const closed = document.querySelectorAll('main details:not([open])');
      for (const details of closed) details.open = true;
      if (closed.length || window.running || !document.querySelector('main h1') || document.querySelector('.loading')) return false;
      await new Promise(requestAnimationFrame);
    }
    return true;
  }));
  assert.equal(await page.getByText(/This page didn't load|The console failed|No such page/).count(), 0, page.url());
  return page.evaluate(() => window.scan());
}

/** A reload makes the tab forget which prefixes are sensitive. */
async function enter(page, address) {
  await go(page, address);
  await page.reload();
  assert.deepEqual(await settle(page), [], address);
  assert.deepEqual(await page.evaluate(() => window.fetched), [], address);
}

/** The addresses of each page. Those with `!` must offer the value, which shows that the page had it. */
const ADDRESSES = {
  keys: ['!pay/', '!pay/app/prod/secret.yaml', '!pay/?search=secret', 'pay/?search=hunter2'],
  edit: ['!pay/app/prod/secret.yaml', 'pay/app/prod/'],
  environments: ['!pay/app/'],
  effective: ['!pay/app/prod/', '!pay/app/prod/?key=secret.yaml&format=env'],
  history: ['!pay/', '!pay/app/prod/secret'],
  compare: [`!pay/?from=${first}`, `!pay/app/prod/secret?from=${first}`],
  releases: ['pay/'],
  release: ['!pay/?name=v1', '!pay/?name=v1&compare=1'],
  rollouts: ['pay/', '!pay/?channel=live'],
  readers: ['pay/'],
  schemas: ['pay/', 'pay/app/base/secret.yaml'],
  access: ['pay/app/prod/secret'],
};
const STORE_ADDRESSES = { '': [''], 'search': ['!?search=secret', '?search=hunter2'], 'cluster': [''], 'access': [''] };

test('no page holds a sensitive value until the user reveals it', async (t) => {
  const page = await spyOn(t);
  const names = await page.evaluate(() => import('./views/pages.js').then((m) => [m.PAGES, m.STORE_PAGES].map((pages) => Object.keys(pages).sort())));
  assert.deepEqual(names, [ADDRESSES, STORE_ADDRESSES].map((pages) => Object.keys(pages).sort()), 'add the new page to this test');
  const reveal = page.getByRole('button', { name: /^Reveal/ }).filter({ visible: true }).first();
  for (const [pages, separator] of [[ADDRESSES, '/'], [STORE_ADDRESSES, '']]) {
    for (const [name, rest] of Object.entries(pages).flatMap(([name, list]) => list.map((rest) => [name, rest]))) {
      await t.test(`#/${name}${separator}${rest}`, async () => {
        await enter(page, `#/${name}${separator}${rest.replace('!', '')}`);
        if (!rest.startsWith('!')) return;
        assert.equal(await reveal.count(), 1, 'nothing to reveal');
        await reveal.click();
        const shown = await until('the value shows', async () => page.evaluate(() => window.scan().length > 0 && window.scan()));
        assert.ok(!shown.includes('storage'));
      });
    }
  }
});

test('the previews of a rollback, a revert and a deletion hide it too', async (t) => {
  const page = await spyOn(t);
  for (const [address, action] of [
    [`#/history/pay/?revision=${first}`, page.getByRole('button', { name: /^Roll back to here/ }).last()],
    [`#/history/pay/?revision=${second}`, page.getByRole('button', { name: /^Revert/ }).first()],
    ['#/keys/pay/app/prod/secret', page.getByRole('button', { name: 'Delete', exact: true })],
  ]) {
    await enter(page, address);
    await action.click();
    await page.locator('dialog[open]').getByRole('button', { name: /^Reveal/ }).first().waitFor();
    assert.deepEqual(await settle(page), [], `${address}: ${action}`);
    await page.keyboard.press('Escape');
  }
});

test('an open namespace asks a visitor to sign in for its listing, and serves its other folders', async (t) => {
  await send(cluster, 'PUT', '/v1/access/shop', { rules, sensitive: ['secret'] });
  await commit(cluster, 'shop', { 'docs/readme': 'public3', 'secret': MARKER });
  const page = await open(t, browser, `${cluster.url}/console/#/keys/shop/`, { failedRequests: /401/ });
  await page.locator('#content').getByRole('button', { name: 'Sign in' }).waitFor();
  await go(page, '#/keys/shop/docs/');
  await see(page, 'public3');
  await go(page, `#token=${approver}`);
  await see(page, 'token:approver');
  await go(page, '#/keys/shop/');
  await click(page, 'Reveal secret');
  await see(page, MARKER);
});

test('under a rule for anonymous, a visitor reads the keys beside a sensitive prefix, and no request fails', async (t) => {
  const forAnybody = [{ who: ['anonymous'], may: ['read'], keys: ['demo/', 'docs/'] }];
  await commit(cluster, 'demo', { 'demo/greeting': 'public4', 'demo/password': MARKER, 'docs/greeting': 'public5' });
  await send(cluster, 'PUT', '/v1/access/demo', { mode: 'enforced', rules: forAnybody, sensitive: ['demo/password'] });
  await send(cluster, 'PUT', '/v1/access/shop', { mode: 'enforced' });
  const page = await open(t, browser, `${cluster.url}/console/#/keys/demo/demo/greeting`);
  await see(page, 'public4');
  await go(page, '#/keys/demo/demo/password');
  await see(page.locator('#content'), 'No access');
  await go(page, '#/search?search=greeting');
  await see(page, 'public5');
});
