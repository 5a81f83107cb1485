// Draws a page whose module and style sheets load on demand.
import { fill } from '../lib/dom.js';
import { useStyle } from '../lib/style.js';
import { button, loading, notice } from './parts.js';
/** @import {Child} from '../lib/dom.js' */

/**
 * The view functions of pages that have loaded. These pages draw without a placeholder.
 * @type {Map<object, (context: any) => Child>}
 */
const loaded = new Map();

/**
 * Appends a page to parent.
 * @template {{signal: AbortSignal}} C
 * @param {HTMLElement} parent
 * @param {{load: () => Promise<(context: C) => Child>, css?: string[]}} page
 * @param {C} context
 */
export async function showPage(parent, page, context) {
  // The temporary div only converts the content to DOM nodes.
  const show = (/** @type {Child} */ content) =>
    parent.append(...fill(document.createElement('div'), content).childNodes);
  if (!loaded.has(page)) {
    const placeholder = parent.appendChild(loading());
    await Promise.all([page.load(), ...(page.css ?? []).map(useStyle)])
      .then(([view]) => loaded.set(page, view), () => {});
    placeholder.remove();
    if (context.signal.aborted) return;
  }
  const view = loaded.get(page);
  // A browser doesn't fetch a failed module again until the page reloads.
  show(view ? view(context) : notice('warn', "This page didn't load", button('Reload', () => location.reload())));
}
