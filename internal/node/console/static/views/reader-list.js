// The readers of a prefix or channel with their verdicts, kept current.
import { poll } from '../lib/channels.js';
import { h, refill } from '../lib/dom.js';
import { ago } from '../lib/format.js';
import { get } from '../lib/http.js';
import { attempt } from '../ui/live.js';
import { badge, button, isolated, loading } from '../ui/parts.js';

/**
 * @typedef {{name: string, identity?: string, state: string, reason?: string, revision?: number, ageMillis: number,
 *   channel?: string, candidate?: boolean, layers?: string[], keys?: string[], pods?: string[]}} Reader
 * @typedef {{incomplete?: string, counts: Record<string, number>, matching: number, readers: Reader[]}} Readers
 */

const POLL_MS = 1000;
const PAGE_SIZE = 100;
const MAX_ROWS = 1000;

/** The tone of each state, in the order of display. @type {Record<string, string>} */
const TONES = { rejected: 'danger', silent: 'warn', applying: 'accent', accepted: 'ok', leaving: '' };

/** @param {Reader} reader */
export const verdict = ({ state, reason }) => badge(reason ? `${state}: ${reason}` : state, `${TONES[state] ?? ''} dot`);

/** Failures come first, then readers of a candidate. @param {Reader[]} readers */
export function byUrgency(readers) {
  const rank = (/** @type {Reader} */ { state, candidate }) => 2 * Object.keys(TONES).indexOf(state) - Number(candidate ?? false);
  return [...readers].sort((a, b) => rank(a) - rank(b));
}

/**
 * With a channel, the rows are short enough for a side column.
 * @param {{namespace: string, signal: AbortSignal}} context @param {{prefix: string, channel?: string}} selection
 */
export function readerList({ namespace, signal }, selection) {
  const status = h('div', { role: 'status' }, loading());
  const content = h('div', { class: 'paged' });
  const query = { ...selection, state: '', limit: PAGE_SIZE };
  let shown = '';
  const load = () => attempt(status, async () => {
    const asked = JSON.stringify(query);
    /** @type {Readers} */
    const page = await get(`readers/${namespace}`, query, signal).catch((error) => {
      refill(content, shown = ''); // Old verdicts would pass for current ones.
      throw error;
    });
    const current = asked + JSON.stringify(page, (name, value) => (name === 'ageMillis' ? Math.floor(value / 60_000) : value));
    if (asked !== JSON.stringify(query) || current === shown) return;
    shown = current;
    refill(content, draw(page));
  });

  /** @param {Partial<typeof query>} change */
  const narrow = (change) => () => Object.assign(query, change) && load();

  /** @param {Readers} page */
  function draw({ incomplete, counts, matching, readers }) {
    const states = Object.keys(TONES).filter((state) => counts[state] > 0 || state === query.state);
    return [
      states.length > 0 && h('div', { class: 'row reader-note' }, states.map((state) => h('button', {
        'type': 'button', 'class': 'chip', 'aria-pressed': String(state === query.state), 'onclick': narrow({ state: state === query.state ? '' : state }),
      }, `${counts[state]} ${state}`))),
      h('ul', { class: 'rows' }, byUrgency(readers).map((reader) => row(reader, Boolean(selection.channel)))),
      states.length === 0 && h('p', { class: 'reader-note muted' }, 'No reader has reported in the last 10 minutes.'),
      matching > readers.length && h('p', { class: 'reader-note row spread muted small' }, `The first ${readers.length} of ${matching}, by name.`,
        query.limit < MAX_ROWS && button('Show more', narrow({ limit: MAX_ROWS }), 'quiet')),
      incomplete && h('p', { class: 'reader-note muted small' }, `Readers may be missing: ${incomplete}.`),
    ];
  }
  poll(signal, POLL_MS, load);
  return h('div', {}, status, content);
}

/** @param {Reader} reader @param {boolean} short */
function row(reader, short) {
  const { name, identity, state, revision, ageMillis, channel, candidate, layers, keys, pods } = reader;
  const source = channel ? `${short ? '' : `channel ${channel}, `}${candidate ? 'candidate' : 'stable'}` : 'no channel';
  const details = short ? [source] : [
    layers?.map((layer) => layer || 'the whole namespace').join(' + '), keys?.join(', '), source, revision && `revision ${revision}`, identity,
    ['silent', 'leaving'].includes(state) && `last seen ${ago(new Date(Date.now() - ageMillis).toISOString())}`,
  ];
  return h('li', { class: short ? 'reader short' : 'reader' },
    h('span', { class: 'mono' }, name, pods && h('div', { class: 'small muted' }, `Pods: ${pods.join(', ')}`)),
    h('span', { class: candidate ? 'small candidate' : 'small muted' }, isolated(details.filter(Boolean).join(' · '))),
    verdict(reader));
}
