// Finds the part of a field's value that typing may replace, without a change of the field's type or of other fields.
/** @import {Span, Syntax} from './outline.js' */

/** Matches YAML's tags and anchors at the start of a value, such as `!!str` and `&pool`. */
const YAML_PROPERTIES = /^(?:[!&]\S*\s*)+/;
/** Matches a whole string, and captures its opening quotes. */
const QUOTED = /^("{3}|'{3}|"|').*\1$/;

/**
 * Returns the range of a value without its quotes, tag and anchor: without them, a typed 1.10 would be a number, or
 * break an alias. Returns undefined for a value that is missing or has several lines, where typing would break the file.
 * @param {string} text @param {Span} span @param {Syntax} syntax
 */
export function typedRange(text, span, syntax) {
  const written = text.slice(span.from, span.to).trimEnd();
  let value = written.trimStart();
  if (syntax === 'yaml') value = value.replace(YAML_PROPERTIES, '');
  if (value === '' || written.includes('\n')) return undefined;
  const to = span.from + written.length;
  const quotes = QUOTED.exec(value)?.[1] ?? '';
  return { from: to - value.length + quotes.length, to: to - quotes.length };
}
