// Shows text with line numbers and colours.
import { h } from '../lib/dom.js';
import { toEditor } from '../lib/value.js';
import { highlight } from './syntax.js';

/** Longer texts are shown without numbers and colours. */
const MAX_LINES = 1000;
const MAX_LENGTH = 64 * 1024;
const MAX_HANGING_INDENT = 16;

/**
 * Gives a wrapped line a hanging indent, so that YAML's structure stays readable.
 * @template {HTMLElement} E
 * @param {E} element a block
 * @param {string} line
 */
export function setHangingIndent(element, line) {
  element.style.setProperty('--hang', `${Math.min(Math.max(0, line.search(/[^ ]/)) + 2, MAX_HANGING_INDENT)}ch`);
  return element;
}

/**
 * Returns a block that shows text, highlighted for its media type.
 * @param {string} text
 * @param {string} type
 * @param {{line?: number}} [options] a line to mark and scroll to
 */
export function codeBlock(text, type, { line = 0 } = {}) {
  const displayText = toEditor(text).replace(/\n$/, '');
  const lines = displayText.split('\n', Math.max(MAX_LINES, line) + 1);
  const draw = (/** @type {string} */ one) =>
    setHangingIndent(h('span', { class: 'line' }, highlight(one, type), '\n'), one);
  const plain = displayText.length > MAX_LENGTH || lines.length > MAX_LINES;
  const block = h('pre', { class: 'code' }, plain ? displayText : lines.map(draw));
  if (!(line >= 1 && line <= lines.length)) return block;
  let marked = block.children[line - 1];
  if (plain) {
    // Plain text has no element for each line, so wrap just the line to mark.
    const start = lines.slice(0, line - 1).reduce((sum, one) => sum + one.length + 1, 0);
    const end = start + lines[line - 1].length;
    marked = h('span', {}, lines[line - 1]);
    block.replaceChildren(displayText.slice(0, start), marked, displayText.slice(end));
  }
  marked.classList.add('sought');
  requestAnimationFrame(() => marked.scrollIntoView({ block: 'center' }));
  return block;
}
