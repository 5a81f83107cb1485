// The editor's bar for finding and replacing plain text.
import { fill, h } from '../lib/dom.js';
import { button } from './parts.js';
/** @import {CodeEditor} from './editor.js' */

/** The limit for counting and selecting matches. "Replace all" has no limit. */
const MAX_MATCHES = 10_000;

export class FindBar {
  query = h('input', {
    'class': 'mono', 'aria-label': 'Find', 'placeholder': 'Find', 'spellcheck': 'false', 'oninput': () => this.restart()
  });
  replacement = h('input', {
    'class': 'mono', 'aria-label': 'Replace with', 'placeholder': 'Replace with', 'spellcheck': 'false'
  });
  matchCase = h('input', { type: 'checkbox', onchange: () => this.restart() });
  matchCount = h('span', { role: 'status', class: 'muted small tally' });
  /** Where each match starts. @type {number[]} */
  matches = [];

  /** @param {CodeEditor} editor */
  constructor(editor) {
    this.editor = editor;
    this.element = h('div', { class: 'editor-find', hidden: true, onkeydown: (event) => this.handleKey(event) },
      h('div', { class: 'row' }, this.query, this.matchCount,
        button('Previous', () => this.selectMatch(-1), 'quiet'), button('Next', () => this.selectMatch(1), 'quiet'),
        h('label', { class: 'row small muted' }, this.matchCase, 'Match case')),
      h('div', { class: 'row' }, this.replacement,
        button('Replace', () => this.replaceOne(), 'quiet'), button('Replace all', () => this.replaceAll(), 'quiet'),
        button('Close', () => this.close(), 'quiet')));
  }

  // The search text as a literal pattern, or undefined if the bar is closed or empty.
  get pattern() {
    const searchText = this.element.hidden ? '' : this.query.value;
    if (!searchText) return undefined;
    const escaped = searchText.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
    return RegExp(escaped, this.matchCase.checked ? 'g' : 'gi');
  }

  /** @param {string} [searchText] by default the selected text */
  open(searchText) {
    const { text, input: { selectionStart, selectionEnd } } = this.editor;
    const selected = text.slice(selectionStart, selectionEnd);
    this.query.value = searchText ?? (/^.{1,200}$/.test(selected) ? selected : this.query.value);
    this.element.hidden = false;
    this.restart();
    this.query.focus({ preventScroll: true });
    this.query.select();
  }

  close() {
    this.element.hidden = true;
    this.search();
    this.editor.input.focus({ preventScroll: true });
  }

  /** @param {KeyboardEvent} event */
  handleKey(event) {
    if (event.key === 'Escape') this.close();
    if (event.key !== 'Enter' || event.ctrlKey || event.metaKey || !(event.target instanceof HTMLInputElement)) return;
    event.preventDefault();
    if (event.target === this.replacement) this.replaceOne();
    else this.selectMatch(event.shiftKey ? -1 : 1);
  }

  // Finds the matches again and redraws, without moving the selection.
  search() {
    const { pattern, editor } = this;
    this.matches = [];
    for (const { index } of pattern ? editor.text.matchAll(pattern) : []) {
      this.matches.push(index);
      if (this.matches.length === MAX_MATCHES) break;
    }
    this.updateCount();
    editor.draw();
  }

  updateCount() {
    const { length } = this.matches;
    const all = `${length.toLocaleString('en')}${length === MAX_MATCHES ? '+' : ''}`;
    const at = this.matches.indexOf(this.editor.input.selectionStart) + 1;
    fill(this.matchCount, this.query.value && (at ? `${at} of ${all}` : `${all} found`));
  }

  // Searches, and selects the first match from the cursor on.
  restart() {
    this.search();
    this.selectMatch(0);
  }

  /**
   * Selects the previous (-1) or next (1) match. With 0, a match at the cursor qualifies too.
   * @param {-1 | 0 | 1} direction
   */
  selectMatch(direction) {
    const { matches, editor } = this;
    const { selectionStart, selectionEnd } = editor.input;
    const start = direction < 0
      ? matches.findLast((at) => at < selectionStart) ?? matches.at(-1)
      : matches.find((at) => at >= (direction ? selectionEnd : selectionStart)) ?? matches.at(0);
    if (start !== undefined) editor.select(start, start + this.query.value.length);
    this.updateCount();
  }

  // Replaces the selection if it is a match, and selects the next match.
  replaceOne() {
    const { selectionStart: from, selectionEnd: to } = this.editor.input;
    if (this.matches.includes(from) && to - from === this.query.value.length) {
      this.editor.replace(from, to, this.replacement.value);
    }
    this.selectMatch(0);
  }

  replaceAll() {
    const { pattern, editor, matches: [first] } = this;
    if (!pattern || first === undefined) return;
    // Passing a function keeps patterns such as $& in the replacement literal.
    editor.replace(0, editor.text.length, editor.text.replace(pattern, () => this.replacement.value));
    editor.select(first);
  }

  /** Returns a line with its matches marked, if it has any. @param {string} line @param {number} start its offset */
  markMatches(line, start) {
    if (this.matches.length === 0) return undefined;
    const parts = [];
    let done = 0;
    for (const { 0: text, index } of line.matchAll(/** @type {RegExp} */ (this.pattern))) {
      parts.push(line.slice(done, index),
        h('mark', { class: start + index === this.editor.input.selectionStart && 'current' }, text));
      done = index + text.length;
    }
    return parts.length > 0 ? [...parts, line.slice(done)] : undefined;
  }
}
