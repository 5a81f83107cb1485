// Helpers that act on a page as a user would.
import { until } from './cluster.js';

export const see = (page, text) => page.getByText(text).filter({ visible: true }).first().waitFor();
export const control = (page, name) => page.getByRole('button', { name, exact: true }).or(page.getByRole('link', { name, exact: true }));
export const click = (page, name) => control(page, name).last().click();
export const editor = (page) => page.getByRole('textbox', { name: 'Value', exact: true });

/** Changes the address, and waits until the page has handled that. */
export function go(page, hash) {
  return page.evaluate((address) => location.hash === address || new Promise((resolve) => {
    addEventListener('hashchange', () => resolve(), { once: true });
    location.hash = address;
  }), hash);
}

export async function replaceText(page, old, text) {
  await editor(page).fill((await editor(page).inputValue()).replace(old, text));
}

/** Publishes the editor's text through the tray. */
export async function save(page) {
  await click(page, 'Review');
  await publish(page);
  await editor(page).waitFor({ state: 'detached' });
}

export const openTray = (page) => page.getByRole('button', { name: /^Review \d+ change/ }).click();

/** Publishes the ticked changes of the tray. The tray must be open, or about to open. */
export async function publish(page, message) {
  const tray = page.getByRole('dialog', { name: 'Review changes' });
  if (message !== undefined) await tray.getByLabel('Message').fill(message);
  // Wait for the check: the tray doesn't publish with findings that it hasn't shown yet.
  await tray.locator('form > [role=status] > :not(.checks.muted)').first().waitFor();
  await tray.getByText('Checking…').waitFor({ state: 'detached' });
  await click(tray, 'Publish');
  await tray.waitFor({ state: 'detached' });
}

/** Presses Tab until the target has the focus, and then a key. */
export async function activate(page, target, key = 'Enter') {
  await until(`Tab reaches ${target}`, async () => await target.evaluate((element) => element === document.activeElement) || page.keyboard.press('Tab'));
  await page.keyboard.press(key);
}

/** Reaches the table of Environments with Tab, and the target in it with the arrow keys. Then it presses Enter. */
export async function activateInTable(page, target) {
  await activate(page, page.locator('.matrix [tabindex="0"]'), 'Home');
  const nextKey = (element) => {
    const [have, want] = [document.activeElement, element].map((stop) => stop.closest('tr').rowIndex);
    if (have !== want) return have < want ? 'ArrowDown' : 'ArrowUp';
    return element === document.activeElement ? 'Enter' : 'ArrowRight';
  };
  await until(`the arrow keys reach ${target}`, async () => {
    const key = await target.evaluate(nextKey);
    await page.keyboard.press(key);
    return key === 'Enter';
  });
}

export async function newTab(page) {
  const tab = await page.context().newPage();
  await tab.goto(page.url());
  return tab;
}

export const tray = (page) => page.getByRole('dialog', { name: 'Review changes' });

/** Waits until the page no longer holds a text, visible or not. */
export const seeNo = (page, text) => until(`the page has no ${text}`, async () => !(await page.content()).includes(text));

/** Returns a tab's contents: its document, the text in its fields, and the browser's storage. */
export const everythingIn = (page) => page.evaluate(() => JSON.stringify([
  document.documentElement.outerHTML, [...document.querySelectorAll('input, textarea')].map(({ value }) => value),
  sessionStorage, localStorage, history.state,
]));

/** Hides or shows a tab. Playwright keeps every tab visible, so this only fakes the property and its event. */
export const setHidden = (page, hidden) => page.evaluate((value) => {
  Object.defineProperty(document, 'hidden', { value, configurable: true });
  document.dispatchEvent(new Event('visibilitychange'));
}, hidden);
