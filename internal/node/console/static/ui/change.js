// Shows the difference between two values: side by side, or in one column where space is short.
import { align, commonEnds, splitLines } from '../lib/diff.js';
import { h } from '../lib/dom.js';
import { count, size } from '../lib/format.js';
import { currentRoute } from '../lib/route.js';
import { isSensitive } from '../lib/sensitive.js';
import { BOM, bytesOf, endingOf, isText, sameValue, withoutEnding } from '../lib/value.js';
import { hang } from './code.js';
import { concealed } from './mask.js';
import { author, badge, button, isolated } from './parts.js';
import { highlight } from './syntax.js';
/** @import {Row} from '../lib/diff.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {Change} from '../lib/store.js' */
/** @import {Value} from '../lib/value.js' */

const CONTEXT_LINES = 2;
const ROWS_AT_ONCE = 300;
const MAX_MARKED_LINE = 20_000;
/** @type {Record<string, string>} */
const ENDINGS = { '\n': 'LF', '\r\n': 'CRLF', '\r': 'CR', '': 'no newline' };

/**
 * The namespace defaults to that of the address. `labels` name the two sides. `sensitive` masks a change of any key.
 * @param {Change} change @param {Child} [title] @param {{labels?: [Child, Child], sensitive?: boolean}} [options]
 */
export function changeCard({ namespace = currentRoute().namespace, key, before, after }, title = h('code', {}, isolated(key)), options = {}) {
  const { labels = [labelOf(before, 'Before'), labelOf(after, 'After')], sensitive } = options;
  const same = sameValue(before, after);
  const kind = (same && badge('unchanged')) || (!before && badge('created', 'ok')) || (!after && badge('deleted', 'danger')) || badge('modified');
  const retyped = before && after && before.type !== after.type;
  const draw = () => difference(before, after, labels);
  return h('div', { class: 'card change' },
    h('div', { class: 'card-head row spread' }, h('span', {}, title), kind),
    retyped && h('p', { class: 'card-head row small' }, 'Media type', h('del', {}, before.type), '→', h('ins', {}, after.type)),
    !same && (sensitive || isSensitive(namespace, key) ? concealed(key, draw) : draw()));
}

/** @param {(Value & {revision?: number, by?: string}) | null | undefined} value @param {string} fallback @returns {Child} */
function labelOf(value, fallback) {
  return value?.revision ? [`Revision ${value.revision}`, value.by && ' · ', value.by && author(value.by)] : fallback;
}

/** @param {Value | null | undefined} before @param {Value | null | undefined} after @param {Child[]} labels */
function difference(before, after, labels) {
  if ([before, after].some((value) => value && !isText(value))) {
    const sizes = [before, after].map((value) => (value ? size(bytesOf(value).length) : 'absent'));
    return h('p', { class: 'padded muted' }, `Binary value: ${sizes.join(' → ')}`);
  }
  const [a, b] = [before, after].map((value) => splitLines(value?.text ?? ''));
  const type = (after ?? before)?.type ?? '';
  /** @param {Row} row */
  const draw = ({ left, right, same }) => h('div', { class: 'diff-row' },
    side(same ? 'span' : 'del', left, a[left], b[right], type), side(same ? 'span' : 'ins', right, b[right], a[left], type));
  return h('div', { class: before && after ? 'diff split' : 'diff', tabindex: -1 },
    before && after && h('div', { class: 'diff-labels' }, labels.map((label) => h('span', {}, label))),
    drawRows(align(a, b), draw, true));
}

/**
 * Draws the first rows. Buttons stand for the rest and, with fold, for rows far from a change. One that hides a change has the class `unseen`.
 * @param {Row[]} rows @param {(row: Row) => HTMLElement} draw @param {boolean} fold
 * @returns {HTMLElement[]}
 */
function drawRows(rows, draw, fold) {
  /** @param {Row[]} hidden @param {string} noun @param {boolean} foldAgain */
  function expander(hidden, noun, foldAgain) {
    const control = button(`Show ${count(hidden.length, noun)}`, () => {
      control.parentElement?.focus({ preventScroll: true });
      control.replaceWith(...drawRows(hidden, draw, foldAgain));
    }, hidden.every((row) => row.same) ? 'fold' : 'fold unseen');
    return control;
  }
  const far = (/** @type {number} */ i) => rows.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).every((row) => row.same);
  const drawn = [];
  let at = 0;
  while (at < rows.length && drawn.length < ROWS_AT_ONCE) {
    let end = at;
    while (fold && end < rows.length && far(end)) end++;
    drawn.push(end > at + 1 ? expander(rows.slice(at, end), 'unchanged line', false) : draw(rows[at]));
    at = Math.max(end, at + 1);
  }
  return at < rows.length ? [...drawn, expander(rows.slice(at), 'more line', fold)] : drawn;
}

/** @param {'span' | 'del' | 'ins'} tag @param {number} index @param {string | undefined} line @param {string | undefined} other @param {string} type */
function side(tag, index, line, other, type) {
  if (line === undefined) return h('span', { class: 'absent' });
  const text = withoutEnding(line);
  if (other === undefined || other === line) return hang(h(tag, { 'data-line': index + 1 }, highlight(text, type)), text);
  return hang(h(tag, { 'data-line': index + 1 },
    line.startsWith(BOM) && !other.startsWith(BOM) && h('small', {}, 'BOM'),
    markWords(text, withoutEnding(other), type),
    endingOf(line) !== endingOf(other) && h('small', {}, ENDINGS[endingOf(line)])), text);
}

/** Marks the words of text that differ from other. @param {string} text @param {string} other @param {string} type */
function markWords(text, other, type) {
  if (text.length + other.length > MAX_MARKED_LINE) return text;
  const [words, otherWords] = [text, other].map((line) => line.match(/[\p{L}\p{M}\p{N}]+|./gsu) ?? []);
  const { head, tail } = commonEnds(words, otherWords);
  const middle = words.slice(head, words.length - tail).join('');
  return [...highlight(words.slice(0, head).join(''), type), middle && h('mark', {}, middle), words.slice(words.length - tail).join('')];
}
