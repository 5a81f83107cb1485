// Copies one field's text from one file to another, and preserves the rest of the target byte for byte.
import { lineEnd, lineStart, namesOf, outline, parentOf } from './outline.js';
import { fromEditor, toEditor } from './value.js';
/** @import {Outline, Span, Syntax} from './outline.js' */

// A field is named by a JSON pointer such as /db/host, or in properties and dotenv files by a name such as db.host.
// Its span has offsets in the text: `start` for its name, and `from` and `to` for its value. A span's `last` is the
// value's last member, and `flow` means that the field stands between brackets. In TOML, `tables` marks an array of
// tables, and `table` is the pointer of the header above a "name = value" line. A function that edits the target
// returns its new text, or undefined if it can't copy safely.

/** @typedef {{text: string, spans: Outline}} File */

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
 * @param {string} source
 * @param {string} target empty for a new file
 * @param {Syntax} syntax
 */
export function copyField(pointer, source, target, syntax) {
  // toEditor removes the BOM and converts line endings to LF. At the end, fromEditor restores those of the target.
  const [from, into] = [source, target.trim() || syntax !== 'json' ? target : '{}\n']
    .map(toEditor).map((text) => ({ text, spans: outline(text, syntax) }));
  const flat = syntax === 'properties' || syntax === 'dotenv';
  const field = flat ? namesOf(pointer).join('.') : pointer;
  // The copy includes everything inside the field: /db/host for /db, or hosts[0] for hosts.
  const isCopied = (/** @type {string} */ name) => name === field || name.startsWith(field + (flat ? '[' : '/'));
  // Give up if the source lacks the field.
  if (![...from.spans.keys()].some(flat ? isCopied : (name) => name === field)) return undefined;
  // The test for several documents ignores comments and YAML directives.
  if ([from, into].some(({ text }) => SEPARATORS[syntax]?.test(text.replace(/^(#(?!---)|%).*/gm, '')))) {
    return undefined;
  }
  const isAncestor = (/** @type {string} */ name) => !flat && field.startsWith(`${name}/`);
  // If a file defines the field or an ancestor twice, it is unclear which definition to read or replace.
  const repeats = [from, into]
    .some(({ spans }) => [...spans].some(([name, { repeated }]) => repeated && (name === field || isAncestor(name))));
  // A list is copied whole. In a pointer, a number is a member's name and never an item's position.
  const entersList = [...into.spans]
    .some(([name, { tables, last }]) => isAncestor(name) && (tables || last?.name === ''));
  if (repeats || entersList || (syntax === 'yaml' && involvesAnchors(from, into, isCopied, isAncestor))) {
    return undefined;
  }
  const text =
    ((flat && copyIntoLines) || (syntax === 'toml' && copyIntoTOML) || copyIntoTree)(field, from, into, syntax);
  if (text === undefined) return undefined;
  // Verify the result: the copied field equals the source's, and the target's other fields are unchanged.
  const edited = { text, spans: outline(text, syntax) };
  const exact = fieldsMatch(from, edited, isCopied) && fieldsMatch(edited, from, isCopied)
    && fieldsMatch(into, edited, (name) => !isCopied(name) && !isAncestor(name));
  return exact ? fromEditor(text, target) : undefined;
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
 * Reports whether every chosen leaf field of a has the same text in b.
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
  const first = lines.findLastIndex((line) =>
    !/^[ \t]*#/.test(line) || columnOf(text, { start }) + text.slice(start).search(/\S/) !== line.search(/\S/));
  return first < 0 ? [] : lines.slice(first + 1).map((line) => line.trim());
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
  const [copied, old] = [source.spans, spans]
    .map((all) => [...all].flatMap(([name, span]) => (name === field || name.startsWith(`${field}[`) ? [span] : []))
      .sort((a, b) => a.start - b.start));
  let lines = copied.map(({ start, to }) => source.text.slice(start, lineEnd(source.text, to))).join('\n');
  if (syntax === 'dotenv' && mostlyExports({ text, spans }) && !EXPORT.test(lines)) {
    lines = `export ${lines.trimStart()}`;
  }
  // Whether the target has a parent or child of the field, such as db or db.host.port for db.host.
  const nested = [...spans.keys()]
    .some((name) => name.startsWith(`${field}.`) || field.startsWith(`${name.split('[')[0]}.`));
  if (old.length === 0) {
    return nested && syntax === 'properties'
      ? undefined
      : appendLines(text, [...commentsAbove(source, copied[0]), lines].join('\n'));
  }
  if (syntax === 'dotenv') return splice(text, old[0].from, old[0].to, valueText(source, copied[0]));
  // Replace the first old line and delete the others, each with the newline before it. Working backwards keeps the
  // remaining offsets valid.
  return old.reduceRight((rest, { start, to }, i) =>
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

/** Reports whether a span is a table header, such as [db], or the root. @param {Span} span in TOML */
const isHeader = ({ flow, table }) => !flow && table === undefined;

/**
 * Copies a field into a TOML file. It handles arrays of tables, and leaves other fields to copyIntoTable.
 * @param {string} field
 * @param {File} source
 * @param {File} target
 */
function copyIntoTOML(field, source, target) {
  const span = /** @type {Span} */ (source.spans.get(field));
  const old = target.spans.get(field);
  if (!span.tables && !old?.tables) return copyIntoTable(field, source, target);
  // The old field is a table, or is inside an inline table.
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
  let continues = false;
  for (const [pointer, { start, to, flow, tables }] of spans) {
    if (flow || tables) continue;
    const belongs = pointer === field || pointer.startsWith(`${field}/`);
    if (belongs && continues) ranges[ranges.length - 1].end = lineEnd(text, to);
    else if (belongs) ranges.push({ start, end: lineEnd(text, to) });
    continues = belongs;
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
  if (isHeader(span)) return undefined;
  if (old) return isHeader(old) ? undefined : splice(text, old.from, old.to, value);
  if ([...spans.keys()].some((other) => other.startsWith(`${field}/`))) return undefined;
  // Find the nearest ancestor that has a span in the target. The root, whose pointer is '', always has one.
  let above = parent;
  while (!spans.has(above)) above = parentOf(above);
  const owner = /** @type {Span} */ (spans.get(above));
  if (!isHeader(owner)) return addFlowMember(text, owner, `${dotted(field.slice(above.length))} = ${value}`);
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
  if (!sibling && above !== parent) return appendLines(text, `${text && '\n'}[${dotted(parent)}]\n${lines(parent)}`);
  // A line below a header belongs to that table, so the first top-level field goes to the start of the file.
  if (!sibling && !parent) return `${lines('')}\n${text}`;
  const end = lineEnd(text, (sibling ?? owner).to);
  return splice(text, end, end,
    `\n${lines(sibling?.table ?? parent, /^[ \t]*/.exec(text.slice((sibling ?? owner).start))?.[0])}`);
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
  const old = valueText(target, targetSpan).trim();
  // A new parent object would shadow an object that the merge key (<<) provides.
  if (missingNames.length > 1 && syntax === 'yaml' && spans.has(`${pointer}/<<`)) return undefined;
  // First case: the field goes between braces. Missing parents nest, so the names a and b give `a: {b: value}`.
  if (targetSpan.flow || (missingNames.length > 0 && old.startsWith('{'))) {
    // Between braces, a YAML value must be quoted, bracketed, or one line without special characters.
    if (syntax !== 'json' && !/^["'[{]/.test(value) && !/^[^\n,?[\]{}|>]+$/.test(value)) return undefined;
    if (missingNames.length > 0) {
      return addFlowMember(text, targetSpan,
        `${missingNames.join(': {')}: ${value}${'}'.repeat(missingNames.length - 1)}`);
    }
    return text.slice(targetSpan.start, targetSpan.from).includes(':')
      ? splice(text, targetSpan.from, targetSpan.to, value)
      : undefined;
  }
  // Second case: the field goes into indented YAML. Only an indented object, or a name without a value, can take a
  // new member there. A list or a plain value can't.
  if (missingNames.length > 0
      && (syntax === 'json' || (targetSpan.last ? !targetSpan.last.name || targetSpan.last.flow : old !== ''))) {
    return undefined;
  }
  // The columns of the existing field's name and of its members. The root counts as column -2, so its members default
  // to 0.
  const nameColumn = pointer ? columnOf(text, targetSpan) : -2;
  const memberColumn = targetSpan.last ? columnOf(text, targetSpan.last) : nameColumn + 2;
  const step = pointer ? memberColumn - nameColumn : 2;
  const indent = (/** @type {number} */ depth) => ' '.repeat(memberColumn + step * depth);
  // How far the value's later lines move to the right.
  const shift = (missingNames.length > 0 ? memberColumn + step * (missingNames.length - 1) : nameColumn)
    - columnOf(source.text, span);
  const moved = (/^(\n|$)/.test(value) ? '' : ' ')
    + value.replace(/\n( *)(?=.)/g, (_, blanks) => `\n${' '.repeat(Math.max(0, blanks.length + shift))}`);
  // An existing field keeps the target's comment, and a new field gets the source's. A block's comment goes on its
  // first line, because after the block it would become part of the value.
  const comment = missingNames.length > 0 ? commentOf(source, span) : commentOf(target, targetSpan);
  const commented = HEAD.test(moved) ? moved.replace('\n', () => `${comment}\n`) : moved + comment;
  const end = lineEnd(text, targetSpan.to);
  const withFinalNewline = (/** @type {string} */ result) =>
    (value.includes('\n') && !result.endsWith('\n') ? `${result}\n` : result);
  if (missingNames.length === 0) return withFinalNewline(splice(text, targetSpan.from, end, commented));
  const above = span.flow
    ? []
    : commentsAbove(source, span).map((line) => `${indent(missingNames.length - 1)}${line}\n`);
  const lines = missingNames.map((name, depth) =>
    `${depth === missingNames.length - 1 ? above.join('') : ''}${indent(depth)}${name}:`).join('\n') + commented;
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
