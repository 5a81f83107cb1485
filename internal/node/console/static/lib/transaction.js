// Turns the tray's items into a transaction, and a revert into items.
import { Problem } from './problem.js';
import { base64Of, declaresLatin1, sameValue } from './value.js';
/** @import {EditStore, Item, Proposal} from './edit-store.js' */
/** @import {Entry} from './store.js' */
/** @import {Value} from './value.js' */

/**
 * Returns an item's value as it will be stored. Typed text gets the encoding that its media type declares.
 * @param {Pick<Item, 'key' | 'kind' | 'value'>} item
 */
export function storedValue({ key, kind, value }) {
  const text = value?.text ?? '';
  if (!value || kind !== 'edit' || !declaresLatin1(value.type) || !/\P{ASCII}/u.test(text)) return value;
  const [unfit] = /[\u0100-\u{10FFFF}]/u.exec(text) ?? [];
  if (unfit) {
    throw new Problem({
      status: 400, title: 'The text needs another media type',
      detail: `The media type of ${key} declares ISO 8859-1, which has no ${unfit}. Change its charset to utf-8.`
    });
  }
  return { type: value.type, base64: base64Of(Uint8Array.from(text, (character) => character.charCodeAt(0))) };
}

/** @param {Pick<Item, 'key' | 'kind' | 'value'>} item */
export const writeOf = (item) =>
  (item.value ? { op: 'put', key: item.key, ...storedValue(item) } : { op: 'delete', key: item.key });

/**
 * Builds a transaction. Each write is conditional on the revision that the user saw, so a retry can't apply twice.
 * @param {Pick<Item, 'namespace' | 'key' | 'kind' | 'base' | 'value'>[]} items of one namespace
 */
export const transaction = (items) => ({
  namespace: items[0].namespace,
  if: items.map(({ key, base }) => (base ? { key, revision: base.revision } : { key, exists: false })),
  then: items.map(writeOf),
});

/**
 * One key in the dry run of a revert. `before` is the current entry, and `after` the entry to restore. After a
 * conflict, `merged` undoes the revision and keeps the later changes. If that merge is impossible, `refusal` says why.
 * @typedef {{key: string, conflict?: boolean, refusal?: string, before?: Entry, after?: Entry,
 *   merged?: Entry}} RevertedKey
 */
/**
 * @typedef {object} Revert
 * @property {string} namespace
 * @property {number} revision
 * @property {string} message
 * @property {(key: string) => Promise<Value | null>} readWritten returns the value that the revision wrote
 * @property {(key: string, target: Value, undo: {before: Value, after: Value}) => Promise<Value | undefined>} undo
 *   returns the target without a change, or undefined if the change can't be removed
 */

/**
 * Returns the change that reverts one key. It builds on the key's pending change where the two can be combined, and
 * otherwise on the stored value. It returns undefined if the pending change has this revert already.
 * @param {EditStore} edits @param {Revert} revert @param {RevertedKey} change
 * @returns {Promise<Proposal | undefined>}
 */
export async function proposeRevert(edits, revert, { key, before, after, merged, conflict, refusal }) {
  const { namespace, revision, message } = revert;
  const pending = edits.startingPoint(namespace, key);
  if (pending?.reverts?.includes(revision)) return undefined;
  const value = pending && await withoutRevision(storedValue(pending) ?? pending.value, revert, key, after ?? null);
  if (pending && value !== undefined) {
    const reverts = [...pending.reverts ?? [], revision];
    const isOnlyReverts = pending.kind === 'revert';
    return {
      namespace, key, base: pending.base, value, over: pending.id, kind: pending.kind, reverts,
      note: isOnlyReverts ? `of revisions ${reverts.join(', ')}` : `with a revert of revision ${reverts.join(', ')}`,
      messages: [...pending.messages ?? [], message],
    };
  }
  // After a reload, the tray fetches the value again from `source`: the key just before the reverted revision.
  // A merged value was never stored, so it has no source.
  return {
    namespace, key, base: before ?? null, value: merged ?? after ?? null, kind: 'revert', reverts: [revision],
    note: `of revision ${revision}${merged ? ', keeping later changes' : ''}`, messages: [message],
    source: after && !merged ? { key, revision: revision - 1 } : undefined, overwrites: conflict && !merged, refusal,
  };
}

/**
 * Returns a pending value without a revision's change, or undefined if the two overlap.
 * @param {Value} pending @param {Revert} revert @param {string} key @param {Value | null} earlier
 */
async function withoutRevision(pending, { readWritten, undo }, key, earlier) {
  const written = await readWritten(key);
  if (sameValue(pending, written)) return earlier;
  return earlier && written ? undo(key, pending, { before: earlier, after: written }) : undefined;
}
