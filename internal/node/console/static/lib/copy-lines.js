// Copies a field's text into a properties or dotenv file, for copyField. A field is a plain name, such as db.port.
import { appendLines, commentsAbove, splice, valueText } from './field-text.js';
import { lineEnd } from './outline.js';
/** @import {File} from './field-text.js' */
/** @import {Syntax} from './outline.js' */

const EXPORT = /^[ \t]*export[ \t]/;

/**
 * Returns the target's text with the field, or undefined if it can't copy safely.
 * @param {string} field @param {File} source @param {File} target @param {Syntax} syntax
 */
export function copyIntoLines(field, source, target, syntax) {
  const sourceSpans = spansOfField(field, source);
  const oldSpans = spansOfField(field, target);
  let lines = sourceSpans.map(({ start, to }) => source.text.slice(start, lineEnd(source.text, to))).join('\n');
  if (oldSpans.length === 0) {
    if (syntax === 'properties' && hasParentOrChild(field, target)) return undefined;
    if (syntax === 'dotenv' && mostlyExports(target) && !EXPORT.test(lines)) lines = `export ${lines.trimStart()}`;
    return appendLines(target.text, [...commentsAbove(source, sourceSpans[0]), lines].join('\n'));
  }

  const [first, ...others] = oldSpans;
  // Replace only the value of an existing variable, so that its `export` and its comment stay.
  if (syntax === 'dotenv') return splice(target.text, first.from, first.to, valueText(source, sourceSpans[0]));
  // Replace the first old line and delete the others, each with the newline before it. Working backwards keeps the
  // remaining offsets valid.
  let { text } = target;
  for (const { start, to } of others.reverse()) text = splice(text, start - 1, to, '');
  return splice(text, first.start, first.to, lines);
}

/**
 * Returns the positions of a field's lines, in order. A list has one line for each item, such as hosts[0].
 * @param {string} field @param {File} file
 */
function spansOfField(field, { spans }) {
  const found = [];
  for (const [name, span] of spans) {
    if (name === field || name.startsWith(`${field}[`)) found.push(span);
  }
  return found.sort((a, b) => a.start - b.start);
}

/** For db.host, reports whether a file has a name like db or db.host.port. @param {string} field @param {File} file */
function hasParentOrChild(field, { spans }) {
  return [...spans.keys()].some((name) => {
    const withoutIndex = name.split('[')[0];
    return name.startsWith(`${field}.`) || field.startsWith(`${withoutIndex}.`);
  });
}

/**
 * Reports whether at least half of the variables use `export`. A new variable then needs it too, or the shell would
 * not pass it on.
 * @param {File} file
 */
function mostlyExports({ text, spans }) {
  const exported = [...spans.values()].filter(({ start, from }) => EXPORT.test(text.slice(start, from)));
  return exported.length > 0 && 2 * exported.length >= spans.size;
}
