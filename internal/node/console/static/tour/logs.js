// Draws the Raft logs of the tour's simulated members as a table, and the legend.
import { h } from '../lib/dom.js';
import { termColour } from './details.js';

/** @import {Entry, Member, Moment} from './data.js' */

// The number of log indexes in the table.
const COLUMNS = 4;

/**
 * Draws the logs at one step of the simulation: a row for each member, a column for each of the newest log indexes,
 * and the member's current value. `dropped` has the uncommitted writes that members have removed from their logs.
 * @param {Moment} moment
 */
export function logTable({ members, dropped = [] }) {
  // An entry without a client's write, such as a leader's no-op, is `hidden` while the Details switch is off. An
  // index with only such entries gets no column.
  const visibleEntries = [...members.flatMap(({ log }) => log.filter(({ hidden }) => !hidden)), ...dropped];
  const newestIndexes = [...new Set(visibleEntries.map(({ index }) => index))].sort((a, b) => a - b).slice(-COLUMNS);
  // Pad with undefined, so that the table always has the same number of columns.
  const indexes = Array.from({ length: COLUMNS }, (_, i) => newestIndexes[i]);
  return h('table', { class: 'tour-logs', 'aria-label': 'Logs' },
    h('caption', { class: 'muted' },
      'The newest entries. Skipped numbers are entries without a write; Details shows them.'),
    h('thead', {}, h('tr', {},
      h('th', { class: 'tour-narrow' }, 'Log'), indexes.map((index) => (index ? h('th', {}, `#${index}`) : h('td'))),
      h('th', { class: 'tour-narrow' }, 'Value'))),
    h('tbody', {}, members.map((member) => memberRow(member, indexes, dropped))));
}

/** @param {Member} member @param {number[]} indexes @param {(Entry & {member: string})[]} dropped */
function memberRow({ name, role, term, log, value }, indexes, dropped) {
  const cells = indexes.map((index) => {
    const current = log.find((entry) => entry.index === index);
    const replaced = dropped.find((entry) => entry.member === name && entry.index === index);
    return h('td', {}, entryBox(current, replaced));
  });
  return h('tr', { 'data-role': role },
    h('th', { scope: 'row' }, h('span', { class: 'tour-chip', 'data-term': termColour(term) }, name)),
    cells,
    h('td', { class: 'tour-value' }, value ?? '–'));
}

/**
 * Draws one member's entry at one index, or an empty box if it has no such entry. A write that the member has dropped
 * from that index appears struck through.
 * @param {Entry | undefined} entry
 * @param {Entry | undefined} dropped the write that was in its place
 */
function entryBox(entry, dropped) {
  const droppedLabel = dropped && h('del', {}, dropped.command, h('span', { class: 'visually-hidden' }, ' dropped'));
  if (!entry) return h('div', { class: 'tour-entry' }, droppedLabel);
  if (entry.hidden) {
    return h('div', { class: 'tour-entry muted', title: 'An entry without a write. Details shows it.' },
      droppedLabel || '···');
  }
  const state = entry.committed ? 'committed' : 'uncommitted';
  return h('div', { class: 'tour-entry', 'data-state': state, 'data-term': termColour(entry.term) },
    h('strong', {}, entry.command ?? 'no-op'),
    // An entry is `saved` once it is on disk. The first chapter hasn't introduced terms, so its entries have term 0
    // and get no label.
    droppedLabel || (entry.term > 0 && h('span', {}, entry.saved ? `term ${entry.term}` : 'saving')),
    h('span', { class: 'visually-hidden' }, state));
}

// Returns the legend for the members' roles, the election timer's ring and the entries' states.
export function legend() {
  return h('ul', { class: 'tour-legend', 'aria-label': 'Legend' },
    ['Follower', 'Candidate', 'Leader']
      .map((role) => h('li', { 'data-role': role }, h('span', { class: 'tour-chip', 'data-term': 1 }), role)),
    h('li', {}, h('span', { class: 'tour-ring' }), 'Timeout'),
    ['Uncommitted', 'Committed']
      .map((state) =>
        h('li', {}, h('span', { class: 'tour-entry', 'data-term': 1, 'data-state': state.toLowerCase() }), state)));
}
