// Opens the drawer of the change tray, which holds the user's unpublished changes.
import { useStyle } from '../lib/style.js';
import { toast } from './parts.js';

/** @typedef {{message?: string, only?: string[]}} Review `only` lists the keys to tick. */

// Load the drawer at startup, so that it can still open while the node is down.
const loaded = Promise.all([import('../views/tray.js').catch(() => undefined), useStyle('tray')]);

/** @param {string} namespace @param {Review} [review] */
export async function openTray(namespace, review = {}) {
  const [drawer] = await loaded;
  if (drawer) drawer.showTray(namespace, review);
  else toast("The tray didn't load. Check the connection, and reload the page.");
}
