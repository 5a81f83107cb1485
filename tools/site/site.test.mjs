// Tests the site that `make site` has built, from its files and without a network. `make site-test` runs this.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { after, test } from 'node:test';
import { launch } from '../../test/console/harness/browser.js';

const SITE = new URL('../../bin/site/html/', import.meta.url);
const browser = await launch();
after(() => browser.close());

/**
 * Opens a page of the site. An exception or a failed request fails the test.
 * @param {import('node:test').TestContext} t
 * @param {string} path
 */
async function openPage(t, path) {
  const page = await browser.newPage({ offline: true });
  page.setDefaultTimeout(180_000); // Mermaid and the search index load slowly on a busy machine.
  /** @type {string[]} */
  const failures = [];
  page.on('pageerror', (error) => failures.push(error.message));
  page.on('requestfailed', (request) => failures.push(request.url()));
  t.after(async () => {
    assert.deepEqual(failures, []);
    await page.close();
  });
  await page.goto(new URL(path, SITE).href);
  return page;
}

test('a search for a condition leads to its remedy', async (t) => {
  const page = await openPage(t, 'index.html');
  await page.getByRole('button', { name: 'Search' }).click();
  await page.getByRole('combobox').fill('QuorumAtRisk');
  await page.locator('a[href*="h=QuorumAtRisk"]').first().click();
  await page.waitForURL(/troubleshooting\.html.*#quorumatrisk$/);
  assert.match(await page.locator('#quorumatrisk ~ div table').first().innerText(), /VotersShareNode.*Require spreading/);
});

test('every diagram is drawn', async (t) => {
  const paths = readdirSync(SITE, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.html'));
  let drawn = 0;
  for (const path of paths) {
    const diagrams = readFileSync(new URL(path, SITE), 'utf8').match(/<pre class="mermaid">/g);
    if (!diagrams) continue;
    await t.test(path, async (t) => {
      const page = await openPage(t, path);
      // The theme replaces a diagram's source with a div once Mermaid has drawn it.
      await page.locator('div.mermaid').nth(diagrams.length - 1).waitFor();
      drawn += diagrams.length;
    });
  }
  assert.ok(drawn > 0, 'the site has no diagram');
});
