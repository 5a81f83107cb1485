// Shows the difference between two values: side by side, or in one column where space is short.
import { align, compareWords, splitLines } from '../lib/diff.js';
import { h } from '../lib/dom.js';
import { count, escapeInvisible, size } from '../lib/format.js';
import { currentRoute } from '../lib/route.js';
import { isSensitive } from '../lib/sensitive.js';
import { revealEntry } from '../lib/store.js';
import { BOM, bytesOf, decodeText, endingOf, hexDump, sameValue, withoutEnding } from '../lib/value.js';
import { setHangingIndent } from './code.js';
import { revealOnClick } from './mask.js';
import { author, badge, bidiText, button } from './parts.js';
import { highlight } from './syntax.js';
/** @import {Row} from '../lib/diff.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {Change} from '../lib/store.js' */
/** @import {Value} from '../lib/value.js' */

const CONTEXT_LINES = 2;
const ROWS_AT_ONCE = 300;
/** A changed line shows this many characters on each side of a change, if it has many more. */
const CONTEXT_CHARACTERS = 60;
/** In a line with more equal and changed parts than this, the rest is marked as one change. */
const MAX_PARTS = 500;
/** Matches a Latin letter next to a Cyrillic or Greek one, which may be a lookalike. */
const MIXED_SCRIPTS = /\p{sc=Latin}[\p{sc=Cyrillic}\p{sc=Greek}]|[\p{sc=Cyrillic}\p{sc=Greek}]\p{sc=Latin}/u;
/** @type {Record<string, string>} */
const ENDINGS = { '\n': 'LF', '\r\n': 'CRLF', '\r': 'CR', '': 'no newline' };

/**
 * Returns a card with the diff of one key. The namespace defaults to the current route's. `labels` names the two
 * sides. `sensitive` masks the diff even if the key isn't sensitive.
 * @param {Change} change
 * @param {Child} [title]
 * @param {{labels?: [Child, Child], sensitive?: boolean}} [options]
 */
export function changeCard(
  { namespace = currentRoute().namespace, key, before, after },
  title = h('code', {}, bidiText(escapeInvisible(key))),
  options = {}
) {
  const { labels = [labelOf(before, 'Before'), labelOf(after, 'After')], sensitive } = options;
  // A hidden value is sensitive and came without its contents, so two hidden values are compared by revision.
  const same = sameValue(before, after) || (before?.hidden && after?.hidden && before.revision === after.revision);
  const kind = (same && badge('unchanged')) || (!before && badge('created', 'ok'))
    || (!after && badge('deleted', 'danger')) || badge('modified');
  const typeChanged = before && after && before.type !== after.type;
  const fetched = async () =>
    drawDiff(await revealEntry(namespace, key, before), await revealEntry(namespace, key, after), labels);
  return h('div', { class: 'card change' },
    h('div', { class: 'card-head row spread' }, h('span', {}, title), kind),
    typeChanged && h('p', { class: 'card-head row small' }, 'Media type', h('del', {}, before.type), '→',
      h('ins', {}, after.type)),
    !same && (sensitive || isSensitive(namespace, key)
      ? revealOnClick(key, fetched)
      : drawDiff(before, after, labels)));
}

/**
 * Returns the heading of one side of a diff, such as "Revision 7 · bob".
 * @param {(Value & {revision?: number, by?: string}) | null | undefined} value
 * @param {string} fallback
 * @returns {Child}
 */
function labelOf(value, fallback) {
  return value?.revision ? [`Revision ${value.revision}`, value.by && ' · ', value.by && author(value.by)] : fallback;
}

/**
 * Draws the diff of two values, as text or as hex dumps.
 * @param {Value | null | undefined} before
 * @param {Value | null | undefined} after
 * @param {Child[]} labels
 */
function drawDiff(before, after, labels) {
  const values = [before, after];
  // An absent value counts as empty text. decodeText returns nothing for a binary value.
  const [oldSide, newSide] = values.map((value) => (value ? decodeText(value) : { encoding: '', text: '' }));
  const encodingChanged = oldSide && newSide && before && after && oldSide.encoding !== newSide.encoding;
  // Also use hex if different bytes decode to the same text, which some encodings allow.
  const asHex = !oldSide || !newSide || (oldSide.text === newSide.text && !encodingChanged
    && (before?.base64 ?? before?.text ?? '') !== (after?.base64 ?? after?.text ?? ''));
  const [a, b] = (asHex ? values.map((value) => (value ? hexDump(value) : '')) : [oldSide.text, newSide.text])
    .map(splitLines);
  const type = asHex ? '' : (after ?? before)?.type ?? '';
  /**
   * Draws one row. `left` and `right` index the old lines (a) and the new lines (b), and are negative for a side
   * without a line.
   * @param {Row} row
   */
  function draw({ left, right, same }) {
    // Strip line endings, and a byte order mark in the first row. drawSide labels those instead.
    const [oldLine, newLine] = [a[left], b[right]]
      .map((text) => text && withoutEnding(text).replace(/^\uFEFF/, left > 0 || right > 0 ? BOM : ''));
    const parts = same || left < 0 || right < 0 ? undefined : compareWords(oldLine, newLine);
    const content = (/** @type {number} */ side) =>
      (parts ? drawChangedWords(parts, side, type) : highlight(escapeInvisible([oldLine, newLine][side] ?? ''), type));
    return h('div', { class: 'diff-row' }, drawSide(same ? 'span' : 'del', left, a[left], b[right], content(0)),
      drawSide(same ? 'span' : 'ins', right, b[right], a[left], content(1)));
  }
  const encoding = newSide?.encoding || oldSide?.encoding;
  return [
    asHex && h('p', { class: 'card-head row small' },
      `Binary value: ${values.map((value) => (value ? size(bytesOf(value).length) : 'absent')).join(' → ')}`),
    !asHex && (encodingChanged || encoding !== 'utf-8')
      && h('p', { class: 'card-head row small' }, 'Encoding',
        encodingChanged ? [h('del', {}, oldSide.encoding), '→', h('ins', {}, newSide.encoding)] : ` ${encoding}`),
    // A binary value that is created or deleted shows only its size.
    (!asHex || (before && after)) && h('div', { class: before && after ? 'diff split' : 'diff', tabindex: -1 },
      before && after && h('div', { class: 'diff-labels' }, labels.map((label) => h('span', {}, label))),
      drawRows(align(a, b), draw, true)),
  ];
}

/**
 * Draws the first rows, and a button that expands the rest. With `fold`, it also collapses rows far from a change. A
 * button that hides a change has the class `unseen`, which keeps a rollout's Approve button disabled.
 * @param {Row[]} rows
 * @param {(row: Row) => HTMLElement} draw
 * @param {boolean} fold
 * @returns {HTMLElement[]}
 */
function drawRows(rows, draw, fold) {
  /**
   * Returns a button that replaces itself with the hidden rows.
   * @param {Row[]} hidden
   * @param {string} noun
   * @param {boolean} foldAgain
   */
  function expander(hidden, noun, foldAgain) {
    const control = button(`Show ${count(hidden.length, noun)}`, () => {
      control.parentElement?.focus({ preventScroll: true });
      control.replaceWith(...drawRows(hidden, draw, foldAgain));
    }, hidden.every((row) => row.same) ? 'fold' : 'fold unseen');
    return control;
  }
  const isFarFromChange = (/** @type {number} */ i) =>
    rows.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).every((row) => row.same);
  const drawn = [];
  let at = 0;
  while (at < rows.length && drawn.length < ROWS_AT_ONCE) {
    let end = at;
    while (fold && end < rows.length && isFarFromChange(end)) end++;
    // Collapse only two or more rows, because the button takes a row itself.
    drawn.push(end > at + 1 ? expander(rows.slice(at, end), 'unchanged line', false) : draw(rows[at]));
    at = Math.max(end, at + 1);
  }
  return at < rows.length ? [...drawn, expander(rows.slice(at), 'more line', fold)] : drawn;
}

/**
 * Draws one side of a diff row, and labels a BOM or line ending that differs from the other side.
 * @param {'span' | 'del' | 'ins'} tag
 * @param {number} index
 * @param {string | undefined} line
 * @param {string | undefined} other
 * @param {Child} content
 */
function drawSide(tag, index, line, other, content) {
  if (line === undefined) return h('span', { class: 'absent' });
  return setHangingIndent(h(tag, { 'data-line': index + 1 },
    index === 0 && line.startsWith(BOM) && !other?.startsWith(BOM) && h('small', {}, 'BOM'),
    content,
    other !== undefined && endingOf(line) !== endingOf(other) && h('small', {}, ENDINGS[endingOf(line)])), line);
}

/**
 * Draws one side of a changed line, with its different words marked. Each part is a pair: the old text (side 0) and
 * the new text (side 1).
 * @param {string[][]} parts
 * @param {number} side
 * @param {string} type
 */
function drawChangedWords(parts, side, type) {
  const rest = parts.slice(MAX_PARTS - 1);
  const limitedParts = rest.length > 1
    ? [...parts.slice(0, MAX_PARTS - 1), [0, 1].map((one) => rest.map((part) => part[one]).join(''))]
    : parts;
  return limitedParts.flatMap((part, i) => {
    const text = part[side];
    // Parts at odd indexes differ. If both sides look alike, spell out white space and all characters beyond ASCII.
    if (i % 2 === 1) {
      return text
        && h('mark', {}, looksAlike(part)
          ? escapeInvisible(text, /[^\t -~]/gu).replaceAll(' ', '␣').replaceAll('\t', '⇥')
          : escapeInvisible(text));
    }
    // This part is unchanged. If it is long, show only its ends, with a button for the middle.
    if (text.length <= 4 * CONTEXT_CHARACTERS) {
      return i === 0 ? highlight(escapeInvisible(text), type) : escapeInvisible(text);
    }
    const [head, middle, tail] = [
      [0, CONTEXT_CHARACTERS], [CONTEXT_CHARACTERS, -CONTEXT_CHARACTERS], [-CONTEXT_CHARACTERS]
    ].map((range) => escapeInvisible(text.slice(...range)));
    const control = button(`… ${count(middle.length, 'unchanged character')} …`, () => control.replaceWith(middle),
      'fold inline');
    return [head, control, tail];
  });
}

/**
 * Reports whether two texts differ only in white space, in how they compose letters, or perhaps in lookalike letters.
 * @param {string[]} texts
 */
function looksAlike(texts) {
  const [a, b] = texts.map((text) => text.normalize('NFKC').replace(/\s/g, ''));
  return a === b || texts.some((text) => MIXED_SCRIPTS.test(text));
}
