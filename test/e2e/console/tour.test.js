// The tour in a real browser, against real nodes.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster, startDev, until } from './harness/cluster.js';

const browser = await launch();
const dev = await startDev();
after(() => Promise.all([browser.close(), dev.stop()]));

const api = async (path) => (await dev.request('GET', `/console/tour-api/${path}`)).json();
const button = (page, name) => page.getByRole('button', { name, exact: true });
const heading = (page, name) => page.getByRole('heading', { name, level: 1, exact: true }).waitFor();
const sentence = (page) => page.locator('.tour-sentence').textContent();

/** Runs in the page. Steps through a scene and reads each picture. */
function readMoments() {
  const all = (selector, root = document) => [...root.querySelectorAll(selector)];
  const slider = document.querySelector('[type=range]');
  return Array.from({ length: Number(slider.max) + 1 }, (_, index) => {
    slider.value = index;
    slider.dispatchEvent(new Event('input'));
    return {
      text: document.querySelector('.tour-sentence').textContent,
      borders: all('.tour-body').map((body) => getComputedStyle(body)).map(({ stroke, strokeDasharray }) => {
        if (stroke === 'rgba(0, 0, 0, 0)') return 'none';
        return strokeDasharray === 'none' ? 'solid' : 'dashed';
      }),
      timeouts: all('.tour-timeout').map((ring) => parseFloat(ring.getAttribute('stroke-dasharray')).toFixed(4)),
      messages: all('.tour-message').map((message) => [message.textContent, message.dataset.kind === 'lost']),
      logs: all('.tour-logs tbody tr').map((row) => all('[data-state]', row).map((entry) => [entry.firstChild.textContent, entry.dataset.state])),
      split: all('.tour-island').length > 0,
      clients: all('.tour-client').length,
    };
  });
}

test('the tour draws every moment of all 25 scenes as the node recorded it', async (t) => {
  const { chapters } = await api('scenes');
  assert.equal(chapters.length, 25);
  const page = await open(t, browser, `${dev.url}/console/#/tour/1`);
  await page.getByRole('switch', { name: 'Details' }).check();
  await page.evaluate(() => document.activeElement.blur());
  for (const [i, { title }] of chapters.entries()) {
    await heading(page, title);
    assert.ok(page.url().endsWith(`#/tour/${i + 1}`));
    const { moments } = await api(`scenes/${i + 1}`);
    assert.deepEqual(await page.evaluate(readMoments), moments.map(({ text, members, messages = [], clients = [] }) => ({
      text,
      borders: members.map(({ role }) => ({ Leader: 'solid', Candidate: 'dashed', PreCandidate: 'dashed' })[role] ?? 'none'),
      timeouts: members.filter((m) => m.timeoutMillis).map((m) => (m.leftMillis / m.timeoutMillis).toFixed(4)),
      messages: messages.map(({ label, lost }) => [label, Boolean(lost)]),
      logs: members.map(({ log }) => log.map((entry) => [entry.command ?? 'no-op', entry.committed ? 'committed' : 'uncommitted'])),
      split: members.some(({ side }) => side),
      clients: clients.length,
    })), title);
    await page.keyboard.press('Shift+ArrowRight');
  }
});

test('the story draws values, tallies, timeouts, partitions and the dropped write, and hides details', async (t) => {
  const story = await api('story');
  assert.equal(story.length, 8);
  const page = await open(t, browser, `${dev.url}/console/#/tour`);
  const texts = (selector) => page.locator(selector).allTextContents();
  const seen = new Map();
  for (const { title, moments } of story) {
    await heading(page, title);
    for (const { text } of moments.filter(({ detail }) => !detail)) {
      const picture = await page.evaluate(() => Object.fromEntries(['sentence', 'held', 'tally', 'detail', 'island', 'entry del', 'player']
        .map((part) => [part, [...document.querySelectorAll(`.tour-${part}`)].map((element) => element.textContent)])));
      assert.deepEqual(picture.sentence, [text]);
      assert.doesNotMatch(picture.player[0], /pre-vote|pre-candidate|no-op|saving/i);
      seen.set(text, picture);
      await page.keyboard.press('ArrowRight');
    }
    if (title === 'The network heals') await checkAccessible(page);
    await page.keyboard.press('Shift+ArrowRight');
  }
  const at = (words) => [...seen].find(([text]) => text.includes(words))[1];
  assert.deepEqual(at('in opposite orders').held, ['8', '3']);
  assert.equal(at('about to run out').detail[0], 'term 0 · 10 ms');
  assert.deepEqual(at('is a tie').tally, ['votes: 2 of 3 needed', 'votes: 2 of 3 needed']);
  assert.deepEqual(at('Only A and B have the write').tally, ['copies: 2 of 3 needed']);
  assert.equal(at('Only A and B have the write').island.length, 2);
  assert.deepEqual(at('A and B drop SET 3')['entry del'], ['SET 3 dropped', 'SET 3 dropped']);

  await page.getByRole('link', { name: 'The network heals' }).click();
  await heading(page, 'The network heals');
  const before = await sentence(page);
  await page.getByRole('switch', { name: 'Details' }).check();
  assert.equal(await sentence(page), before);
  assert.ok((await texts('.tour-entry strong')).includes('no-op'));
});

test('a link opens a scene, which waits under reduced motion and follows the keyboard', async (t) => {
  const page = await open(t, browser, `${dev.url}/console/#/tour/25`);
  await button(page, 'Play').waitFor();
  const first = await sentence(page);
  await checkAccessible(page);
  await page.keyboard.press('ArrowRight');
  assert.equal(await sentence(page), 'The network heals.');
  await page.keyboard.press('ArrowLeft');
  assert.equal(await sentence(page), first);
  await page.keyboard.press('Space');
  await button(page, 'Pause').press('Enter');
  await button(page, 'Play').waitFor();
  await page.getByRole('link', { name: 'A split vote is a tie' }).press('Enter');
  await heading(page, 'A split vote is a tie');
});

test('a scene plays to its end by itself', async (t) => {
  const page = await open(t, browser, `${dev.url}/console/#/tour/4`, { reducedMotion: 'no-preference' });
  await page.getByLabel('Speed').selectOption('4');
  await button(page, 'Replay').waitFor();
  assert.equal(await sentence(page), 'A sends entry 3 (SET 5) to B and C.');
});

test('under node dev, a visitor cuts, writes, heals, crashes, slows and restarts', async (t) => {
  const page = await open(t, browser, `${dev.url}/console/#/tour/26`);
  const act = async (member, action, values) => {
    await page.getByRole('radio', { name: member }).check();
    await button(page, action).click();
    await until(`${action} ${member} gives ${values}`, async () => await button(page, 'Start over').isEnabled()
      && (await page.locator('.tour-value').allTextContents()).join('') === values);
  };
  await act('A', 'Write', '11111');
  await act('A', 'Cut off', '11111');
  await act('B', 'Write', '12222');
  await act('A', 'Heal', '22222');
  await act('A', 'Crash', '–2222');
  await act('E', 'Slow disk', '–2222');
  await page.getByText('· slow disk').waitFor();
  await checkAccessible(page);
  await act('A', 'Restart', '22222');
  await act('A', 'Start over', '–––––');
});

test('a write that the playground refuses is not green', async (t) => {
  const page = await open(t, browser, `${dev.url}/console/#/tour/26`);
  const fillOf = (state) => page.locator(`.tour-client[data-state="${state}"] rect`).first().evaluate((box) => getComputedStyle(box).fill);
  await page.getByRole('radio', { name: 'A' }).check();
  await button(page, 'Write').click();
  const green = await fillOf('done');
  await page.getByRole('radio', { name: 'B' }).check();
  for (const action of ['Cut off', 'Write']) await button(page, action).click();
  assert.notEqual(await fillOf('failed'), green);
});

test('any other node serves the scenes only, and the tour says when it is gone', async (t) => {
  const cluster = await startCluster();
  t.after(() => cluster.stop());
  assert.equal((await fetch(`${cluster.url}/console/tour-api/play`)).status, 404);
  // The console keeps polling during the restart below, and a node answers 503 until it has caught up.
  const page = await open(t, browser, `${cluster.url}/console/#/tour/26`, { failedRequests: /ERR_|status of 503/ });
  await page.getByText('The playground runs on your own computer only').waitFor();
  await cluster.members[0].kill();
  await page.getByText('All 25 scenes').click();
  await page.getByRole('link', { name: 'Two leaders' }).click();
  await page.locator('.tour').getByText("The node doesn't answer").waitFor();
  await cluster.members[0].start();
  await button(page, 'Try again').click();
  await button(page, 'Play').waitFor();
});
