// The change tray: changes that wait to be published. The tab's storage keeps them, but never a sensitive value.
import { emit, on } from './events.js';
import { Problem } from './http.js';
import { isSensitive } from './sensitive.js';
import { readStorage, writeStorage } from './storage.js';
import { peekKey, valueAt } from './store.js';
import { sameValue } from './value.js';
/** @import {Entry} from './store.js' */
/** @import {Value} from './value.js' */

// Browsers write session storage to disk, so the tray stores a value only after a read has shown that its key isn't
// sensitive.

/**
 * A change to one key.
 * - `base` is the entry that the user saw, or null if the key was absent.
 * - `value` is the new value, or null to delete the key.
 * - The `kind` 'promotion' is a copy from another environment, such as from staging/ to prod/.
 * - `source` is the stored version that the value was copied from.
 * - `overwrites` marks a revert that would also undo a later change. `refusal` says why the node couldn't keep it.
 * @typedef {{namespace: string, key: string, base: Entry | null, value: Value | null,
 *   kind: 'edit' | 'delete' | 'promotion' | 'upload' | 'revert' | 'restore', note?: string, source?: {key: string,
 *   revision: number},
 *   overwrites?: boolean, refusal?: string}} Proposal
 */

/**
 * A change in the tray.
 * - `read` is set once the key has been read from the node, whose reply says whether the key is sensitive.
 * - `stripped` is set if a reload has dropped the contents, because they may be sensitive. `value` is then undefined,
 *   or null for a deletion, and `base` has only its metadata.
 * - `skipped` is set if the item's checkbox is off, so that Publish leaves it in the tray.
 * @typedef {Omit<Proposal, 'value'> & {value?: Value | null, read?: boolean, stripped?: boolean,
 *   skipped?: boolean}} Item
 */

/** The maximum number of keys in a transaction. */
export const MAX_ITEMS = 1000;

/** The tray's items, by NAMESPACE/KEY. @type {Map<string, Item>} */
const items = new Map(readStorage('tray'));
/** Whether the last write to session storage succeeded. */
let stored = true;

/** Returns the pending change of a key, if any. @param {string} namespace @param {string} key */
export const staged = (namespace, key) => items.get(`${namespace}/${key}`);

/** @param {string} [namespace] all if omitted */
export const trayItems = (namespace) =>
  [...items.values()].filter((item) => !namespace || item.namespace === namespace);

/**
 * Adds changes, all or none. Each replaces its key's earlier change, but a copied value never replaces typed text.
 * @param {...Proposal} proposals
 */
export function stage(...proposals) {
  const additions = proposals.filter(({ namespace, key }) => !staged(namespace, key));
  if (items.size + additions.length > MAX_ITEMS) {
    throw new Problem({
      status: 413, title: 'The tray is full',
      detail: `It holds ${MAX_ITEMS} keys. Publish or discard some, or use the conclave command.`
    });
  }
  const replacesEdit = proposals.find(discardsPendingEdit);
  if (replacesEdit) {
    throw new Problem({
      status: 409, title: 'An edit is pending',
      detail: `This would replace your edit of ${replacesEdit.key}. Publish or discard that first.`
    });
  }
  for (const proposal of proposals) {
    const { namespace, key, base, value } = proposal;
    /** @type {Item} */
    const item = {
      ...proposal, value: value && { type: value.type, text: value.text, base64: value.base64 }, read: Boolean(base)
    };
    // A change back to the stored value cancels the key's pending change.
    if (sameValue(base, value)) items.delete(`${namespace}/${key}`);
    else items.set(`${namespace}/${key}`, item);
  }
  save();
  probeNewKeys();
}

/** Reports whether a change would replace typed text with a copied value. @param {Proposal} proposal */
function discardsPendingEdit({ namespace, key, kind, source }) {
  if (staged(namespace, key)?.kind !== 'edit') return false;
  // Only the promotion of a whole value has a `source`. The promotion of one field builds on the pending text.
  if (kind === 'promotion') return Boolean(source);
  return kind === 'upload' || kind === 'restore';
}

/** @param {string} namespace @param {...string} keys */
export function unstage(namespace, ...keys) {
  for (const key of keys) items.delete(`${namespace}/${key}`);
  save();
}

export function clearTray() {
  items.clear();
  save();
}

/** Selects the items to publish. @param {Item[]} list @param {(item: Item) => boolean} ticked */
export function setTicked(list, ticked) {
  for (const item of list) item.skipped = !ticked(item);
  save();
}

/**
 * Reports whether a reload would lose a value: saving failed, or a value is kept out of storage and has no `source`
 * to fetch it from.
 */
export const reloadLosesValues = () =>
  (items.size > 0 && !stored) || trayItems().some((item) => mayBeSensitive(item) && item.value && !item.source);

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
  if (after && item.value === undefined) item.value = { type: after.type, text: after.text, base64: after.base64 };
  item.stripped = false;
}

/** @param {Item} item */
export const hasSensitiveValue = ({ namespace, key, source }) =>
  isSensitive(namespace, key) || Boolean(source && isSensitive(namespace, source.key));

/** Reports whether an item's contents may be sensitive, and so must stay out of storage. @param {Item} item */
const mayBeSensitive = (item) => !item.read || item.stripped || hasSensitiveValue(item);

/** Learns whether new keys are sensitive. Until then their values stay in memory. */
async function probeNewKeys() {
  const unread = trayItems().filter(({ read }) => !read);
  // The entry itself isn't needed. The node's reply names sensitive prefixes, which isSensitive then knows.
  for (const item of unread) {
    if (item.read) continue; // A concurrent call has read it.
    item.read = await peekKey(item.namespace, item.key).then(() => true, () => false);
  }
  if (unread.length > 0) save();
}

/** Returns an item without its values, for storage. A deletion keeps its null. @param {Item} item @returns {Item} */
function withoutContents(item) {
  const { base, value } = item;
  return {
    ...item, stripped: true, value: value === null ? null : undefined,
    base: base && { key: base.key, type: base.type, revision: base.revision, by: base.by }
  };
}

/** Writes the tray to the tab's storage, and notifies the views. */
function save() {
  stored = writeStorage('tray',
    [...items].map(([id, item]) => [id, mayBeSensitive(item) ? withoutContents(item) : item]));
  emit('tray');
}

// When a prefix turns out to be sensitive, saving again removes its values from storage.
on('sensitive', save);
