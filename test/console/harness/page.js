// What a user does on a page.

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

export async function save(page) {
  await click(page, 'Save');
  await editor(page).waitFor({ state: 'detached' });
}

export async function newTab(page) {
  const tab = await page.context().newPage();
  await tab.goto(page.url());
  return tab;
}
