// Copies a field's text into a TOML file, for copyField. A field is a JSON pointer: the line `port = 1` below [db] is
// /db/port. Each copy returns the target's new text, or undefined if it isn't safe.
import { addFlowMember, appendLines, commentOf, commentsAbove, splice, valueText } from './field-text.js';
import { lineEnd, namesOf, outline, parentOf } from './outline.js';
/** @import {File} from './field-text.js' */
/** @import {Outline, Span} from './outline.js' */

/**
 * Copies a field into a TOML file. It handles a field that is an array of tables in either file, which is written as
 * repeated [[hosts]] sections and has `tables` set in its span. It leaves other fields to copyIntoTable.
 * @param {string} field
 * @param {File} source
 * @param {File} target
 */
export function copyIntoTOML(field, source, target) {
  const span = /** @type {Span} */ (source.spans.get(field));
  const old = target.spans.get(field);
  if (!span.tables && !old?.tables) return copyIntoTable(field, source, target);
  // Give up if the old field is a [table], or is inside an inline table. Only [[sections]] or a whole "name = value"
  // line are replaced.
  if (old && !old.tables && old.table === undefined) return undefined;
  // Remove the old field first. New tables take the place of old tables, or else go to the end of the file.
  const ranges = linesOfField(field, target);
  const rest = ranges.reduceRight((text, { start, end }) => splice(text, start, end + 1, ''), target.text);
  if (!span.tables) return copyIntoTable(field, source, { text: rest, spans: outline(rest, 'toml') });
  const tables = linesOfField(field, source).map(({ start, end }) => source.text.slice(start, end)).join('\n\n');
  if (old?.tables) return splice(rest, old.start, old.start, `${tables}\n`);
  const gap = rest === '' || rest.endsWith('\n\n') ? [] : [''];
  return appendLines(rest, [...gap, ...commentsAbove(source, span), tables].join('\n'));
}

/**
 * Returns the line ranges of a TOML field. An array of tables can have several, with other tables in between.
 * @param {string} field
 * @param {File} file
 */
function linesOfField(field, { text, spans }) {
  const ranges = [];
  let previousBelongs = false;
  for (const [pointer, { start, to, flow, tables }] of spans) {
    // Visit only headers and assignments. The other spans repeat the text of those.
    if (flow || tables) continue;
    const belongs = pointer === field || pointer.startsWith(`${field}/`);
    if (belongs && previousBelongs) ranges[ranges.length - 1].end = lineEnd(text, to);
    else if (belongs) ranges.push({ start, end: lineEnd(text, to) });
    previousBelongs = belongs;
  }
  return ranges;
}

/**
 * Copies a value into a TOML table. It must join the table's one definition: a header, dotted keys, or an inline
 * table.
 * @param {string} field
 * @param {File} source
 * @param {File} target
 */
function copyIntoTable(field, source, { text, spans }) {
  const span = /** @type {Span} */ (source.spans.get(field));
  const value = valueText(source, span);
  const old = spans.get(field);
  // A [header] has no value of its own to copy or to replace.
  if (isHeader(span)) return undefined;
  if (old) return isHeader(old) ? undefined : splice(text, old.from, old.to, value);
  // The target already uses the field as a table, as in db.port = 1 for /db. A value would define it twice.
  if ([...spans.keys()].some((other) => other.startsWith(`${field}/`))) return undefined;
  // Find the nearest ancestor that has a span in the target. The root, whose pointer is '', always has one.
  let ancestor = parentOf(field);
  while (!spans.has(ancestor)) ancestor = parentOf(ancestor);
  const ancestorSpan = /** @type {Span} */ (spans.get(ancestor));
  // An ancestor with a value can take the field only if that value is an inline table, such as db = {port = 1}.
  if (!isHeader(ancestorSpan)) {
    return addFlowMember(text, ancestorSpan, `${dotted(field.slice(ancestor.length))} = ${value}`);
  }
  return addAssignment(field, source, { text, spans });
}

/**
 * Adds a "name = value" line to the field's parent table.
 * @param {string} field @param {File} source @param {File} target
 */
function addAssignment(field, source, { text, spans }) {
  const parent = parentOf(field);
  const sibling = lastAssignmentIn(parent, spans);
  // A line below a header belongs to that table, so the first top-level field goes to the start of the file.
  if (!sibling && !parent) return `${assignment(field, source, '')}\n${text}`;

  // The new line follows its last sibling, or else its parent's header.
  const previous = sibling ?? spans.get(parent);
  if (!previous) {
    // The target lacks the parent table altogether, so append it with a new header.
    const blankLine = text ? '\n' : '';
    return appendLines(text, `${blankLine}[${dotted(parent)}]\n${assignment(field, source, parent)}`);
  }
  const indent = /^[ \t]*/.exec(text.slice(previous.start))?.[0];
  const end = lineEnd(text, previous.to);
  return splice(text, end, end, `\n${assignment(field, source, sibling?.table ?? parent, indent)}`);
}

/**
 * Returns the last line that assigns a field under `parent`, except for lines below a deeper header.
 * @param {string} parent @param {Outline} spans
 */
function lastAssignmentIn(parent, spans) {
  let last;
  for (const [pointer, span] of spans) {
    if (span.table === undefined || !pointer.startsWith(`${parent}/`)) continue;
    if (span.table.length <= parent.length) last = span;
  }
  return last;
}

/**
 * Returns a field's line with its comments. Its name is relative to `table`: pool.size for /db/pool/size under [db].
 * @param {string} field @param {File} source @param {string} table @param {string} [indent]
 */
function assignment(field, source, table, indent = '') {
  const span = /** @type {Span} */ (source.spans.get(field));
  const lines = span.flow ? [] : commentsAbove(source, span);
  lines.push(`${dotted(field.slice(table.length))} = ${valueText(source, span)}${commentOf(source, span)}`);
  return lines.map((line) => indent + line).join('\n');
}

/**
 * Reports whether a TOML span is a header, such as [db], or the root. Every other field either stands between
 * brackets (`flow`), or is a "name = value" line, whose `table` is the pointer of the header above it.
 * @param {Span} span in TOML
 */
const isHeader = ({ flow, table }) => !flow && table === undefined;

/** Returns the TOML name of a pointer: db."max size" for /db/max size. @param {string} pointer */
function dotted(pointer) {
  const names = namesOf(pointer).map((name) => (/^[\w-]+$/.test(name) ? name : JSON.stringify(name)));
  return names.join('.');
}
