// Loads a page's style sheet once.
import { h } from './dom.js';

/** @type {Map<string, Promise<unknown>>} */
const sheets = new Map();

/** Resolves when css/NAME.css has loaded or failed. The next call retries a failure. @param {string} name */
export function useStyle(name) {
  const sheet = sheets.get(name) ?? new Promise((resolve) => {
    function onerror() {
      sheets.delete(name);
      resolve(element.remove());
    }
    const element = h('link', { rel: 'stylesheet', href: `css/${name}.css`, onload: resolve, onerror });
    document.head.append(element);
  });
  sheets.set(name, sheet);
  return sheet;
}
