// Copies one field's text from one file to another, and preserves the rest of the target byte for byte.
import { lineEnd, lineStart, namesOf, outline, parentOf } from './outline.js';
import { fromEditor, toEditor } from './value.js';
/** @import {Outline, Span, Syntax} from './outline.js' */

// The copy edits text, so that comments and formatting survive. copyField picks a copyInto function by the syntax.
// Each of those returns the target's new text, or undefined if it can't copy safely.

/**
 * A text, and the position (span) of each of its fields. In {"db": {"port": 5432}}, the span of /db/port has `start`
 * at "port", and `from` and `to` around 5432. Its `flow` is set, because it stands between brackets. It is also the
 * `last` member of /db. In properties and dotenv files, `spans` has plain names such as db.port.
 * @typedef {{text: string, spans: Outline}} File
 */

/**
 * Matches a document separator. In a file with several documents, the user must decide where a field belongs.
 * @type {Partial<Record<Syntax, RegExp>>}
 */
const SEPARATORS = { yaml: /\S\s*\n---(\s|$)/, properties: /^[#!]---/m };
/** Matches the start of a YAML block of text, such as `|`, `>2` or `!!str |+`, and captures the +. */
const BLOCK = /^\s*(?:[!&]\S*\s+)*[|>]\d?(\+?)/;
/**
 * Matches the first line of a YAML value whose content starts below it. For ` |- # note`, group 1 is ` |-` and group
 * 2 is ` # note`.
 */
const HEAD = /^((?:[ \t]*(?:[!&]\S*|[|>][\d+-]*))*)([ \t]+#.*)?(?=\n)/;
/** Matches a YAML value that defines an anchor, such as "&defaults", and captures the name. */
const ANCHOR = /^\s*(?:!\S*\s+)?&([^\s,[\]{}]+)/;
const EXPORT = /^[ \t]*export[ \t]/;

/**
 * Returns text with the range from `from` to `to` replaced by `middle`.
 * @param {string} text
 * @param {number} from
 * @param {number} to
 * @param {string} middle
 */
const splice = (text, from, to, middle) => text.slice(0, from) + middle + text.slice(to);

/** @param {string} text @param {{start: number}} span */
const columnOf = (text, { start }) => start - lineStart(text, start);

/**
 * Returns target with the field copied from source, in the source's formatting. Returns undefined if the copy would
 * be ambiguous or unsafe.
 * @param {string} pointer
 * @param {string} sourceText
 * @param {string} targetText empty for a new file
 * @param {Syntax} syntax
 */
export function copyField(pointer, sourceText, targetText, syntax) {
  // toEditor removes the BOM and converts line endings to LF. At the end, fromEditor restores those of the target. An
  // empty JSON target starts as {}, so that it can take a member.
  const [source, target] = [sourceText, targetText.trim() || syntax !== 'json' ? targetText : '{}\n']
    .map(toEditor).map((text) => ({ text, spans: outline(text, syntax) }));
  const isFlat = syntax === 'properties' || syntax === 'dotenv';
  const field = isFlat ? namesOf(pointer).join('.') : pointer;
  // The copy includes everything inside the field: /db/host for /db, or hosts[0] for hosts.
  const isCopied = (/** @type {string} */ name) => name === field || name.startsWith(field + (isFlat ? '[' : '/'));
  // Give up if the source lacks the field.
  if (![...source.spans.keys()].some(isFlat ? isCopied : (name) => name === field)) return undefined;
  // The test for several documents ignores comments and YAML directives.
  if ([source, target].some(({ text }) => SEPARATORS[syntax]?.test(text.replace(/^(#(?!---)|%).*/gm, '')))) {
    return undefined;
  }
  const isAncestor = (/** @type {string} */ name) => !isFlat && field.startsWith(`${name}/`);
  // If a file defines the field or an ancestor twice, it is unclear which definition to read or replace.
  const repeats = [source, target]
    .some(({ spans }) => [...spans].some(([name, { repeated }]) => repeated && (name === field || isAncestor(name))));
  // Refuse a field whose ancestor is a list in the target: a TOML array of tables, or a value whose members have no
  // names. Lists are only copied whole, so the 0 in /hosts/0 is a member's name and never an item's position.
  const entersList = [...target.spans]
    .some(([name, { tables, last }]) => isAncestor(name) && (tables || last?.name === ''));
  if (repeats || entersList || (syntax === 'yaml' && involvesAnchors(source, target, isCopied, isAncestor))) {
    return undefined;
  }
  const text =
    ((isFlat && copyIntoLines) || (syntax === 'toml' && copyIntoTOML) || copyIntoTree)(field, source, target, syntax);
  if (text === undefined) return undefined;
  // Verify the result: the copied field equals the source's, and the target's other fields are unchanged.
  const edited = { text, spans: outline(text, syntax) };
  const isVerified = fieldsMatch(source, edited, isCopied) && fieldsMatch(edited, source, isCopied)
    && fieldsMatch(target, edited, (name) => !isCopied(name) && !isAncestor(name));
  return isVerified ? fromEditor(text, targetText) : undefined;
}

/**
 * Reports whether YAML anchors (&name) and their aliases (*name) make the copy unsafe. They do if the copied value
 * has either, or if the copy would change an anchored value to which an alias in the target refers.
 * @param {File} source
 * @param {File} target
 * @param {(field: string) => boolean} isCopied
 * @param {(field: string) => boolean} isAncestor
 */
function involvesAnchors(source, target, isCopied, isAncestor) {
  const aliases = new Set(target.text.match(/(?<=\*)[^\s,[\]{}]+/g));
  return [...source.spans]
    .some(([field, span]) =>
      isCopied(field) && (/^\s*\*/.test(valueText(source, span)) || ANCHOR.test(valueText(source, span))))
    // The outline misreads an anchor or tag before a bracket within brackets, and then has the bracket as a name.
    || [...source.spans, ...target.spans].some(([, { name }]) => name === '{' || name === '[')
    || [...target.spans]
      .some(([field, span]) => field && (isCopied(field) || isAncestor(field))
        && aliases.has(ANCHOR.exec(valueText(target, span))?.[1] ?? ''));
}

/** @param {File} file @param {Span} span */
const valueText = ({ text }, { from, to }) => text.slice(from, to);

/**
 * Reports whether every chosen field of a has the same text in b. It skips a field with members (`last` is set),
 * because the members are compared one by one.
 * @param {File} a
 * @param {File} b
 * @param {(field: string) => boolean} chosen
 */
const fieldsMatch = (a, b, chosen) =>
  [...a.spans].every(([field, { last }]) =>
    last || !chosen(field) || normalizedValue(a, field) === normalizedValue(b, field));

/**
 * Returns a value's text without indentation. For a YAML block scalar, it includes significant trailing white space.
 * @param {File} file
 * @param {string} field
 */
function normalizedValue(file, field) {
  const span = file.spans.get(field);
  if (!span) return undefined;
  const value = valueText(file, span);
  const block = BLOCK.exec(value);
  // A block marked with + keeps all trailing blank lines. Other blocks end at their last line with any characters.
  const after = block
    ? (block[1] ? /^(?:\s*\n)?/ : /^(?:\s*[ \t](?:\n|$)|\n?)/).exec(file.text.slice(span.to))?.[0]
    : '';
  return (block ? value.replace(HEAD, '$1') : value).replace(/^ +/gm, '') + after;
}

/** Returns the comment after a field's value, or on its first line. @param {File} file @param {Span} span */
function commentOf(file, span) {
  const head = HEAD.exec(valueText(file, span));
  return (head ? head[2] : /^[ \t]+#.*/.exec(file.text.slice(span.to))?.[0]) ?? '';
}

/** Returns the comment lines right above a field, unless they start the file. @param {File} file @param {Span} span */
function commentsAbove({ text }, { start }) {
  const lines = text.slice(0, lineStart(text, start)).split('\n').slice(0, -1);
  // The nearest line above that isn't a comment with the field's indentation.
  const beforeComments = lines.findLastIndex((line) =>
    !/^[ \t]*#/.test(line) || columnOf(text, { start }) + text.slice(start).search(/\S/) !== line.search(/\S/));
  return beforeComments < 0 ? [] : lines.slice(beforeComments + 1).map((line) => line.trim());
}

/** @param {string} text @param {string} lines */
const appendLines = (text, lines) => `${text}${text && !text.endsWith('\n') ? '\n' : ''}${lines}\n`;

/**
 * Copies a field into a properties or dotenv file. A list has one line for each item, such as hosts[0].
 * @param {string} field
 * @param {File} source
 * @param {File} target
 * @param {Syntax} syntax
 */
function copyIntoLines(field, source, { text, spans }, syntax) {
  const [sourceSpans, oldSpans] = [source.spans, spans]
    .map((all) => [...all].flatMap(([name, span]) => (name === field || name.startsWith(`${field}[`) ? [span] : []))
      .sort((a, b) => a.start - b.start));
  let lines = sourceSpans.map(({ start, to }) => source.text.slice(start, lineEnd(source.text, to))).join('\n');
  if (syntax === 'dotenv' && mostlyExports({ text, spans }) && !EXPORT.test(lines)) {
    lines = `export ${lines.trimStart()}`;
  }
  // Whether the target has a parent or child of the field, such as db or db.host.port for db.host.
  const hasParentOrChild = [...spans.keys()]
    .some((name) => name.startsWith(`${field}.`) || field.startsWith(`${name.split('[')[0]}.`));
  if (oldSpans.length === 0) {
    return hasParentOrChild && syntax === 'properties'
      ? undefined
      : appendLines(text, [...commentsAbove(source, sourceSpans[0]), lines].join('\n'));
  }
  // Replace only the value of an existing variable, so that its `export` and its comment stay.
  if (syntax === 'dotenv') return splice(text, oldSpans[0].from, oldSpans[0].to, valueText(source, sourceSpans[0]));
  // Replace the first old line and delete the others, each with the newline before it. Working backwards keeps the
  // remaining offsets valid.
  return oldSpans.reduceRight((rest, { start, to }, i) =>
    (i > 0 ? splice(rest, start - 1, to, '') : splice(rest, start, to, lines)), text);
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

/**
 * Reports whether a TOML span is a header, such as [db], or the root. Every other field either stands between
 * brackets (`flow`), or is a "name = value" line, whose `table` is the pointer of the header above it.
 * @param {Span} span in TOML
 */
const isHeader = ({ flow, table }) => !flow && table === undefined;

/**
 * Copies a field into a TOML file. It handles a field that is an array of tables in either file, which is written as
 * repeated [[hosts]] sections and has `tables` set in its span. It leaves other fields to copyIntoTable.
 * @param {string} field
 * @param {File} source
 * @param {File} target
 */
function copyIntoTOML(field, source, target) {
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
  const dotted = (/** @type {string} */ pointer) =>
    namesOf(pointer).map((name) => (/^[\w-]+$/.test(name) ? name : JSON.stringify(name))).join('.');
  const [value, old, parent] = [valueText(source, span), spans.get(field), parentOf(field)];
  // A [header] has no value of its own to copy or to replace.
  if (isHeader(span)) return undefined;
  if (old) return isHeader(old) ? undefined : splice(text, old.from, old.to, value);
  // The target already uses the field as a table, as in db.port = 1 for /db. A value would define it twice.
  if ([...spans.keys()].some((other) => other.startsWith(`${field}/`))) return undefined;
  // Find the nearest ancestor that has a span in the target. The root, whose pointer is '', always has one.
  let ancestor = parent;
  while (!spans.has(ancestor)) ancestor = parentOf(ancestor);
  const ancestorSpan = /** @type {Span} */ (spans.get(ancestor));
  // An ancestor with a value can take the field only if that value is an inline table, such as db = {port = 1}.
  if (!isHeader(ancestorSpan)) {
    return addFlowMember(text, ancestorSpan, `${dotted(field.slice(ancestor.length))} = ${value}`);
  }
  // Returns the new assignment with its comments. Its name is relative to `table`: pool.size for /db/pool/size under
  // [db].
  const lines = (/** @type {string} */ table, indent = '') =>
    [...span.flow ? [] : commentsAbove(source, span),
      `${dotted(field.slice(table.length))} = ${value}${commentOf(source, span)}`]
      .map((line) => indent + line).join('\n');
  // The last line that already assigns a field under the same parent. The new line goes after it.
  const [, sibling] = [...spans]
    .findLast(([other, { table }]) =>
      other.startsWith(`${parent}/`) && table !== undefined && table.length <= parent.length) ?? [];
  // The target lacks the parent table altogether, so append it with a new header.
  if (!sibling && ancestor !== parent) return appendLines(text, `${text && '\n'}[${dotted(parent)}]\n${lines(parent)}`);
  // A line below a header belongs to that table, so the first top-level field goes to the start of the file.
  if (!sibling && !parent) return `${lines('')}\n${text}`;
  const end = lineEnd(text, (sibling ?? ancestorSpan).to);
  return splice(text, end, end,
    `\n${lines(sibling?.table ?? parent, /^[ \t]*/.exec(text.slice((sibling ?? ancestorSpan).start))?.[0])}`);
}

/**
 * Copies a field into a JSON or YAML file, and creates its missing parents.
 * @param {string} field
 * @param {File} source
 * @param {File} target
 * @param {Syntax} syntax
 */
function copyIntoTree(field, source, target, syntax) {
  const { text, spans } = target;
  const span = /** @type {Span} */ (source.spans.get(field));
  // The value without the comment on its first line, and without leading blanks.
  const value = valueText(source, span).replace(HEAD, '$1').replace(/^[ \t]*/, '');
  // The names that the target lacks, from its nearest existing ancestor down to the field. Empty if the field exists.
  const missingNames = [];
  let pointer = field;
  for (; !spans.has(pointer); pointer = parentOf(pointer)) missingNames.unshift(source.spans.get(pointer)?.name);
  const targetSpan = /** @type {Span} */ (spans.get(pointer));
  const oldValue = valueText(target, targetSpan).trim();
  // A new parent object would shadow an object that the merge key (<<) provides.
  if (missingNames.length > 1 && syntax === 'yaml' && spans.has(`${pointer}/<<`)) return undefined;
  // First case: the field goes between braces. Missing parents nest, so the names a and b give `a: {b: value}`.
  if (targetSpan.flow || (missingNames.length > 0 && oldValue.startsWith('{'))) {
    // Between braces, a YAML value must be quoted, bracketed, or one line without special characters.
    if (syntax !== 'json' && !/^["'[{]/.test(value) && !/^[^\n,?[\]{}|>]+$/.test(value)) return undefined;
    if (missingNames.length > 0) {
      return addFlowMember(text, targetSpan,
        `${missingNames.join(': {')}: ${value}${'}'.repeat(missingNames.length - 1)}`);
    }
    // A member without a colon, such as a in YAML's {a, b}, has no value to replace.
    return text.slice(targetSpan.start, targetSpan.from).includes(':')
      ? splice(text, targetSpan.from, targetSpan.to, value)
      : undefined;
  }
  // Second case: the field goes into indented YAML. Only an indented object, or a name without a value, can take a
  // new member there. A list or a plain value can't.
  if (missingNames.length > 0
      && (syntax === 'json' || (targetSpan.last ? !targetSpan.last.name || targetSpan.last.flow : oldValue !== ''))) {
    return undefined;
  }
  // The columns of the existing field's name and of its members. The root counts as column -2, so its members default
  // to 0.
  const nameColumn = pointer ? columnOf(text, targetSpan) : -2;
  const memberColumn = targetSpan.last ? columnOf(text, targetSpan.last) : nameColumn + 2;
  const indentWidth = pointer ? memberColumn - nameColumn : 2;
  const indent = (/** @type {number} */ depth) => ' '.repeat(memberColumn + indentWidth * depth);
  // How far the value's later lines move to the right.
  const shift = (missingNames.length > 0 ? memberColumn + indentWidth * (missingNames.length - 1) : nameColumn)
    - columnOf(source.text, span);
  const reindented = (/^(\n|$)/.test(value) ? '' : ' ')
    + value.replace(/\n( *)(?=.)/g, (_, blanks) => `\n${' '.repeat(Math.max(0, blanks.length + shift))}`);
  // An existing field keeps the target's comment, and a new field gets the source's. A block's comment goes on its
  // first line, because after the block it would become part of the value.
  const comment = missingNames.length > 0 ? commentOf(source, span) : commentOf(target, targetSpan);
  const commented = HEAD.test(reindented) ? reindented.replace('\n', () => `${comment}\n`) : reindented + comment;
  const end = lineEnd(text, targetSpan.to);
  const withFinalNewline = (/** @type {string} */ result) =>
    (value.includes('\n') && !result.endsWith('\n') ? `${result}\n` : result);
  if (missingNames.length === 0) return withFinalNewline(splice(text, targetSpan.from, end, commented));
  const commentLines = span.flow
    ? []
    : commentsAbove(source, span).map((line) => `${indent(missingNames.length - 1)}${line}\n`);
  const lines = missingNames.map((name, depth) =>
    `${depth === missingNames.length - 1 ? commentLines.join('') : ''}${indent(depth)}${name}:`).join('\n') + commented;
  // The new lines follow the ancestor's value. In a file without any field, they go to the end.
  return pointer || targetSpan.last ? withFinalNewline(splice(text, end, end, `\n${lines}`)) : appendLines(text, lines);
}

/** Adds a member to an object between braces. @param {string} text @param {Span} targetSpan @param {string} member */
function addFlowMember(text, targetSpan, member) {
  if (!text.slice(targetSpan.from, targetSpan.to).trim().startsWith('{')) return undefined;
  if (!targetSpan.last) return splice(text, targetSpan.to - 1, targetSpan.to - 1, member);
  const before = text.slice(lineStart(text, targetSpan.last.start), targetSpan.last.start);
  // If the last member doesn't start its line, as in {a: 1}, the new member joins that line.
  if (before.trim()) return splice(text, targetSpan.last.to, targetSpan.last.to, `, ${member}`);
  // The comment after the last member stays on its line, and a trailing comma is repeated.
  const [tail, comma = '', comment = ''] =
    /^([ \t]*,)?((?:[ \t]*\/\*.*?\*\/)*(?:[ \t]*(?:\/\/|#).*)?)/.exec(text.slice(targetSpan.last.to)) ?? [''];
  return splice(text, targetSpan.last.to, targetSpan.last.to + tail.length,
    `${comma || ','}${comment}\n${before}${member}${comma}`);
}
