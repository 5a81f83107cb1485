// Tests the site that `make site` has built, from its files and without a network. `make site-test` runs this.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { after, test } from 'node:test';
import { launch } from '../../test/e2e/console/harness/browser.js';

const SITE = new URL('../../bin/site/html/', import.meta.url);
const browser = await launch();
after(() => browser.close());

/**
 * Opens a page of the site. An exception or a failed request fails the test.
 * @param {import('node:test').TestContext} t
 * @param {string} path
 */
async function openPage(t, path) {
  const page = await browser.newPage({ offline: true, permissions: ['clipboard-read', 'clipboard-write'] });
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

test('the Copy button takes the commands without their prompts and output', async (t) => {
  const page = await openPage(t, 'docs/use/http.html');
  const block = page.locator('pre:has(.gp):has(.go)').first();
  const output = await block.locator('.go').last().innerText();
  await block.locator('button').click();
  await page.waitForFunction(() => navigator.clipboard.readText());
  const copied = await page.evaluate(() => navigator.clipboard.readText());
  assert.match(copied, /^\w/);
  assert.ok(!copied.split('\n').includes(output), `the clipboard has the output ${output}:\n${copied}`);
});

test('the header shows the version and the icon', async (t) => {
  const page = await openPage(t, 'docs/use/http.html');
  assert.match(await page.title(), /Conclave \d+\.\d+\.\d+$/);
  assert.equal(await page.locator('header img[src$="mark.svg"]').count(), 1);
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
