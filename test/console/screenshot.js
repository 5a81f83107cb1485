// Writes docs/console.png.
import { fileURLToPath } from 'node:url';
import { launch } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { go, see } from './harness/page.js';
import { writeSample } from './harness/sample.js';

const browser = await launch();
const cluster = await startCluster();
try {
  const page = await browser.newPage({ viewport: { width: 1240, height: 790 }, locale: 'en-US', timezoneId: 'UTC', reducedMotion: 'reduce' });
  await page.goto(`${cluster.url}/console/#token=${await writeSample(cluster)}`);
  for (const [path, text] of [['db/', 'pool.json'], ['flags/', 'wallets'], ['checkout/gateway.yaml', 'limits.json']]) {
    await go(page, `#/keys/payments/${path}`);
    await see(page.locator('.tree'), text);
  }
  await see(page, 'Latest change');
  await page.screenshot({ path: fileURLToPath(new URL('../../docs/console.png', import.meta.url)) });
} finally {
  await browser.close();
  await cluster.stop();
}
