// Shows and edits text with line numbers and colours.
import { fill, h } from '../lib/dom.js';
import { toEditor } from '../lib/value.js';
import { highlight } from './syntax.js';

/** Longer texts are shown without numbers and colours. */
const MAX_LINES = 1000;
const MAX_LENGTH = 64 * 1024;

/** @param {string} text @param {string} type */
function numberedLines(text, type) {
  const lines = text.split('\n', MAX_LINES + 1);
  if (text.length > MAX_LENGTH || lines.length > MAX_LINES) return undefined;
  return lines.map((line) => h('span', { class: 'line' }, highlight(line, type), '\n'));
}

/** @param {string} text @param {string} type */
export function codeBlock(text, type) {
  const shown = toEditor(text).replace(/\n$/, '');
  return h('pre', { class: 'code' }, numberedLines(shown, type) ?? shown);
}

/** A transparent text area over a coloured copy of its text. Undo, selection and input methods stay native. */
export function codeEditor() {
  const input = h('textarea', { 'class': 'code', 'aria-label': 'Value', 'spellcheck': 'false', 'autocapitalize': 'off', 'autocomplete': 'off' });
  const copy = h('pre', { 'class': 'code', 'aria-hidden': 'true' });
  const element = h('div', { class: 'editor card' }, copy, input);

  /** @param {string} type */
  function paint(type) {
    const lines = numberedLines(input.value, type);
    element.classList.toggle('coloured', Boolean(lines));
    fill(copy, lines);
  }

  return { element, input, paint };
}
