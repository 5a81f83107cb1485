// Draws a page whose module and style sheets load on demand.
import { fill } from '../lib/dom.js';
import { sleep } from '../lib/events.js';
import { session } from '../lib/session.js';
import { useStyle } from '../lib/style.js';
import { edits } from '../lib/tray.js';
import { button, loading, notice } from './parts.js';
/** @import {Child} from '../lib/dom.js' */

/**
 * The view functions of pages that have loaded. These pages draw without a placeholder.
 * @type {Map<object, (context: any) => Child>}
 */
const loaded = new Map();

const RETRY_MS = 500;

const isOffline = () => session.problem?.status === 0;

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
    // A browser doesn't fetch a failed module again until the page reloads, so don't try during an outage.
    while (isOffline() && !context.signal.aborted) await sleep(RETRY_MS);
    if (context.signal.aborted) return;
    await Promise.all([page.load(), ...(page.css ?? []).map(useStyle)])
      .then(([view]) => loaded.set(page, view), () => {});
    placeholder.remove();
    if (context.signal.aborted) return;
  }
  const view = loaded.get(page);
  show(view ? view(context) : notice('warn', "This page didn't load", button('Reload', () => location.reload())));
  if (!view) reloadAfterOutage(context.signal);
}

/** Reloads the tab once the node is back from an outage, unless it has unpublished work. @param {AbortSignal} signal */
async function reloadAfterOutage(signal) {
  while (!isOffline() && !signal.aborted) await sleep(RETRY_MS);
  while (isOffline() && !signal.aborted) await sleep(RETRY_MS);
  if (!signal.aborted && edits.size === 0) location.reload();
}
