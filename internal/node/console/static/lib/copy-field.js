// Copies one field's text from one file to another, and preserves the rest of the target byte for byte.
import { copyIntoLines } from './copy-lines.js';
import { copyIntoTOML } from './copy-toml.js';
import { copyIntoTree } from './copy-tree.js';
import { HEAD, valueText } from './field-text.js';
import { namesOf, outline } from './outline.js';
import { fromEditor, toEditor } from './value.js';
/** @import {File} from './field-text.js' */
/** @import {Span, Syntax} from './outline.js' */

// The console uses this to promote a field, such as /db/port from staging/app.yaml to prod/app.yaml. It edits text, so
// that comments and formatting survive. A File is a text with the position (span) of each field.
//
// The node's three-way merge for reverts can't promote a field: it needs three versions of one text, and two
// environments' files have no common version. The editor also needs the positions of fields in text that doesn't parse
// yet.

/**
 * Matches a document separator. In a file with several documents, the user must decide where a field belongs.
 * @type {Partial<Record<Syntax, RegExp>>}
 */
const SEPARATORS = { yaml: /\S\s*\n---(\s|$)/, properties: /^[#!]---/m };
/** Matches the start of a YAML block of text, such as `|`, `>2` or `!!str |+`, and captures the +. */
const BLOCK = /^\s*(?:[!&]\S*\s+)*[|>]\d?(\+?)/;
/** Matches a YAML value that defines an anchor, such as "&defaults", and captures the name. */
const ANCHOR = /^\s*(?:!\S*\s+)?&([^\s,[\]{}]+)/;
/** The checksum of a SOPS file, which covers all its values. */
const SOPS_MAC = /mac["']?\s*[:=]\s*["']?ENC\[AES256_GCM,/;

/** @param {{text?: string}} file */
export const isEncrypted = (file) => SOPS_MAC.test(file.text ?? '');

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
  const isEmptyJSON = syntax === 'json' && targetText.trim() === '';
  const source = parseFile(toEditor(sourceText), syntax);
  const target = parseFile(isEmptyJSON ? '{}\n' : toEditor(targetText), syntax);

  const isFlat = syntax === 'properties' || syntax === 'dotenv';
  const field = isFlat ? namesOf(pointer).join('.') : pointer;
  // The copy includes everything inside the field: /db/host for /db, or hosts[0] for hosts.
  const memberPrefix = field + (isFlat ? '[' : '/');
  const isCopied = (/** @type {string} */ name) => name === field || name.startsWith(memberPrefix);
  const isAncestor = (/** @type {string} */ name) => !isFlat && field.startsWith(`${name}/`);
  const isOnPath = (/** @type {string} */ name) => name === field || isAncestor(name);
  const isUnrelated = (/** @type {string} */ name) => !isCopied(name) && !isAncestor(name);

  const sourceHasField = isFlat ? spansWhere(source, isCopied).length > 0 : source.spans.has(field);
  if (!sourceHasField) return undefined;
  for (const file of [source, target]) {
    if (hasSeveralDocuments(file, syntax)) return undefined;
    // If a file defines the field or an ancestor twice, it is unclear which definition to read or replace.
    if (spansWhere(file, isOnPath).some((span) => span.repeated)) return undefined;
  }
  // Lists are only copied whole, so the 0 in /hosts/0 is a member's name and never an item's position.
  if (spansWhere(target, isAncestor).some(isList)) return undefined;
  if (syntax === 'yaml' && involvesAnchors(source, target, isCopied, isAncestor)) return undefined;

  let text;
  if (isFlat) text = copyIntoLines(field, source, target, syntax);
  else if (syntax === 'toml') text = copyIntoTOML(field, source, target);
  else text = copyIntoTree(field, source, target, syntax);
  if (text === undefined) return undefined;

  // Verify the result: the copied field equals the source's, and the target's other fields are unchanged.
  const edited = parseFile(text, syntax);
  if (!fieldsMatch(source, edited, isCopied) || !fieldsMatch(edited, source, isCopied)) return undefined;
  if (!fieldsMatch(target, edited, isUnrelated)) return undefined;
  return fromEditor(text, targetText);
}

/** @param {string} text @param {Syntax} syntax @returns {File} */
const parseFile = (text, syntax) => ({ text, spans: outline(text, syntax) });

/** Returns the spans of the chosen fields. @param {File} file @param {(field: string) => boolean} chosen */
const spansWhere = ({ spans }, chosen) => [...spans].filter(([field]) => chosen(field)).map(([, span]) => span);

/** Reports whether a value is a TOML array of tables, or has members without names. @param {Span} span */
const isList = ({ tables, last }) => tables || last?.name === '';

/** @param {File} file @param {Syntax} syntax */
function hasSeveralDocuments({ text }, syntax) {
  const separator = SEPARATORS[syntax];
  if (!separator) return false;
  const withoutCommentsAndDirectives = text.replace(/^(#(?!---)|%).*/gm, '');
  return separator.test(withoutCommentsAndDirectives);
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
  for (const span of spansWhere(source, isCopied)) {
    const value = valueText(source, span);
    const isAlias = /^\s*\*/.test(value);
    if (isAlias || ANCHOR.test(value)) return true;
  }
  // The outline misreads an anchor or tag before a bracket within brackets, and then has the bracket as a name.
  const allSpans = [...source.spans.values(), ...target.spans.values()];
  if (allSpans.some(({ name }) => name === '{' || name === '[')) return true;

  const aliases = new Set(target.text.match(/(?<=\*)[^\s,[\]{}]+/g));
  const changedSpans = spansWhere(target, (field) => field !== '' && (isCopied(field) || isAncestor(field)));
  return changedSpans.some((span) => {
    const anchor = ANCHOR.exec(valueText(target, span))?.[1];
    return anchor !== undefined && aliases.has(anchor);
  });
}

/**
 * Reports whether every chosen field of a has the same text in b. It skips a field with members (`last` is set),
 * because the members are compared one by one.
 * @param {File} a
 * @param {File} b
 * @param {(field: string) => boolean} chosen
 */
function fieldsMatch(a, b, chosen) {
  for (const [field, { last }] of a.spans) {
    if (last || !chosen(field)) continue;
    if (normalizedValue(a, field) !== normalizedValue(b, field)) return false;
  }
  return true;
}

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
  if (!block) return unindent(value);
  // A block marked with + keeps all trailing blank lines. Other blocks end at their last line with any characters.
  const keepsBlankLines = block[1] === '+';
  const trailingPattern = keepsBlankLines ? /^(?:\s*\n)?/ : /^(?:\s*[ \t](?:\n|$)|\n?)/;
  const trailingSpace = trailingPattern.exec(file.text.slice(span.to))?.[0];
  const withoutComment = value.replace(HEAD, '$1');
  return unindent(withoutComment) + trailingSpace;
}

/** @param {string} text */
const unindent = (text) => text.replace(/^ +/gm, '');
