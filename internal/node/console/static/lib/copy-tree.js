// Copies a field's text into a JSON or YAML file, for copyField. A field is a JSON pointer, such as /db/port. Its Span
// has the offsets of its name (`start`) and value (`from`, `to`), and the span of its `last` member.
import {
  HEAD, addFlowMember, appendLines, columnOf, commentOf, commentsAbove, splice, valueText
} from './field-text.js';
import { lineEnd, parentOf } from './outline.js';
/** @import {File} from './field-text.js' */
/** @import {Span, Syntax} from './outline.js' */

/**
 * Where a field goes in the target. To copy /db/pool/size into a file that has only /db, `pointer` and `span` are
 * those of /db, and `missingNames` is ['pool', 'size']. If the target has the field, they are the field's own, and
 * no name is missing.
 * @typedef {{pointer: string, span: Span, missingNames: (string | undefined)[]}} Destination
 */

const DEFAULT_INDENT = 2;

/**
 * Returns the target's text with the field and its missing parents, or undefined if it can't copy safely.
 * @param {string} field @param {File} source @param {File} target @param {Syntax} syntax
 */
export function copyIntoTree(field, source, target, syntax) {
  const sourceSpan = /** @type {Span} */ (source.spans.get(field));
  const destination = findDestination(field, source, target);
  const { pointer, span, missingNames } = destination;
  const isNewField = missingNames.length > 0;
  const needsNewParent = missingNames.length > 1;
  // A new parent object would shadow an object that the merge key (<<) provides.
  if (needsNewParent && syntax === 'yaml' && target.spans.has(`${pointer}/<<`)) return undefined;

  const goesBetweenBraces = span.flow || (isNewField && valueText(target, span).trim().startsWith('{'));
  if (goesBetweenBraces) return copyBetweenBraces(bareValue(source, sourceSpan), target.text, destination, syntax);
  if (!isNewField) return replaceIndented(source, sourceSpan, target, destination);
  if (syntax === 'json' || !takesIndentedMember(target, span)) return undefined;
  return insertIndented(source, sourceSpan, target, destination);
}

/** @param {string} field @param {File} source @param {File} target @returns {Destination} */
function findDestination(field, source, target) {
  const missingNames = [];
  let pointer = field;
  while (!target.spans.has(pointer)) {
    missingNames.unshift(source.spans.get(pointer)?.name);
    pointer = parentOf(pointer);
  }
  return { pointer, span: /** @type {Span} */ (target.spans.get(pointer)), missingNames };
}

/** Returns a value without leading blanks or the comment on its first line. @param {File} file @param {Span} span */
const bareValue = (file, span) => valueText(file, span).replace(HEAD, '$1').replace(/^[ \t]*/, '');

/**
 * Sets a field of an object such as {a: 1}.
 * @param {string} value @param {string} text @param {Destination} destination @param {Syntax} syntax
 */
function copyBetweenBraces(value, text, { span, missingNames }, syntax) {
  if (syntax !== 'json') {
    // Only these YAML values can stand between braces.
    const isQuotedOrBracketed = /^["'[{]/.test(value);
    const isPlainLine = /^[^\n,?[\]{}|>]+$/.test(value);
    if (!isQuotedOrBracketed && !isPlainLine) return undefined;
  }
  if (missingNames.length > 0) {
    // Missing parents nest, so the names a and b give `a: {b: value}`.
    const closingBraces = '}'.repeat(missingNames.length - 1);
    return addFlowMember(text, span, `${missingNames.join(': {')}: ${value}${closingBraces}`);
  }
  // A member without a colon, such as a in YAML's {a, b}, has no value to replace.
  if (!text.slice(span.start, span.from).includes(':')) return undefined;
  return splice(text, span.from, span.to, value);
}

/**
 * Reports whether a YAML field is an indented object, or has no value yet. A list or a plain value can't take a member.
 * @param {File} file @param {Span} span
 */
function takesIndentedMember(file, span) {
  if (!span.last) return valueText(file, span).trim() === '';
  const isList = span.last.name === '';
  return !isList && !span.last.flow;
}

/**
 * Replaces a field's value in indented YAML. The field keeps the target's comment.
 * @param {File} source @param {Span} sourceSpan @param {File} target @param {Destination} destination
 */
function replaceIndented(source, sourceSpan, target, destination) {
  const { text } = target;
  const { span } = destination;
  const value = reindentedValue(source, sourceSpan, nameColumn(text, destination));
  const edited = splice(text, span.from, lineEnd(text, span.to), withComment(value, commentOf(target, span)));
  return withFinalNewline(edited, value);
}

/**
 * Adds a field and its missing parents to indented YAML. The field brings its comments from the source.
 * @param {File} source @param {Span} sourceSpan @param {File} target @param {Destination} destination
 */
function insertIndented(source, sourceSpan, { text }, destination) {
  const { pointer, span: ancestor, missingNames } = destination;
  // Indent like the ancestor's existing members.
  const ancestorColumn = nameColumn(text, destination);
  let column = ancestor.last ? columnOf(text, ancestor.last) : ancestorColumn + DEFAULT_INDENT;
  const indentWidth = pointer ? column - ancestorColumn : DEFAULT_INDENT;

  const lines = [];
  for (const parentName of missingNames.slice(0, -1)) {
    lines.push(`${' '.repeat(column)}${parentName}:`);
    column += indentWidth;
  }
  const indent = ' '.repeat(column);
  const comments = sourceSpan.flow ? [] : commentsAbove(source, sourceSpan);
  for (const comment of comments) lines.push(indent + comment);
  const value = reindentedValue(source, sourceSpan, column);
  lines.push(`${indent}${missingNames.at(-1)}:${withComment(value, commentOf(source, sourceSpan))}`);

  const fileHasNoFields = !pointer && !ancestor.last;
  if (fileHasNoFields) return appendLines(text, lines.join('\n'));
  const end = lineEnd(text, ancestor.to);
  return withFinalNewline(splice(text, end, end, `\n${lines.join('\n')}`), value);
}

/**
 * Returns the column of the destination's name. The root's column is negative, so that its members default to 0.
 * @param {string} text @param {Destination} destination
 */
const nameColumn = (text, { pointer, span }) => (pointer ? columnOf(text, span) : -DEFAULT_INDENT);

/**
 * Returns the text to follow a field's colon, with its later lines shifted for a name in `column`.
 * @param {File} source @param {Span} span @param {number} column
 */
function reindentedValue(source, span, column) {
  const shift = column - columnOf(source.text, span);
  const value = bareValue(source, span)
    .replace(/\n( *)(?=.)/g, (_, blanks) => `\n${' '.repeat(Math.max(0, blanks.length + shift))}`);
  const firstLineIsEmpty = /^(\n|$)/.test(value);
  return firstLineIsEmpty ? value : ` ${value}`;
}

/** @param {string} value @param {string} comment */
function withComment(value, comment) {
  // A block's comment goes on its first line, because after the block it would become part of the value.
  if (HEAD.test(value)) return value.replace('\n', () => `${comment}\n`);
  return value + comment;
}

/** Ends a file with a newline if the copied value has several lines. @param {string} text @param {string} value */
const withFinalNewline = (text, value) => (value.includes('\n') && !text.endsWith('\n') ? `${text}\n` : text);
