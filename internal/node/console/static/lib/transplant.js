// Copies one field's text from one file to another. Every other byte of the target stays.
import { lineEnd, lineStart, namesOf, outline, parentOf } from './outline.js';
import { fromEditor, toEditor } from './value.js';
/** @import {Outline, Place, Syntax} from './outline.js' */

/** @typedef {{text: string, places: Outline}} File */

/** With these, a field's meaning depends on other lines: anchors, aliases, several documents, and `|+`. */
const ENTANGLED = /(?:^|[:,[{-])[ \t]*[&*][\w-]|\S\s*\n---|[|>]\d?\+\d?[ \t]*$/m;
/** A line that separates the documents of a properties file. */
const SEPARATOR = /^[#!]---/m;
/** The start of a YAML value that is written as a block of lines. */
const BLOCK = /^\s*(?:!\S*\s+)?[|>]/;

/** @param {string} text @param {number} from @param {number} to @param {string} middle */
const splice = (text, from, to, middle) => text.slice(0, from) + middle + text.slice(to);

/** @param {string} text @param {Place} place */
const columnOf = (text, { start }) => start - lineStart(text, start);

/**
 * Returns target with the field as source writes it, or undefined if only a person can tell where it belongs.
 * @param {string} pointer @param {string} source @param {string} target empty for a new file @param {Syntax} syntax
 */
export function transplant(pointer, source, target, syntax) {
  const [from, into] = [source, target.trim() || syntax !== 'json' ? target : '{}\n']
    .map(toEditor).map((text) => ({ text, places: outline(text, syntax) }));
  const flat = syntax === 'properties' || syntax === 'dotenv';
  const field = flat ? namesOf(pointer).join('.') : pointer;
  if (!from.places.has(field) || (syntax === 'yaml' && [from, into].some(({ text }) => ENTANGLED.test(text.replace(/^#.*/gm, ''))))) return undefined;
  if (syntax === 'properties' && [from, into].some(({ text }) => SEPARATOR.test(text))) return undefined;
  const text = (flat || syntax === 'toml' ? intoLines : intoTree)(field, from, into, syntax);
  if (text === undefined) return undefined;
  const edited = { text, places: outline(text, syntax) };
  const isCopied = (/** @type {string} */ name) => name === field || name.startsWith(`${field}/`);
  const isAbove = (/** @type {string} */ name) => field.startsWith(`${name}/`);
  const repeats = [from, into].some(({ places }) => [...places].some(([name, { repeated }]) => repeated && (name === field || isAbove(name))));
  const exact = edited.places.has(field) && agree(from, edited, isCopied) && agree(into, edited, (name) => !isCopied(name) && !isAbove(name));
  return exact && !repeats ? fromEditor(text, target) : undefined;
}

/** Reports whether b has each chosen value of a. @param {File} a @param {File} b @param {(field: string) => boolean} chosen */
const agree = (a, b, chosen) => [...a.places].every(([field, { last }]) => last || !chosen(field) || spelling(a, field) === spelling(b, field));

/** Returns a value's text without indentation. A block's last line break and the blanks after it count. @param {File} file @param {string} field */
function spelling({ text, places }, field) {
  const place = places.get(field);
  if (!place) return undefined;
  const value = text.slice(place.from, place.to);
  const after = BLOCK.test(value) ? /^(?:\s*[ \t](?:\n|$)|\n?)/.exec(text.slice(place.to))?.[0] : '';
  return value.replace(/^ +/gm, '') + after;
}

/** @param {string} text @param {string} lines */
const appended = (text, lines) => `${text}${text && !text.endsWith('\n') ? '\n' : ''}${lines}\n`;

/** @param {string} field @param {File} source @param {File} target @param {Syntax} syntax */
function intoLines(field, source, { text, places }, syntax) {
  const place = /** @type {Place} */ (source.places.get(field));
  const old = places.get(field);
  const line = source.text.slice(place.start, place.to);
  const isTable = (/** @type {string} */ file, /** @type {Place | undefined} */ at) => syntax === 'toml' && at && /^\s*\[/.test(file.slice(at.start, at.from));
  if (isTable(source.text, place) || isTable(text, old)) return undefined;
  if (old) return syntax === 'toml' ? splice(text, old.from, old.to, source.text.slice(place.from, place.to)) : splice(text, old.start, old.to, line);
  if (syntax !== 'toml') return appended(text, line);
  const [header, table] = [source.places, places].map((all) => all.get(parentOf(field)));
  if (!header || (header.name && !isTable(source.text, header))) return undefined;
  if (!table) return appended(text, `${text && '\n'}[${header.name}]\n${line}`);
  if (!table.name && !table.last) return `${line}\n${text}`;
  const end = lineEnd(text, (table.last ?? table).to);
  return !table.name || isTable(text, table) ? splice(text, end, end, `\n${line}`) : undefined;
}

/** @param {string} field @param {File} source @param {File} target @param {Syntax} syntax */
function intoTree(field, source, { text, places }, syntax) {
  const place = /** @type {Place} */ (source.places.get(field));
  const value = source.text.slice(place.from, place.to).replace(/^[ \t]*/, '');
  const names = [];
  let pointer = field;
  for (; !places.has(pointer); pointer = parentOf(pointer)) names.unshift(source.places.get(pointer)?.name);
  const at = /** @type {Place} */ (places.get(pointer));
  const old = text.slice(at.from, at.to).trim();
  if (at.flow || (names.length > 0 && old.startsWith('{'))) {
    const fits = syntax === 'json' || /^["'[{]/.test(value) || /^[^\n,?[\]{}|>]+$/.test(value);
    return fits ? intoFlow(text, at, names, value) : undefined;
  }
  // Only an object, or a name without a value, can take a member.
  if (names.length > 0 && (syntax === 'json' || (at.last ? !at.last.name : old !== ''))) return undefined;
  const own = pointer ? columnOf(text, at) : -2;
  const first = at.last ? columnOf(text, at.last) : own + 2;
  const step = pointer ? first - own : 2;
  const shift = (names.length > 0 ? first + step * (names.length - 1) : own) - columnOf(source.text, place);
  const moved = (/^(\n|$)/.test(value) ? '' : ' ') + value.replace(/\n( *)(?=.)/g, (_, blanks) => `\n${' '.repeat(Math.max(0, blanks.length + shift))}`);
  const end = lineEnd(text, at.to);
  const whole = (/** @type {string} */ result) => (value.includes('\n') && !result.endsWith('\n') ? `${result}\n` : result);
  // A comment after a value of several lines could become a part of it.
  if (names.length === 0) return whole(splice(text, at.from, value.includes('\n') ? end : at.to, moved));
  const lines = names.map((name, depth) => `${' '.repeat(first + step * depth)}${name}:`).join('\n') + moved;
  return pointer || at.last ? whole(splice(text, end, end, `\n${lines}`)) : appended(text, lines);
}

/** @param {string} text @param {Place} at the field, or the object that lacks `names` @param {(string | undefined)[]} names @param {string} value */
function intoFlow(text, at, names, value) {
  if (names.length === 0) return text.slice(at.start, at.from).includes(':') ? splice(text, at.from, at.to, value) : undefined;
  if (!text.slice(at.from, at.to).trim().startsWith('{')) return undefined;
  const member = `${names.join(': {')}: ${value}${'}'.repeat(names.length - 1)}`;
  if (!at.last) return splice(text, at.to - 1, at.to - 1, member);
  const before = text.slice(lineStart(text, at.last.start), at.last.start);
  return splice(text, at.last.to, at.last.to, `,${before.trim() ? ' ' : `\n${before}`}${member}`);
}
