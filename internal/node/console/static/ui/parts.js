// Small elements that several views use.
import { byID, fill, h } from '../lib/dom.js';
import { ago, dateTime, shortName, size } from '../lib/format.js';
import { NEARLY_FULL } from '../lib/health.js';
import { icon } from './icons.js';
/** @import {Child} from '../lib/dom.js' */
/** @import {Problem} from '../lib/problem.js' */
/** @import {IconName} from './icons.js' */

const TOAST_MS = 5000;
const AVATAR_COLOURS = 6;

/** @param {Child} label @param {() => unknown} onclick @param {string} [style] */
export const button = (label, onclick, style) => h('button', { type: 'button', class: style, onclick }, label);

/** @param {Child} label @param {string} href @param {string} [style] */
export const linkButton = (label, href, style = '') => h('a', { class: `button ${style}`, href }, label);

/** @param {Child} label @param {string} [tone] */
export const badge = (label, tone = '') => h('span', { class: `badge ${tone}` }, label);

/** @param {string} label @param {HTMLElement} input */
export const field = (label, input) => h('label', { class: 'field' }, h('span', {}, label), input);

/**
 * Wraps stored text in a bdi (bidirectional isolation) element, so that right-to-left characters can't reorder its
 * surroundings.
 * @param {Child} text
 */
export const bidiText = (text) => h('bdi', {}, text);

/** @param {string} time */
export const timestamp = (time) => h('time', { datetime: time, title: time }, dateTime(time));

/** Shows "4 min ago". @param {string} time */
export const relativeTime = (time) => h('time', { class: 'ago', datetime: time, title: dateTime(time) }, ago(time));

/** Brings all relative times up to date. */
export function updateTimes() {
  for (const element of document.querySelectorAll('time.ago')) {
    const text = ago(element.getAttribute('datetime') ?? '');
    if (element.textContent !== text) element.textContent = text;
  }
}

/** @param {string} [by] */
export const author = (by) => h('bdi', { class: 'author', title: by }, shortName(by));

/** Shows "bob, 4 min ago". @param {string | undefined} by @param {string} [time] */
export const byline = (by, time) => h('span', { class: 'byline' }, author(by), time && [', ', relativeTime(time)]);

/** Returns an avatar: the author's initial, on a colour derived from the name. @param {string} [by] */
export function avatar(by) {
  const name = [...shortName(by).replace(/^.*[:/]/, '')];
  const colour = name.reduce((sum, letter) => sum + (letter.codePointAt(0) ?? 0), 0) % AVATAR_COLOURS;
  return h('span', { 'class': `avatar colour-${colour}`, 'data-initial': name[0], 'aria-hidden': 'true' });
}

/** @param {string} text */
export const command = (text) => h('pre', { class: 'command' }, text);

export const loading = () => h('p', { class: 'loading' }, 'Loading…');

/** @param {string} tone @param {string} title @param {...Child} content */
export const notice = (tone, title, ...content) =>
  h('div', { class: `notice ${tone}` }, h('strong', {}, title), ...content);

/** @param {IconName} symbol @param {string} title @param {Child} text @param {...Child} actions */
export const emptyState = (symbol, title, text, ...actions) =>
  h('div', { class: 'empty' }, icon(symbol), h('h2', {}, title), h('p', {}, text), ...actions);

/** Returns a badge that names the permission that changes need. @param {string} right */
export const permissionBadge = (right) => badge([icon('lock'), `Changes need the ${right} right`]);

/** @param {string} right */
export const noAccess = (right) =>
  emptyState('lock', 'No access',
    `This needs the right “${right}”. Sign in as someone who has it, or ask an admin of the namespace.`);

/** Returns a list of names and values. @param {[string, Child][]} pairs those without a value are omitted */
export function detailList(pairs) {
  const present = pairs.filter(([, value]) => value || value === 0);
  return h('dl', { class: 'facts' },
    present.map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));
}

/**
 * Returns a bar that shows bytes used against a limit.
 * @param {string} label
 * @param {number} bytes
 * @param {number} [limit]
 */
export function meter(label, bytes, limit) {
  const share = limit ? Math.min(bytes / limit, 1) : 0;
  const bar = h('div', { hidden: !share });
  bar.style.width = `${100 * share}%`;
  return h('div', { class: 'stack tight' },
    h('p', { class: 'row spread small' }, h('span', { class: 'muted' }, label),
      h('span', {}, size(bytes), h('span', { class: 'muted' }, limit ? ` of ${size(limit)}` : ', no limit'))),
    h('div', { class: share >= NEARLY_FULL ? 'meter full' : 'meter' }, bar));
}

/**
 * Returns a notice for a failed request. It lists the harms or schema violations if there are any, and else the message.
 * @param {Problem} problem
 * @param {...Child} advice
 */
export function problemNotice({ retryable, title, message, violations, harms }, ...advice) {
  const list = [
    ...harms.map((harm) => h('li', {}, bidiText(harm.message))),
    ...violations.map(({ pointer, message }) =>
      h('li', {}, pointer ? h('code', {}, pointer) : 'The value', message.startsWith('line ') ? ', ' : ' ', message)),
  ];
  // Only the message names the key that violates its schema.
  const showsMessage = harms.length === 0 && violations.length <= 1;
  return notice(retryable ? 'warn' : 'danger', title, harms.length === 0 && h('p', {}, message),
    !showsMessage && h('ul', {}, list), ...advice);
}

/** @param {string} text */
export function toast(text) {
  const message = h('p', {}, text);
  fill(byID('toast'), message);
  setTimeout(() => message.remove(), TOAST_MS);
}

/** Shows the node's warnings about a previewed write. @param {string[]} warnings */
export const warningNotices = (warnings) => warnings.map((text) => notice('warn', 'Warning', h('p', {}, text)));
