// Writes the screenshots in docs/use/. With a directory as its argument, it writes each view there in light, dark and 375 px.
import { fileURLToPath } from 'node:url';
import { launch, takeScreenshots } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { go, see } from './harness/page.js';
import { writeShowcase } from './harness/showcase.js';

/** How old the newest revisions appear, in minutes. The sample itself is written within a second. */
const AGES = [2, 4, 18, 47, 130, 190, 310, 1500, 1600, 2900];

const browser = await launch();
const cluster = await startCluster(3);
try {
  const { token, times } = await writeShowcase(cluster);
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, locale: 'en-US', timezoneId: 'UTC', reducedMotion: 'reduce' });
  await page.route(/v1\/(activity|channels|history|keys|revisions)/, async (route) => {
    const response = await route.fetch();
    const age = (time) => AGES[times.filter((other) => other > Date.parse(time)).length] ?? 4400;
    const body = (await response.text()).replace(/(?<="(?:time|started)":")[^"]+/g, (time) => new Date(Date.now() - 60_000 * age(time)).toISOString());
    await route.fulfill({ response, body });
  });
  async function capture(name, ...texts) {
    for (const text of ['Healthy', ...texts]) await see(page, text);
    await page.mouse.move(0, 0);
    if (process.argv[2]) await takeScreenshots(page, `${process.argv[2]}/${name}`);
    else await page.screenshot({ path: fileURLToPath(new URL(`../../../docs/use/${name}.png`, import.meta.url)) });
  }

  await page.goto(`${cluster.url}/console/#token=${token}`);
  await capture('console', 'Revert', '3 keys not rolled out');
  await go(page, '#/environments/checkout/');
  await capture('console-environments', 'timeoutMillis');
  await go(page, '#/keys/checkout/prod/');
  for (const [key, text] of [['db/pool', '48'], ['flags/wallets.json', '{"enabled": true, "percent": 50}'], ['log/level', 'info']]) {
    await page.getByRole('button', { name: `Edit prod/${key}:` }).click();
    await page.keyboard.type(`${text}\n`);
  }
  await page.getByRole('button', { name: /^Review/ }).click();
  await page.getByLabel('Message').fill('Prepare for the holiday sale');
  await capture('console-tray', 'Checks passed');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
} finally {
  await browser.close();
  await cluster.stop();
}
