// Converts values between bytes, text and the content of a text area. Values are never parsed and re-serialized.
import { align, splitLines } from './diff.js';

/**
 * A value has `text` if it is UTF-8, and `base64` otherwise. A `hidden` one is sensitive, and has neither.
 * @typedef {{type: string, text?: string, base64?: string, hidden?: boolean}} Value
 */

export const BOM = '\uFEFF';

/** @param {Value} value */
export function bytesOf({ text, base64 }) {
  return base64 ? Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0)) : new TextEncoder().encode(text);
}

/**
 * Reports whether two values have the same type and contents. A hidden value is unknown, and so equals nothing.
 * @param {Value | null | undefined} a
 * @param {Value | null | undefined} b
 */
export const sameValue = (a, b) =>
  !a?.hidden && !b?.hidden && a?.type === b?.type && a?.text === b?.text && a?.base64 === b?.base64;

/**
 * Reports whether two entries are equal. It also compares values, because a re-created cluster reuses revisions.
 * @param {(Value & {revision: number}) | null | undefined} a
 * @param {(Value & {revision: number}) | null | undefined} b
 */
export const sameEntry = (a, b) => a?.revision === b?.revision && sameValue(a, b);

/**
 * Reports whether a value is editable text. It also checks NUL and the charset: other encodings can be valid UTF-8 by
 * chance.
 * @param {Value} value
 */
export function isText({ text, type }) {
  if (text === undefined || text.includes('\0')) return false;
  return declaresLatin1(type) ? !/\P{ASCII}/u.test(text) : /^(utf-?8|us-ascii)$/i.test(charsetOf(type) ?? 'utf-8');
}

/** @param {string} type */
export const declaresLatin1 = (type) => /^iso-8859-1$/i.test(charsetOf(type) ?? '');

/** Returns only the type and contents of a value or an entry. @param {Value} value @returns {Value} */
export const contentsOf = ({ type, text, base64 }) => ({ type, text, base64 });

/** @param {string} type */
const charsetOf = (type) => /;\s*charset="?([^";\s]+)/i.exec(type)?.[1];

/**
 * Decodes a value for display, unless it is binary. Without a byte order mark or a charset, it tries UTF-8 and then
 * Latin-1.
 * @param {Value} value
 */
export function decodeText(value) {
  if (isText(value)) return { encoding: 'utf-8', text: value.text ?? '' };
  const bytes = bytesOf(value);
  const bomEncoding = { '255,254': 'utf-16le', '254,255': 'utf-16be' }[bytes.subarray(0, 2).join()];
  for (const label of [bomEncoding ?? charsetOf(value.type), 'utf-8', 'windows-1252']) {
    try {
      const decoder = new TextDecoder(label, { fatal: true, ignoreBOM: true });
      const text = decoder.decode(bytes);
      // Latin-1 decodes any bytes, but its texts are mostly ASCII.
      if (!text.includes('\0') && !(label === 'windows-1252' && /\P{ASCII}{64}/u.test(text))) {
        return { encoding: decoder.encoding, text };
      }
    } catch {
      // The next encoding may fit.
    }
  }
  return undefined;
}

/** Formats a value as hex, with 16 bytes on each line. @param {Value} value */
export const hexDump = (value) =>
  Array.from(bytesOf(value), (byte, i) => byte.toString(16).padStart(2, '0') + (i % 16 === 15 ? '\n' : ' ')).join('')
    .replace(/ $/, '\n');

/** Normalizes text for a text area: no BOM, and LF line endings. @param {string} text */
export const toEditor = (text) => text.replace(/^\uFEFF/, '').replace(/\r\n?/g, '\n');

/** Returns a line's CRLF, LF or CR, or ''. @param {string} line */
export const endingOf = (line) => /\r?\n$|\r$/.exec(line.slice(-2))?.[0] ?? '';

/** @param {string} line */
export const withoutEnding = (line) => line.slice(0, line.length - endingOf(line).length);

/**
 * Undoes toEditor. Existing lines get their original ending, and a new line gets the ending of the line before it.
 * @param {string} edited
 * @param {string} original
 */
export function fromEditor(edited, original) {
  const bom = original.startsWith(BOM) ? BOM : '';
  if (!original.includes('\r')) return bom + edited;
  const endings = splitLines(original).map(endingOf);
  const lines = splitLines(edited);
  let previous = '';
  // `left` indexes the original lines and `right` the edited lines. A side without the line has -1.
  for (const { left, right } of align(splitLines(toEditor(original)), lines)) {
    if (right < 0) continue;
    let ending = endings[left] || previous || endings[0];
    // CR followed by LF would join two line breaks into one.
    if (previous === '\r' && ending === '\n' && lines[right] === '\n') ending = '\r\n';
    lines[right] = lines[right].replace('\n', ending);
    previous = ending;
  }
  return bom + lines.join('');
}

/** Returns labels for a text's invisible properties, such as BOM and CRLF. @param {string} text */
export function encodingLabels(text) {
  const endings = new Set(text.match(/\r\n?|\n/g));
  const labels = [];
  if (text.startsWith(BOM)) labels.push('BOM');
  if (endings.size > 1) labels.push('mixed line endings');
  else if (endings.has('\r\n')) labels.push('CRLF');
  else if (endings.has('\r')) labels.push('CR');
  return labels;
}

/** @param {Uint8Array} bytes */
export function base64Of(bytes) {
  const chunks = [];
  // Convert in chunks, because a call can take only so many arguments.
  for (let at = 0; at < bytes.length; at += 8192) chunks.push(String.fromCharCode(...bytes.subarray(at, at + 8192)));
  return btoa(chunks.join(''));
}

/** @param {ArrayBuffer | Uint8Array} bytes */
export const base64url = (bytes) =>
  base64Of(new Uint8Array(bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');

/** Undoes bytesOf. @param {Uint8Array} bytes @returns {Omit<Value, 'type'>} */
export function valueFrom(bytes) {
  try {
    return { text: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes) };
  } catch {
    return { base64: base64Of(bytes) };
  }
}

const EXTENSIONS = [['.json', 'application/json'], ['.yaml', 'application/yaml'], ['.yml', 'application/yaml']];

/** Suggests the media type of a new key with a text value. @param {string} key */
export const typeFor = (key) =>
  EXTENSIONS.find(([extension]) => key.toLowerCase().endsWith(extension))?.[1] ?? 'text/plain';
