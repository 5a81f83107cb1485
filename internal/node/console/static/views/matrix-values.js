// Works out what a cell of the Environments table shows: the stored value of a key or field, or its unpublished
// value if the tray (the user's pending changes) has one.
import { h } from '../lib/dom.js';
import { count, escapeInvisible, size } from '../lib/format.js';
import { edits } from '../lib/tray.js';
import { bytesOf, isText, toEditor } from '../lib/value.js';
import { bidiText } from '../ui/parts.js';
/** @import {Child} from '../lib/dom.js' */
/** @import {Effective, Field} from '../lib/fields.js' */
/** @import {Row} from '../lib/layers.js' */
/** @import {Running} from '../lib/served.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Value} from '../lib/value.js' */

/**
 * One environment's value of a key or field. `from` is the stored entry that supplies it. `id` is the stored value as
 * text, by which cells are compared. If `pending` is set, `content` shows the tray's value instead. `text` is the
 * shown value, unless `content` only describes it. `isForeign` is set if the value comes from another row's key, as
 * the field host of db may from db/host. A field has a `pointer`, and a whole value a media `type`.
 * @typedef {{from: Entry, id: string, content: Child, text?: string, pending?: boolean, isForeign?: boolean,
 *   pointer?: string, type?: string}} Cell
 */

const MAX_SHOWN_LENGTH = 2000;
/** A shorter common start isn't worth an ellipsis. */
const MIN_FOLDED_LENGTH = 6;

/**
 * Returns one environment's cell for a whole key, or undefined if the key is neither stored nor pending there.
 * @param {string} namespace
 * @param {string} key in the environment's own layer, such as prod/pool
 * @param {Entry[]} sources the stored entries in layer order, such as base/pool and prod/pool
 * @param {boolean} isFile
 * @param {Effective} merged the node's answer
 * @returns {Cell | undefined}
 */
export function keyCell(namespace, key, sources, isFile, merged) {
  const supplierKey = merged.error ? sources.at(-1)?.key : merged.key;
  const own = sources.find((entry) => entry.key === supplierKey);
  // null is a pending deletion, and undefined means that no value is pending.
  const pending = edits.item(namespace, key)?.value;
  if (!supplierKey && !pending) return undefined;
  // A key of another row, or a key that exists only in the tray, gets a placeholder with revision 0.
  const from = own ?? { type: 'text/plain', key: supplierKey ?? key, revision: 0 };
  const cell = { from, pending: pending !== undefined, isForeign: Boolean(supplierKey) && !own };

  /** A merged string equals a key of text, and any other merged value a key of JSON. @type {Value | undefined} */
  let stored = merged.value ? { type: 'application/json', text: merged.value } : own;
  if (merged.value?.startsWith('"')) stored = { type: 'text/plain', text: JSON.parse(merged.value) };
  // A file merges all its layers, but any other key has one value.
  const parts = isFile && !merged.value ? sources : [stored ?? []].flat();
  const id = merged.deleted ? '' : JSON.stringify(parts.map(({ type, text, base64 }) => [type, text ?? base64]));
  if (pending === null || (merged.deleted && !pending)) return { ...cell, id, content: remark('Deleted') };
  if (merged.error && !pending && !isFile) return { ...cell, id, content: remark(`Can't be merged: ${merged.error}`) };
  const value = pending ?? stored ?? from;
  return isFile
    ? { ...cell, id, content: lineCount(pending ?? own ?? value) }
    : { ...cell, id, content: preview(value), text: value.text, type: value.type };
}

/**
 * Adds the media type, and quotes around white space, to the values that differ but would look the same.
 * @param {(Cell | undefined)[]} cells @returns {(Cell | undefined)[]}
 */
export const tellApart = (cells) => cells.map((cell) => {
  if (!cell?.text || cell.pending) return cell;
  const { id, text, type } = cell;
  const hasTwin = cells.some((other) => other?.text?.trim() === text.trim() && !other.pending && other.id !== id);
  return hasTwin ? { ...cell, text: `${text === text.trim() ? text : JSON.stringify(text)} (${type})` } : cell;
});

/**
 * Returns one environment's cell for a field of a file, or undefined if the field is neither stored nor pending there.
 * @param {Entry[]} entries the file's stored entries, from all layers
 * @param {Field | undefined} field as merged from the environment's layers
 * @param {Field | undefined} unsaved the same with the tray's change
 * @param {(json: string) => string} display
 * @returns {Cell | undefined}
 */
export function fieldCell(entries, field, unsaved, display) {
  if (!field && !unsaved) return undefined;
  const pending = field?.value !== unsaved?.value || field?.key !== unsaved?.key;
  const own = entries.find((entry) => entry.key === field?.key);
  // A field that exists only in the tray comes from no stored entry, so any entry serves as a placeholder.
  const from = own ?? { ...entries[0], key: field?.key ?? entries[0].key };
  const text = unsaved?.value && display(unsaved.value);
  const content = text === undefined ? remark('Deleted') : truncatedText(text);
  return { from, id: field?.value ?? '', content, text, pending, isForeign: field && !own, pointer: unsaved?.field };
}

/** Removes a JSON string's quotes, unless they show its type or its spaces. @param {string} json */
const unquote = (json) => json.replace(/^"(?!(?:true|false|null|-?[\d.]+)"| |.* [ "])([^\\]+)"$/, '$1');

/**
 * Returns the function that shows one field's values. It keeps all quotes if two values, such as "no" and no, would
 * look the same without them.
 * @param {(string | null | undefined)[]} values @returns {(json: string) => string}
 */
export function displayFor(values) {
  const distinct = [...new Set(values.flatMap((json) => json ?? []))];
  return new Set(distinct.map(unquote)).size < distinct.length ? String : unquote;
}

/**
 * Shows the value of a key or field that readers run instead of the stored value, because a channel serves them a
 * release (an immutable copy of the keys).
 * @param {Running} running @param {Row} row @param {string | null} [fieldText] null if the release lacks the field
 */
export function runningContent({ entry }, row, fieldText) {
  if (fieldText) return truncatedText(fieldText);
  if (!entry || fieldText === null) return remark('Not set');
  return row.hasFields ? remark('Another version') : preview(entry);
}

/** Returns a value as the table shows it. @param {string} text */
export const shownText = (text) =>
  escapeInvisible(text.length > MAX_SHOWN_LENGTH ? `${text.slice(0, MAX_SHOWN_LENGTH)}…` : text);

/** @param {string} text */
const truncatedText = (text) => bidiText(shownText(text));

/**
 * Shows a long value so that its difference from the most similar value of its row is in view. The style sheet
 * replaces their common start with an ellipsis: https://pay.example.org/eu/v2 becomes …eu/v2.
 * @param {string} text @param {(Cell | undefined)[]} cells of the row
 * @param {number} room about how many characters fit a cell
 */
export function foldedText(text, cells, room) {
  const others = cells.flatMap((cell) => cell?.text ?? []).filter((other) => other !== text);
  const commonLength = Math.max(0, ...others.map((other) => commonStartLength(text, other)));
  const showsDifference = text.length <= room || commonLength < room / 2;
  // Fold up to the start of the word that differs, but keep at most 8 equal characters.
  const wordStart = text.slice(0, commonLength).search(/[\p{L}\p{N}_-]{0,8}$/u);
  if (showsDifference || wordStart < MIN_FOLDED_LENGTH) return truncatedText(text);
  const folded = h('span', { class: 'folded' }, h('span', {}, shownText(text.slice(0, wordStart))));
  return h('bdi', {}, folded, shownText(text.slice(wordStart)));
}

/** Returns the length of the whole characters with which both texts start. @param {string} a @param {string} b */
function commonStartLength(a, b) {
  let length = 0;
  for (const character of a.slice(0, MAX_SHOWN_LENGTH)) {
    if (!b.startsWith(character, length)) break;
    length += character.length;
  }
  return length;
}

/** @param {string} text */
export const remark = (text) => h('span', { class: 'remark' }, text);

/** @param {Value} value */
function preview(value) {
  if (!isText(value)) return remark(`Binary, ${size(bytesOf(value).length)}`);
  return value.text ? truncatedText(value.text) : remark('Empty');
}

/** @param {Value} file */
function lineCount(file) {
  if (!isText(file)) return remark(size(bytesOf(file).length));
  return remark(count(toEditor(file.text ?? '').trimEnd().split('\n').length, 'line'));
}
