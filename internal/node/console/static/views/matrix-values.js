// Works out what a cell of the Environments table shows: the stored value of a key or field, or its unpublished
// value if the tray (the user's pending changes) has one.
import { h } from '../lib/dom.js';
import { hasFields } from '../lib/fields.js';
import { count, escapeInvisible, size } from '../lib/format.js';
import { namesOf, outline, syntaxOf } from '../lib/outline.js';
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
 * the field host of db may from db/host.
 * @typedef {{from: Entry, id: string, content: Child, text?: string, pending?: boolean, isForeign?: boolean}} Cell
 */
/** The text of each field, for the files that are already parsed. @typedef {Map<Value, Map<string, string>>} Cache */

const MAX_SHOWN_LENGTH = 2000;
/** A shorter common start isn't worth an ellipsis. */
const MIN_FOLDED_LENGTH = 6;

/**
 * Returns one environment's cell for a whole key, or undefined if the key is neither stored nor pending there.
 * @param {string} namespace
 * @param {string} key in the environment's own layer, such as prod/pool
 * @param {Entry[]} sources the stored entries in layer order, such as base/pool and prod/pool
 * @param {boolean} isFile
 * @param {Effective} [merged] the node's answer, which only a collapsed file such as app.yaml lacks
 * @returns {Cell | undefined}
 */
export function keyCell(namespace, key, sources, isFile, merged = { key: sources.at(-1)?.key }) {
  const supplierKey = merged.error ? sources.at(-1)?.key : merged.key;
  const own = sources.find((entry) => entry.key === supplierKey);
  // null is a pending deletion, and undefined means that no value is pending.
  const pending = edits.item(namespace, key)?.value;
  if (!supplierKey && !pending) return undefined;
  // A key of another row, or one that exists only in the tray, gets a placeholder with revision 0.
  const from = own ?? { type: 'text/plain', key: supplierKey ?? key, revision: 0 };
  const cell = { from, pending: pending !== undefined, isForeign: Boolean(supplierKey) && !own };

  /** @type {Value | undefined} */
  const stored = merged.value ? { type: 'text/plain', text: displayJSON(merged.value) } : own;
  // A file merges all its layers, but any other key has one value.
  const parts = isFile && !merged.value ? sources : [stored ?? []].flat();
  const id = merged.deleted ? '' : JSON.stringify(parts.map(({ type, text, base64 }) => [type, text ?? base64]));
  if (pending === null || (merged.deleted && !pending)) return { ...cell, id, content: remark('Deleted') };
  if (merged.error && !pending && !isFile) return { ...cell, id, content: remark(`Can't be merged: ${merged.error}`) };
  const value = pending ?? stored ?? from;
  return isFile
    ? { ...cell, id, content: lineCount(pending ?? own ?? value) }
    : { ...cell, id, content: preview(value), text: value.text };
}

/**
 * Returns one environment's cell for a field of a file, or undefined if the field is neither stored nor pending there.
 * @param {Entry[]} entries the file's stored entries, from all layers
 * @param {Field | undefined} field as merged from the environment's layers
 * @param {string | undefined} pendingText the result of pendingField
 * @returns {Cell | undefined}
 */
export function fieldCell(entries, field, pendingText) {
  const pending = pendingText !== undefined;
  if (!field && !pending) return undefined;
  const own = entries.find((entry) => entry.key === field?.key);
  // A field that exists only in the tray comes from no stored entry, so any entry serves as a placeholder.
  const from = own ?? { ...entries[0], key: field?.key ?? entries[0].key };

  const storedText = field?.value && displayJSON(field.value);
  const text = pendingText ?? storedText;
  const content = text === undefined ? remark('Deleted') : truncatedText(text);
  return { from, id: field?.value ?? '', content, text, pending, isForeign: field && !own };
}

/**
 * Returns a field's text in the tray, if the tray changes it.
 * @param {string} namespace @param {string} key @param {string} pointer @param {Cache} cache
 */
export function pendingField(namespace, key, pointer, cache) {
  const item = edits.item(namespace, key);
  if (!item?.value) return undefined;
  const before = item.base ? fieldText(key, item.base, pointer, cache) : undefined;
  const after = fieldText(key, item.value, pointer, cache);
  return before === after ? undefined : after;
}

/**
 * Returns a field's value as it is written in a file, or undefined if the file lacks the field.
 * @param {string} key @param {Value} file @param {string} pointer @param {Cache} cache
 */
function fieldText(key, file, pointer, cache) {
  let texts = cache.get(file);
  if (!texts) {
    texts = new Map();
    const text = toEditor(file.text ?? '');
    const spans = outline(text, syntaxOf(key, file.type) ?? 'json');
    for (const [field, { from, to }] of spans) texts.set(field, text.slice(from, to).trim());
    cache.set(file, texts);
  }
  // Properties and dotenv files name a field db.host instead of /db/host, so try both forms.
  return texts.get(pointer) ?? texts.get(namesOf(pointer).join('.'));
}

/** Removes the quotes of a JSON string, unless it could be mistaken for another type. @param {string} json */
const displayJSON = (json) => json.replace(/^"(?!(?:true|false|null|-?[\d.]+)")([^\\]+)"$/, '$1');

/**
 * Shows the value of a key, or of its field `pointer`, that readers run instead of the stored value, because a
 * channel serves them a release (an immutable copy of the keys).
 * @param {Running} running @param {Row} row @param {string} [pointer]
 */
export function runningContent({ entry, fields }, row, pointer) {
  if (pointer !== undefined) {
    const json = fields?.[pointer];
    return json ? truncatedText(displayJSON(json)) : remark('Not set');
  }
  if (!entry) return remark('Not set');
  return hasFields(row) ? remark('Another version') : preview(entry);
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
  const lines = toEditor(file.text ?? '').trimEnd().split('\n');
  return remark(count(lines.length, 'line'));
}
