// Takes the stored values out of an unpublished edit, and puts them back.
import { applySplices, splicesBetween } from './diff.js';
import { contentsOf } from './value.js';
/** @import {Splice} from './diff.js' */
/** @import {Entry} from './store.js' */
/** @import {Value} from './value.js' */

/**
 * An item of the tray, which has a `kind` and a `value`, or an editor's draft, which has a `type` and a `text`.
 * - `stripped` is set while the edit lacks its stored values. `base` then has only its metadata, `text` is empty, and
 *   `value` is undefined unless it is an upload or a deletion.
 * - `typed` has the text that the user typed into the base of a stripped edit.
 * - `copiedFrom` lists the keys whose stored values the edit has taken over, as from a promotion that it builds on.
 * - `wasSensitive` is set if the edit was sensitive before a change of access, until a read shows what it is now.
 * @typedef {{namespace: string, key: string, base: Entry | null, kind?: string, value?: Value | null, type?: string,
 *   text?: string, source?: {key: string, revision?: number}, read?: boolean, isSchema?: boolean, stripped?: boolean,
 *   typed?: {type: string, splices: Splice[]}, wasSensitive?: boolean, copiedFrom?: string[],
 *   reverts?: number[]}} Edit
 */

/**
 * Returns the keys from which an edit has stored values other than its base. For a revert or a restore, that includes
 * its own key.
 * @param {Edit} edit @returns {string[]}
 */
export function copiedKeys({ key, kind, source, reverts, copiedFrom = [] }) {
  const isEarlierValue = Boolean(reverts) || kind === 'restore';
  return [...copiedFrom, ...(source ? [source.key] : []), ...(isEarlierValue ? [key] : [])];
}

/** Returns an edit without any contents. @param {Edit} edit @returns {Edit} */
export function withoutContents(edit) {
  const { base, value, text } = edit;
  return {
    ...edit, stripped: true, typed: undefined, text: text && '', value: value === null ? null : undefined,
    base: base && { key: base.key, type: base.type, revision: base.revision, by: base.by }
  };
}

/** Returns an edit with only the contents that the user typed or uploaded. @param {Edit} edit @returns {Edit} */
export function withoutStoredValues(edit) {
  if (edit.stripped) return edit;
  const { kind, base, value } = edit;
  if (kind === 'upload') return { ...withoutContents(edit), value };
  // A difference from the base would count the copied values as typed.
  if (copiedKeys(edit).length > 0) return withoutContents(edit);
  // Only a draft and an item of the kind 'edit' have typed text.
  const { type = '', text } = (kind ? kind === 'edit' && value : edit) || {};
  const typed = text === undefined ? undefined : { type, splices: splicesBetween(base?.text ?? '', text) };
  return { ...withoutContents(edit), typed };
}

/**
 * Returns the contents of a stripped edit. If the store no longer has its base, the text is just the typed parts. Such
 * an edit conflicts with the stored key, so the user decides what to keep.
 * @param {Edit} edit @param {Value | null} [base] @param {Value | null} [source]
 */
export function restoredContents(edit, base, source) {
  const typed = edit.typed && { type: edit.typed.type, text: applySplices(base?.text ?? '', edit.typed.splices) };
  return {
    base: edit.base && { ...edit.base, ...base },
    ...(edit.kind ? { value: typed ?? (source ? contentsOf(source) : edit.value) } : typed),
  };
}

/** Reports whether an edit has lost its new value, and the node can't supply that. @param {Edit} edit */
export const hasLostValue = ({ kind, stripped, value, typed, source }) =>
  Boolean(kind || stripped) && value === undefined && !typed && !source?.revision;
