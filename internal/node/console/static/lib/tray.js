// Connects the store of edits to this tab: its storage, its identity and its node.
import { EditStore } from './edit-store.js';
import { emit, on } from './events.js';
import { get } from './http.js';
import { may } from './rights.js';
import { isSensitive } from './sensitive.js';
import { session } from './session.js';
import { readStorage, writeStorage } from './storage.js';
import { peekKey, valueAt } from './store.js';
import { contentsOf } from './value.js';
/** @import {Item} from './edit-store.js' */

export const edits = new EditStore({ read: readStorage, write: writeStorage, isSensitive, notify: emit });

/**
 * Fetches the contents of a stripped item from the node. A typed value can't be recovered, and stays undefined.
 * @param {Item} item
 */
export async function restoreContents(item) {
  if (!item.stripped) return;
  const { namespace, key, base, source } = item;
  const fetchValue = (/** @type {string} */ name, /** @type {number} */ revision) =>
    valueAt(namespace, name, String(revision));
  const [before, after] = await Promise.all([
    base && fetchValue(key, base.revision), source && fetchValue(source.key, source.revision)
  ]);
  if (base && before) item.base = { ...base, ...before };
  if (after && item.value === undefined) item.value = contentsOf(after);
  item.stripped = false;
}

/** Returns the item on which a further edit of a key builds, if any. @param {string} namespace @param {string} key */
export async function startingPoint(namespace, key) {
  const item = edits.item(namespace, key);
  if (item) await restoreContents(item);
  return edits.startingPoint(namespace, key);
}

/** The items whose keys have been probed. @type {WeakSet<Item>} */
const probed = new WeakSet();

/** Learns whether new keys are sensitive. Until then their values stay in memory. */
async function probeNewKeys() {
  const unread = edits.items().filter((item) => !item.read && !probed.has(item));
  for (const item of unread) probed.add(item);
  // The entry itself isn't needed. The node's reply names sensitive prefixes, which isSensitive then knows.
  for (const item of unread) item.read = await peekKey(item.namespace, item.key).then(() => true, () => false);
  if (unread.length > 0) edits.save();
}

/** The identity that has been offered the work of earlier ones. */
let offeredTo = '';
let isAdopting = false;

/** Returns the caller once the store shows its edits. An editor that opened earlier would miss its draft. */
export const settledCaller = () => (isAdopting || session.caller?.who !== edits.author ? undefined : session.caller);

/** Hides the work of the previous identity, except for what the current one could read anyway. */
async function followIdentity() {
  const who = session.caller?.who;
  if (!who || who === offeredTo || isAdopting) return;
  offeredTo = who;
  isAdopting = true;
  edits.switchTo(who);
  const namespaces = edits.foreignNamespaces;
  for (const namespace of namespaces) {
    const caller = await get('whoami', { namespace }).catch(() => undefined);
    if (caller?.who === who) edits.adopt(namespace, ({ key, base }) => may(caller, base ? 'read' : 'write', key));
  }
  isAdopting = false;
  if (namespaces.length > 0) emit('session');
}

on('tray', probeNewKeys);
on('session', followIdentity);
on('signout', () => edits.clear());
// When a prefix turns out to be sensitive, saving again removes its values from storage.
on('sensitive', () => edits.save());
