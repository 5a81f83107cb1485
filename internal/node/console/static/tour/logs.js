// Draws the members' logs side by side, and the legend.
import { h } from '../lib/dom.js';
import { termColour } from './details.js';

/** @import {Entry, Moment} from './data.js' */

const COLUMNS = 4;

/** Shows the newest entries. An index that no member shows gets no column. @param {Moment} moment */
export function logTable({ members, dropped = [] }) {
  const entries = [...members.flatMap(({ log }) => log.filter(({ hidden }) => !hidden)), ...dropped];
  const used = [...new Set(entries.map(({ index }) => index))].sort((a, b) => a - b).slice(-COLUMNS);
  const indexes = Array.from({ length: COLUMNS }, (_, i) => used[i]);
  return h('table', { class: 'tour-logs', 'aria-label': 'Logs' },
    h('caption', { class: 'muted' },
      'The newest entries. Skipped numbers are entries without a write; Details shows them.'),
    h('thead', {}, h('tr', {},
      h('th', { class: 'tour-narrow' }, 'Log'), indexes.map((index) => (index ? h('th', {}, `#${index}`) : h('td'))),
      h('th', { class: 'tour-narrow' }, 'Value'))),
    h('tbody', {}, members.map((member) => h('tr', { 'data-role': member.role },
      h('th', { scope: 'row' }, h('span', { class: 'tour-chip', 'data-term': termColour(member.term) }, member.name)),
      indexes.map((index) => h('td', {}, entryBox(member.log.find((entry) => entry.index === index),
        dropped.find((entry) => entry.member === member.name && entry.index === index)))),
      h('td', { class: 'tour-value' }, member.value ?? '–')))));
}

/**
 * Draws one log entry.
 * @param {Entry | undefined} entry
 * @param {Entry | undefined} dropped the write that was in its place
 */
function entryBox(entry, dropped) {
  const struck = dropped && h('del', {}, dropped.command, h('span', { class: 'visually-hidden' }, ' dropped'));
  if (!entry) return h('div', { class: 'tour-entry' }, struck);
  if (entry.hidden) {
    return h('div', { class: 'tour-entry muted', title: 'An entry without a write. Details shows it.' },
      struck || '···');
  }
  const state = entry.committed ? 'committed' : 'uncommitted';
  return h('div', { class: 'tour-entry', 'data-state': state, 'data-term': termColour(entry.term) },
    h('strong', {}, entry.command ?? 'no-op'),
    struck || (entry.term > 0 && h('span', {}, entry.saved ? `term ${entry.term}` : 'saving')),
    h('span', { class: 'visually-hidden' }, state));
}

export function legend() {
  return h('ul', { class: 'tour-legend', 'aria-label': 'Legend' },
    ['Follower', 'Candidate', 'Leader']
      .map((role) => h('li', { 'data-role': role }, h('span', { class: 'tour-chip', 'data-term': 1 }), role)),
    h('li', {}, h('span', { class: 'tour-ring' }), 'Timeout'),
    ['Uncommitted', 'Committed']
      .map((state) =>
        h('li', {}, h('span', { class: 'tour-entry', 'data-term': 1, 'data-state': state.toLowerCase() }), state)));
}
