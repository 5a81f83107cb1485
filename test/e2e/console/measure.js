// Measures the console's compressed size, and the first screen of a small and a large namespace.
import { readdirSync } from 'node:fs';
import { get } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { launch } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { putMany } from './harness/data.js';

const RUNS = 9;
const COUNTS = [100, 100_000];
const LAYOUTS = { flat: (i) => `key-${i}`, folders: (i) => `service-${Math.floor(i / 10)}/key-${i}` };

async function compressedKiB(cluster) {
  const files = readdirSync(fileURLToPath(new URL('../../../internal/node/console/static', import.meta.url)), { recursive: true });
  let bytes = 0;
  for (const file of files.filter((name) => name.includes('.'))) {
    const url = `${cluster.url}/console/${file.replace('index.html', '')}`;
    const reply = await new Promise((resolve, reject) => get(url, { headers: { 'Accept-Encoding': 'gzip' } }, resolve).on('error', reject));
    if (reply.statusCode !== 200) throw new Error(`${url}: status ${reply.statusCode}; rebuild the node`);
    bytes += (await buffer(reply)).length;
  }
  return bytes / 1024;
}

/** Returns the time from navigation, with an empty cache, to the frame after both the tree and the list have rows. */
async function firstScreen(browser, url) {
  const page = await browser.newPage();
  await page.addInitScript(() => {
    window.firstScreen = new Promise((resolve) => {
      const drawn = () => document.querySelector('a.key-name') && document.querySelector('.branch a');
      const check = () => requestAnimationFrame(drawn() ? () => resolve(performance.now()) : check);
      check();
    });
  });
  await page.goto(url);
  await page.locator('a.key-name').first().waitFor();
  const ms = await page.evaluate(() => window.firstScreen);
  await page.close();
  return ms;
}

function report(text, met) {
  console.log(met ? text : `MISSED: ${text}`);
  if (!met) process.exitCode = 1;
}

const browser = await launch();
const cluster = await startCluster();
try {
  const size = await compressedKiB(cluster);
  report(`all files: ${size.toFixed(1)} KiB compressed (limit: 200)`, size < 200);
  for (const [layout, keyOf] of Object.entries(LAYOUTS)) {
    for (const count of COUNTS) await putMany(cluster, `${layout}-${count}`, count, keyOf);
    const times = COUNTS.map(() => []);
    for (let run = 0; run < RUNS; run++) {
      for (const [i, count] of COUNTS.entries()) times[i].push(await firstScreen(browser, `${cluster.url}/console/#/keys/${layout}-${count}/`));
    }
    const [small, large] = times.map((list) => Math.round(list.sort((a, b) => a - b)[RUNS >> 1]));
    report(`${layout}, median of ${RUNS}: 100 keys ${small} ms, 100,000 keys ${large} ms, ratio ${(large / small).toFixed(2)} (target: at most 2)`, large <= 2 * small);
  }
} finally {
  await browser.close();
  await cluster.stop();
}
