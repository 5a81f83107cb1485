// Reads and edits the text around a field of a configuration file, for copyField.
import { lineStart } from './outline.js';
/** @import {Outline, Span} from './outline.js' */

/**
 * A text, and the position (span) of each of its fields. In {"db": {"port": 5432}}, the span of /db/port has `start`
 * at "port", and `from` and `to` around 5432. Its `flow` is set, because it stands between brackets. It is also the
 * `last` member of /db. In properties and dotenv files, `spans` has plain names such as db.port.
 * @typedef {{text: string, spans: Outline}} File
 */

/**
 * Matches the first line of a YAML value whose content starts below it. For ` |- # note`, group 1 is ` |-` and group
 * 2 is ` # note`.
 */
export const HEAD = /^((?:[ \t]*(?:[!&]\S*|[|>][\d+-]*))*)([ \t]+#.*)?(?=\n)/;

/**
 * Returns text with the range from `from` to `to` replaced by `middle`.
 * @param {string} text
 * @param {number} from
 * @param {number} to
 * @param {string} middle
 */
export const splice = (text, from, to, middle) => text.slice(0, from) + middle + text.slice(to);

/** @param {string} text @param {{start: number}} span */
export const columnOf = (text, { start }) => start - lineStart(text, start);

/** @param {File} file @param {Span} span */
export const valueText = ({ text }, { from, to }) => text.slice(from, to);

/** Returns the comment after a field's value, or on its first line. @param {File} file @param {Span} span */
export function commentOf(file, span) {
  const head = HEAD.exec(valueText(file, span));
  if (head) return head[2] ?? '';
  const afterValue = file.text.slice(span.to);
  return /^[ \t]+#.*/.exec(afterValue)?.[0] ?? '';
}

/** Returns the comment lines right above a field, unless they start the file. @param {File} file @param {Span} span */
export function commentsAbove({ text }, { start }) {
  const lines = text.slice(0, lineStart(text, start)).split('\n').slice(0, -1);
  const fieldIndent = columnOf(text, { start }) + text.slice(start).search(/\S/);
  const isFieldComment = (/** @type {string} */ line) => /^[ \t]*#/.test(line) && line.search(/\S/) === fieldIndent;
  const beforeComments = lines.findLastIndex((line) => !isFieldComment(line));
  return beforeComments < 0 ? [] : lines.slice(beforeComments + 1).map((line) => line.trim());
}

/** @param {string} text @param {string} lines */
export const appendLines = (text, lines) => `${text}${text && !text.endsWith('\n') ? '\n' : ''}${lines}\n`;

/**
 * Adds a member to an object between braces. Returns undefined if the span has another kind of value.
 * @param {string} text @param {Span} object @param {string} member
 */
export function addFlowMember(text, { from, to, last }, member) {
  if (!text.slice(from, to).trim().startsWith('{')) return undefined;
  const closingBrace = to - 1;
  if (!last) return splice(text, closingBrace, closingBrace, member);
  const beforeLast = text.slice(lineStart(text, last.start), last.start);
  // If the last member doesn't start its line, as in {a: 1}, the new member joins that line.
  if (beforeLast.trim()) return splice(text, last.to, last.to, `, ${member}`);
  // The comment after the last member stays on its line, and a trailing comma is repeated.
  const commaAndComment = /^([ \t]*,)?((?:[ \t]*\/\*.*?\*\/)*(?:[ \t]*(?:\/\/|#).*)?)/;
  const [tail, comma = '', comment = ''] = commaAndComment.exec(text.slice(last.to)) ?? [''];
  return splice(text, last.to, last.to + tail.length, `${comma || ','}${comment}\n${beforeLast}${member}${comma}`);
}
