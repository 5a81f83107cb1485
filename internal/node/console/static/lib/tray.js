// Connects the store of edits to this tab: its storage, its identity and its node.
import { EditStore } from './edit-store.js';
import { emit, on } from './events.js';
import { connection, get } from './http.js';
import { may } from './rights.js';
import { isSensitive } from './sensitive.js';
import { session, tokenHasEnded } from './session.js';
import { readStorage, writeStorage } from './storage.js';
import { peekKey, readKeys, valueAt } from './store.js';
import { copiedKeys } from './stripped.js';
/** @import {Item} from './edit-store.js' */
/** @import {Edit} from './stripped.js' */

export const edits = new EditStore({ read: readStorage, write: writeStorage, isSensitive, notify: emit });

/** Returns the stored keys whose values an edit may have. @param {Edit} edit */
const keysIn = (edit) => [edit.key, ...copiedKeys(edit)];

/**
 * Gives a stripped edit its contents back. It throws the node's error if they have a value that the caller may not
 * read. Without `reveal`, an edit stays stripped rather than fetch a sensitive value. `wasRead` says that the node has
 * just allowed a read of the edit's keys.
 * @param {Edit} edit
 */
export async function restoreContents(edit, { reveal = true, wasRead = false } = {}) {
  if (!edit.stripped) return;
  const { namespace, base, source, kind = 'edit' } = edit;
  const { epoch } = connection;
  try {
    if (!wasRead) await readKeys(namespace, keysIn(edit), false);
    edit.wasSensitive = false; // The reply has named the sensitive prefixes.
  } catch (error) {
    // A new key that the user typed or uploaded has no stored value.
    if (base || edit.copiedFrom || !['edit', 'upload'].includes(kind)) throw error;
  }
  const isInMemory = edits.isWithheld(edit);
  if (!isInMemory && !reveal && edits.hasSensitiveValue(edit)) return;
  const [before, after] = await Promise.all([base, source].map((version) => (isInMemory || !version?.revision
    ? null
    // The store may have pruned the version.
    : valueAt(namespace, version.key, String(version.revision))
      .catch((error) => (error.retryable || error.isDenial ? Promise.reject(error) : null)))));
  if (epoch === connection.epoch) edits.restore(edit, before, after);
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

/**
 * Ends `edits.cover`. It restores the edits that the caller may read, and gives it the edits of earlier identities.
 * The others stay stripped, so no view can show them.
 */
export async function uncoverEdits() {
  const { epoch } = connection;
  const who = session.caller?.who;
  if (tokenHasEnded()) edits.save();
  if (!who) return;
  for (const namespace of new Set(edits.all.map((edit) => edit.namespace))) {
    // The page waits for this, so a full tray must not cost a request for each edit, unless the batch fails.
    const group = edits.all.filter((edit) => edit.namespace === namespace);
    const wasRead = await readKeys(namespace, group.flatMap(keysIn), false).then(() => true, () => false);
    if (epoch !== connection.epoch) return;
    // After an error, the tray and the editor try again, and show it.
    await Promise.allSettled(group.map((edit) => restoreContents(edit, { reveal: false, wasRead })));
  }
  const namespaces = edits.foreignNamespaces(who);
  const callers = await Promise.all(namespaces.map((namespace) => get('whoami', { namespace }).catch(() => undefined)));
  if (epoch !== connection.epoch) return;
  edits.switchTo(who);
  for (const [i, caller] of callers.entries()) {
    if (caller?.who === who) edits.adopt(namespaces[i], ({ key, base }) => may(caller, base ? 'read' : 'write', key));
  }
  edits.save();
  emit('session');
}

on('tray', probeNewKeys);
on('signout', () => edits.clear());
// When a prefix turns out to be sensitive, saving again removes its values from storage.
on('sensitive', () => edits.save());
