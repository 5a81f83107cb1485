// Drives the Chromium of this machine.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import axe from 'axe-core';
import { chromium } from 'playwright-core';
import { TIMEOUT } from './cluster.js';

/** Starts $CHROMIUM or a Chromium on the PATH. Without one, it ends the process as skipped, or as failed with STRICT=1: call it first. It reaches only 127.0.0.1 and `hosts`. */
export async function launch(hosts = []) {
  const executablePath = process.env.CHROMIUM ?? ['chromium', 'chromium-browser', 'google-chrome']
    .flatMap((name) => process.env.PATH.split(delimiter).map((directory) => join(directory, name))).find(existsSync);
  if (!executablePath) {
    console.log('SKIPPED: the console in a browser: needs Chromium on the PATH or in $CHROMIUM (Debian: chromium)');
    process.exit(process.env.STRICT === '1' ? 1 : 0);
  }
  const rules = ['MAP * ~NOTFOUND', '127.0.0.1', ...hosts].join(', EXCLUDE ');
  return chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic', `--host-resolver-rules=${rules}`] });
}

/**
 * Opens url in a new browser profile. An exception, or an error in the browser's console, fails the test.
 * Chromium itself logs every failed request there; `failedRequests` matches those that the test provokes.
 */
export async function open(t, browser, url, { failedRequests, ...options } = {}) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, locale: 'en-US', reducedMotion: 'reduce', ...options });
  context.setDefaultTimeout(TIMEOUT);
  const errors = [];
  context.on('weberror', (error) => errors.push(error.error().stack));
  context.on('console', (message) => {
    const text = message.text();
    const provoked = text.startsWith('Failed to load resource') && failedRequests?.test(text);
    if (message.type() === 'error' && !provoked) errors.push(`${text} (${message.location().url})`);
  });
  t.after(async () => {
    await context.close();
    assert.deepEqual(errors, [], "errors in the browser's console");
  });
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

/** Writes PREFIX-light.png, PREFIX-dark.png and PREFIX-phone.png, to look at while you work on a page. */
export async function takeScreenshots(page, prefix) {
  const original = page.viewportSize();
  for (const [name, colorScheme, viewport] of [['dark', 'dark', original], ['phone', 'light', { width: 375, height: 800 }], ['light', 'light', original]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    await page.screenshot({ path: `${prefix}-${name}.png` });
  }
}

/**
 * Checks the page wide and light, then at 375 px and dark: no serious axe-core finding, no horizontal scrolling.
 * With `all`, it checks both colour schemes at both widths.
 */
export async function checkAccessible(page, { all = false } = {}) {
  if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe.source);
  const original = page.viewportSize();
  for (const [colorScheme, width] of [['light', 1280], ['dark', 375], ...(all ? [['dark', 1280], ['light', 375]] : [])]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    const findings = await page.evaluate(async () => {
      const { violations } = await window.axe.run({ resultTypes: ['violations'], preload: false });
      return violations.filter(({ impact }) => ['serious', 'critical'].includes(impact))
        .map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
    });
    const place = `${page.url()}, ${colorScheme}, ${width} px`;
    assert.deepEqual(findings, [], `${place}: ${findings.join('\n')}`);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${place}: the page scrolls horizontally`);
  }
  await page.emulateMedia({ colorScheme: 'light' });
  await page.setViewportSize(original);
}
