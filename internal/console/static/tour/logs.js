// Draws the members' logs side by side, and the legend.
import { h } from '../lib/dom.js';

/** @import {Entry, Moment} from './data.js' */

// Entry 1 holds the first membership and isn't shown.
const FIRST_INDEX = 2, COLUMNS = 4;

/** Shows the newest entries. @param {Moment} moment */
export function logTable({ members }) {
  const first = FIRST_INDEX + Math.max(0, ...members.map(({ log }) => log.length - COLUMNS));
  const indexes = Array.from({ length: COLUMNS }, (_, i) => first + i);
  return h('table', { class: 'tour-logs', 'aria-label': 'Logs' },
    h('thead', {}, h('tr', {},
      h('th', { class: 'tour-narrow' }, 'Log'), indexes.map((index) => h('th', {}, `#${index}`)),
      h('th', { class: 'tour-narrow' }, 'Value'), h('th', { class: 'tour-narrow' }, 'Vote'))),
    h('tbody', {}, members.map((member) => h('tr', { 'data-role': member.role },
      h('th', { scope: 'row' }, h('span', { class: 'tour-chip' }, member.name)),
      indexes.map((index) => h('td', {}, entryBox(member.log.find((entry) => entry.index === index)))),
      h('td', { class: 'tour-value' }, member.value ?? '–'),
      h('td', { class: 'muted' }, member.vote ?? '–')))));
}

/** @param {Entry | undefined} entry */
function entryBox(entry) {
  if (!entry) return h('div', { class: 'tour-entry' });
  const state = entry.committed ? 'committed' : 'uncommitted';
  return h('div', { class: 'tour-entry', 'data-state': state },
    h('strong', {}, entry.command ?? 'no-op'),
    h('span', {}, entry.saved ? `term ${entry.term}` : 'saving'),
    h('span', { class: 'visually-hidden' }, state));
}

export function legend() {
  return h('ul', { class: 'tour-legend', 'aria-label': 'Legend' },
    ['Follower', 'Candidate', 'Leader'].map((role) => h('li', { 'data-role': role }, h('span', { class: 'tour-chip' }), role)),
    h('li', {}, h('span', { class: 'tour-ring' }), 'Timeout'),
    ['Uncommitted', 'Committed'].map((state) => h('li', {}, h('span', { class: 'tour-entry', 'data-state': state.toLowerCase() }), state)));
}
