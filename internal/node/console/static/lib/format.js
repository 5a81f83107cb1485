// Formats numbers and times.

/** Formats a number of bytes, such as "1.5 KiB". @param {number} bytes */
export function size(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const unit = Math.min(Math.floor(Math.log2(bytes || 1) / 10), units.length - 1);
  const amount = bytes / 1024 ** unit;
  return `${Number(amount.toFixed(amount < 100 ? 1 : 0))} ${units[unit]}`;
}

/** Returns "1 key" or "2 keys". @param {number} number @param {string} noun */
export const count = (number, noun) => `${number.toLocaleString('en')} ${noun}${number === 1 ? '' : 's'}`;

/** @param {string} time in RFC 3339 */
export const dateTime = (time) => new Date(time).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' });

/** @type {[number, string][]} */
const UNITS = [[86_400_000, 'd'], [3_600_000, 'h'], [60_000, 'min']];

/** Returns "4 min ago", or the date after 30 days. @param {string} time in RFC 3339 */
export function ago(time, now = Date.now()) {
  const ms = now - Date.parse(time);
  if (ms > 30 * UNITS[0][0]) return new Date(time).toLocaleDateString(undefined, { dateStyle: 'medium' });
  const unit = UNITS.find(([length]) => ms >= length);
  return unit ? `${Math.floor(ms / unit[0])} ${unit[1]} ago` : 'just now';
}

/** Returns an identity without the prefix token: or person:. @param {string} [by] */
export const shortName = (by) => by?.replace(/^(token|person):/, '') || 'anonymous';

/** Reads an age ("90m"), the latest such time of day ("10:30"), or a date and time. @param {string} text */
export function parseTime(text, now = new Date()) {
  const [, amount, unit] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
  if (unit) return new Date(Number(now) - Number(amount) * 1000 * ({ m: 60, h: 3600, d: 86_400 }[unit] ?? 1));
  const [, hour, minute] = /^([01]?\d|2[0-3]):([0-5]\d)$/.exec(text) ?? [];
  if (!hour) return /^\d{4}-\d\d-\d\d[T ]/.test(text) && Date.parse(text) ? new Date(text) : undefined;
  const time = new Date(now);
  time.setHours(Number(hour), Number(minute), 0, 0);
  if (time > now) time.setDate(time.getDate() - 1);
  return time;
}

/** Matches characters that are invisible or look like a space. It includes ⟨, so that no text can imitate an escape. */
const INVISIBLE = /(?![\t\n\r ])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800⟨]/gu;

/** Replaces invisible characters with their code points, such as ⟨U+200B⟩. @param {string} text */
export const escapeInvisible = (text, characters = INVISIBLE) =>
  text.replace(characters, (one) => `⟨U+${one.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}⟩`);

/**
 * Formats a short value for display within a line. It adds quotes if HTML would collapse the value's white space.
 * @param {string} text
 */
export const formatInline = (text) =>
  escapeInvisible(/^$|^\s|\s$|\s\s|[\t\r\n]/.test(text) ? JSON.stringify(text) : text);
