// A card next to the editor that shows which readers get a change to the key, and when.
import { poll } from '../lib/channels.js';
import { h, refill } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { get } from '../lib/http.js';
import { may } from '../lib/rights.js';
import { folderOf, link } from '../lib/route.js';
import { useStyle } from '../lib/style.js';
import { readerBadge, sortByUrgency } from './reader-list.js';
/** @import {Caller} from '../lib/rights.js' */
/** @import {Reader, Readers} from './reader-list.js' */

const POLL_MS = 5000;
const MAX_NAMED_READERS = 4;

/**
 * Reports whether a reader reads a key. It assumes so if the caller may not see the reader's layers.
 * @param {Reader} reader
 * @param {string} key
 */
function readsKey({ state, layers, keys }, key) {
  if (state === 'leaving') return false;
  if (!layers) return true;
  if (!keys) return layers.some((layer) => key.startsWith(layer));
  return layers.some((layer) => keys.some((name) => layer + name === key));
}

/**
 * Returns the card, which is empty while the key has no known reader.
 * @param {{namespace: string, key: string, caller: Caller, signal: AbortSignal}} options
 */
export function readersOfKey({ namespace, key, caller, signal }) {
  const element = h('div');
  const folder = folderOf(key);
  if (!may(caller, 'read', folder)) return element;
  let drawnState = '';
  poll(signal, POLL_MS, async () => {
    /** @type {Readers | undefined} */
    const page = await get(`readers/${namespace}`, { prefix: key || folder }, signal).catch(() => undefined);
    const readers = sortByUrgency(page?.readers.filter((reader) => readsKey(reader, key)) ?? []);
    // If the node returned only some of the readers, the counts are lower bounds.
    const countPrefix = page && (page.incomplete || page.matching > page.readers.length) ? 'At least ' : '';
    // Compare only the fields that the card shows, so that not every poll redraws it.
    const current = countPrefix + JSON.stringify(readers, ['name', 'state', 'reason', 'exitStatus', 'channel', 'import']);
    if (current === drawnState) return;
    drawnState = current;
    if (readers.length > 0) await useStyle('rollouts');
    refill(element, readers.length > 0 && drawCard(readers, countPrefix, link('readers', namespace, folder)));
  });
  return element;
}

/** @param {Reader[]} readers @param {string} countPrefix @param {string} allReadersURL */
function drawCard(readers, countPrefix, allReadersURL) {
  const channelReaders = readers.filter(({ channel }) => channel);
  const directCount = readers.length - channelReaders.length;
  const channels = [...new Set(channelReaders.map(({ channel }) => channel))].join(', ');
  const namedReaders = readers.slice(0, MAX_NAMED_READERS).map((reader) =>
    h('p', { class: 'row spread' }, h('span', { class: 'mono' }, reader.name), readerBadge(reader)));
  return h('section', { class: 'card padded stack tight' },
    h('div', { class: 'row spread' },
      h('h3', {}, 'Readers'),
      h('a', { class: 'small', href: allReadersURL }, 'All readers')),
    directCount > 0 && h('p', { class: 'small' },
      `${countPrefix}${count(directCount, 'reader')} without a channel. They get a change at once, unless they read a release.`),
    channelReaders.length > 0 && h('p', { class: 'small' },
      `${countPrefix}${count(channelReaders.length, 'reader')} on channel ${channels}. They get a change only in a rollout.`),
    namedReaders);
}
