// Copies one field's text from one file to another, and preserves the rest of the target byte for byte.
import { lineEnd, lineStart, namesOf, outline, parentOf } from './outline.js';
import { fromEditor, toEditor } from './value.js';
/** @import {Outline, Place, Syntax} from './outline.js' */

/** @typedef {{text: string, places: Outline}} File */

/** Matches a document separator. In a file with several documents, the user must decide where a field belongs. @type {Partial<Record<Syntax, RegExp>>} */
const SEPARATORS = { yaml: /\S\s*\n---(\s|$)/, properties: /^[#!]---/m };
/** The start of a YAML value that is written as a block of lines. */
const BLOCK = /^\s*(?:[!&]\S*\s+)*[|>]\d?(\+?)/;
/** The first line of a YAML value whose content starts below it, and that line's comment. */
const HEAD = /^((?:[ \t]*(?:[!&]\S*|[|>][\d+-]*))*)([ \t]+#.*)?(?=\n)/;
const ANCHOR = /^\s*(?:!\S*\s+)?&([^\s,[\]{}]+)/;
const EXPORT = /^[ \t]*export[ \t]/;

/** @param {string} text @param {number} from @param {number} to @param {string} middle */
const splice = (text, from, to, middle) => text.slice(0, from) + middle + text.slice(to);

/** @param {string} text @param {{start: number}} place */
const columnOf = (text, { start }) => start - lineStart(text, start);

/**
 * Returns target with the field copied from source, in the source's formatting. Returns undefined if the copy would
 * be ambiguous or unsafe.
 * @param {string} pointer @param {string} source @param {string} target empty for a new file @param {Syntax} syntax
 */
export function transplant(pointer, source, target, syntax) {
  const [from, into] = [source, target.trim() || syntax !== 'json' ? target : '{}\n']
    .map(toEditor).map((text) => ({ text, places: outline(text, syntax) }));
  const flat = syntax === 'properties' || syntax === 'dotenv';
  const field = flat ? namesOf(pointer).join('.') : pointer;
  const isCopied = (/** @type {string} */ name) => name === field || name.startsWith(field + (flat ? '[' : '/'));
  if (![...from.places.keys()].some(flat ? isCopied : (name) => name === field)) return undefined;
  if ([from, into].some(({ text }) => SEPARATORS[syntax]?.test(text.replace(/^(#(?!---)|%).*/gm, '')))) return undefined;
  const isAbove = (/** @type {string} */ name) => !flat && field.startsWith(`${name}/`);
  const repeats = [from, into].some(({ places }) => [...places].some(([name, { repeated }]) => repeated && (name === field || isAbove(name))));
  // A list is copied whole. In a pointer, a number is a member's name and never an item's position.
  const entersList = [...into.places].some(([name, { tables, last }]) => isAbove(name) && (tables || last?.name === ''));
  if (repeats || entersList || (syntax === 'yaml' && entangled(from, into, isCopied, isAbove))) return undefined;
  const text = ((flat && intoLines) || (syntax === 'toml' && intoTOML) || intoTree)(field, from, into, syntax);
  if (text === undefined) return undefined;
  // Verify the result: the copied field equals the source's, and the target's other fields are unchanged.
  const edited = { text, places: outline(text, syntax) };
  const exact = agree(from, edited, isCopied) && agree(edited, from, isCopied) && agree(into, edited, (name) => !isCopied(name) && !isAbove(name));
  return exact ? fromEditor(text, target) : undefined;
}

/**
 * Reports whether the copied value needs an anchor or defines one, or whether an alias in the target would change with it.
 * @param {File} source @param {File} target @param {(field: string) => boolean} isCopied @param {(field: string) => boolean} isAbove
 */
function entangled(source, target, isCopied, isAbove) {
  const aliases = new Set(target.text.match(/(?<=\*)[^\s,[\]{}]+/g));
  return [...source.places].some(([field, place]) => isCopied(field) && (/^\s*\*/.test(written(source, place)) || ANCHOR.test(written(source, place))))
    // The outline misreads an anchor or tag before a bracket within brackets, and then has the bracket as a name.
    || [...source.places, ...target.places].some(([, { name }]) => name === '{' || name === '[')
    || [...target.places].some(([field, place]) => field && (isCopied(field) || isAbove(field)) && aliases.has(ANCHOR.exec(written(target, place))?.[1] ?? ''));
}

/** @param {File} file @param {Place} place */
const written = ({ text }, { from, to }) => text.slice(from, to);

/** Reports whether every chosen leaf field of a has the same text in b. @param {File} a @param {File} b @param {(field: string) => boolean} chosen */
const agree = (a, b, chosen) => [...a.places].every(([field, { last }]) => last || !chosen(field) || spelling(a, field) === spelling(b, field));

/** Returns a value's text without indentation. For a YAML block scalar, it includes significant trailing white space. @param {File} file @param {string} field */
function spelling(file, field) {
  const place = file.places.get(field);
  if (!place) return undefined;
  const value = written(file, place);
  const block = BLOCK.exec(value);
  const after = block ? (block[1] ? /^(?:\s*\n)?/ : /^(?:\s*[ \t](?:\n|$)|\n?)/).exec(file.text.slice(place.to))?.[0] : '';
  return (block ? value.replace(HEAD, '$1') : value).replace(/^ +/gm, '') + after;
}

/** Returns the comment after a field's value, or on its first line. @param {File} file @param {Place} place */
function commentOf(file, place) {
  const head = HEAD.exec(written(file, place));
  return (head ? head[2] : /^[ \t]+#.*/.exec(file.text.slice(place.to))?.[0]) ?? '';
}

/** Returns the comment lines right above a field, unless they start the file. @param {File} file @param {Place} place */
function commentsAbove({ text }, { start }) {
  const lines = text.slice(0, lineStart(text, start)).split('\n').slice(0, -1);
  const first = lines.findLastIndex((line) => !/^[ \t]*#/.test(line) || columnOf(text, { start }) + text.slice(start).search(/\S/) !== line.search(/\S/));
  return first < 0 ? [] : lines.slice(first + 1).map((line) => line.trim());
}

/** @param {string} text @param {string} lines */
const appended = (text, lines) => `${text}${text && !text.endsWith('\n') ? '\n' : ''}${lines}\n`;

/** Copies a field into a properties or dotenv file. A list has one line for each item, such as hosts[0]. @param {string} field @param {File} source @param {File} target @param {Syntax} syntax */
function intoLines(field, source, { text, places }, syntax) {
  const [copied, old] = [source.places, places]
    .map((all) => [...all].flatMap(([name, place]) => (name === field || name.startsWith(`${field}[`) ? [place] : [])).sort((a, b) => a.start - b.start));
  let lines = copied.map(({ start, to }) => source.text.slice(start, lineEnd(source.text, to))).join('\n');
  if (syntax === 'dotenv' && mostlyExports({ text, places }) && !EXPORT.test(lines)) lines = `export ${lines.trimStart()}`;
  const nested = [...places.keys()].some((name) => name.startsWith(`${field}.`) || field.startsWith(`${name.split('[')[0]}.`));
  if (old.length === 0) return nested && syntax === 'properties' ? undefined : appended(text, [...commentsAbove(source, copied[0]), lines].join('\n'));
  if (syntax === 'dotenv') return splice(text, old[0].from, old[0].to, written(source, copied[0]));
  return old.reduceRight((rest, { start, to }, i) => (i > 0 ? splice(rest, start - 1, to, '') : splice(rest, start, to, lines)), text);
}

/** Reports whether at least half of the variables use `export`. A new one then does too: a shell passes on no others. @param {File} file */
function mostlyExports({ text, places }) {
  const exported = [...places.values()].filter(({ start, from }) => EXPORT.test(text.slice(start, from)));
  return exported.length > 0 && 2 * exported.length >= places.size;
}

/** @param {Place} place in TOML */
const isHeader = ({ flow, table }) => !flow && table === undefined;

/** Copies a field into a TOML file. It handles arrays of tables, and leaves other fields to copyIntoTable. @param {string} field @param {File} source @param {File} target */
function intoTOML(field, source, target) {
  const place = /** @type {Place} */ (source.places.get(field));
  const old = target.places.get(field);
  if (!place.tables && !old?.tables) return intoTables(field, source, target);
  if (old && !old.tables && old.table === undefined) return undefined; // The old field is a table, or is inside an inline table.
  const spans = linesOfField(field, target);
  const rest = spans.reduceRight((text, { start, end }) => splice(text, start, end + 1, ''), target.text);
  if (!place.tables) return intoTables(field, source, { text: rest, places: outline(rest, 'toml') });
  const tables = linesOfField(field, source).map(({ start, end }) => source.text.slice(start, end)).join('\n\n');
  if (old?.tables) return splice(rest, old.start, old.start, `${tables}\n`);
  const gap = rest === '' || rest.endsWith('\n\n') ? [] : [''];
  return appended(rest, [...gap, ...commentsAbove(source, place), tables].join('\n'));
}

/** Returns the line ranges of a TOML field. An array of tables can have several, with other tables in between. @param {string} field @param {File} file */
function linesOfField(field, { text, places }) {
  const spans = [];
  let continues = false;
  for (const [pointer, { start, to, flow, tables }] of places) {
    if (flow || tables) continue;
    const belongs = pointer === field || pointer.startsWith(`${field}/`);
    if (belongs && continues) spans[spans.length - 1].end = lineEnd(text, to);
    else if (belongs) spans.push({ start, end: lineEnd(text, to) });
    continues = belongs;
  }
  return spans;
}

/** Copies a value into a TOML table. It must join the table's one definition: a header, dotted keys, or an inline table. @param {string} field @param {File} source @param {File} target */
function intoTables(field, source, { text, places }) {
  const place = /** @type {Place} */ (source.places.get(field));
  const dotted = (/** @type {string} */ pointer) => namesOf(pointer).map((name) => (/^[\w-]+$/.test(name) ? name : JSON.stringify(name))).join('.');
  const [value, old, parent] = [written(source, place), places.get(field), parentOf(field)];
  if (isHeader(place)) return undefined;
  if (old) return isHeader(old) ? undefined : splice(text, old.from, old.to, value);
  if ([...places.keys()].some((other) => other.startsWith(`${field}/`))) return undefined;
  let above = parent;
  while (!places.has(above)) above = parentOf(above);
  const owner = /** @type {Place} */ (places.get(above));
  if (!isHeader(owner)) return intoFlow(text, owner, `${dotted(field.slice(above.length))} = ${value}`);
  const lines = (/** @type {string} */ table, indent = '') =>
    [...place.flow ? [] : commentsAbove(source, place), `${dotted(field.slice(table.length))} = ${value}${commentOf(source, place)}`].map((line) => indent + line).join('\n');
  const [, sibling] = [...places].findLast(([other, { table }]) => other.startsWith(`${parent}/`) && table !== undefined && table.length <= parent.length) ?? [];
  if (!sibling && above !== parent) return appended(text, `${text && '\n'}[${dotted(parent)}]\n${lines(parent)}`);
  if (!sibling && !parent) return `${lines('')}\n${text}`;
  const end = lineEnd(text, (sibling ?? owner).to);
  return splice(text, end, end, `\n${lines(sibling?.table ?? parent, /^[ \t]*/.exec(text.slice((sibling ?? owner).start))?.[0])}`);
}

/** Copies a field into a JSON or YAML file, and creates its missing parents. @param {string} field @param {File} source @param {File} target @param {Syntax} syntax */
function intoTree(field, source, target, syntax) {
  const { text, places } = target;
  const place = /** @type {Place} */ (source.places.get(field));
  const value = written(source, place).replace(HEAD, '$1').replace(/^[ \t]*/, '');
  const names = [];
  let pointer = field;
  for (; !places.has(pointer); pointer = parentOf(pointer)) names.unshift(source.places.get(pointer)?.name);
  const at = /** @type {Place} */ (places.get(pointer));
  const old = written(target, at).trim();
  // A new parent object would shadow an object that the merge key (<<) provides.
  if (names.length > 1 && syntax === 'yaml' && places.has(`${pointer}/<<`)) return undefined;
  if (at.flow || (names.length > 0 && old.startsWith('{'))) {
    if (syntax !== 'json' && !/^["'[{]/.test(value) && !/^[^\n,?[\]{}|>]+$/.test(value)) return undefined;
    if (names.length > 0) return intoFlow(text, at, `${names.join(': {')}: ${value}${'}'.repeat(names.length - 1)}`);
    return text.slice(at.start, at.from).includes(':') ? splice(text, at.from, at.to, value) : undefined;
  }
  // Only a block object, or a name without a value, can take a member.
  if (names.length > 0 && (syntax === 'json' || (at.last ? !at.last.name || at.last.flow : old !== ''))) return undefined;
  const own = pointer ? columnOf(text, at) : -2;
  const first = at.last ? columnOf(text, at.last) : own + 2;
  const step = pointer ? first - own : 2;
  const indent = (/** @type {number} */ depth) => ' '.repeat(first + step * depth);
  const shift = (names.length > 0 ? first + step * (names.length - 1) : own) - columnOf(source.text, place);
  const moved = (/^(\n|$)/.test(value) ? '' : ' ') + value.replace(/\n( *)(?=.)/g, (_, blanks) => `\n${' '.repeat(Math.max(0, blanks.length + shift))}`);
  // An existing field keeps the target's comment, and a new field gets the source's. A block's comment goes on its
  // first line, because after the block it would become part of the value.
  const comment = names.length > 0 ? commentOf(source, place) : commentOf(target, at);
  const commented = HEAD.test(moved) ? moved.replace('\n', () => `${comment}\n`) : moved + comment;
  const end = lineEnd(text, at.to);
  const whole = (/** @type {string} */ result) => (value.includes('\n') && !result.endsWith('\n') ? `${result}\n` : result);
  if (names.length === 0) return whole(splice(text, at.from, end, commented));
  const above = place.flow ? [] : commentsAbove(source, place).map((line) => `${indent(names.length - 1)}${line}\n`);
  const lines = names.map((name, depth) => `${depth === names.length - 1 ? above.join('') : ''}${indent(depth)}${name}:`).join('\n') + commented;
  return pointer || at.last ? whole(splice(text, end, end, `\n${lines}`)) : appended(text, lines);
}

/** Adds a member to an object between braces. @param {string} text @param {Place} at @param {string} member */
function intoFlow(text, at, member) {
  if (!text.slice(at.from, at.to).trim().startsWith('{')) return undefined;
  if (!at.last) return splice(text, at.to - 1, at.to - 1, member);
  const before = text.slice(lineStart(text, at.last.start), at.last.start);
  if (before.trim()) return splice(text, at.last.to, at.last.to, `, ${member}`);
  // The comment after the last member stays on its line, and a trailing comma is repeated.
  const [tail, comma = '', comment = ''] = /^([ \t]*,)?((?:[ \t]*\/\*.*?\*\/)*(?:[ \t]*(?:\/\/|#).*)?)/.exec(text.slice(at.last.to)) ?? [''];
  return splice(text, at.last.to, at.last.to + tail.length, `${comma || ','}${comment}\n${before}${member}${comma}`);
}
