// Searches the keys and text values of every namespace that the caller may read.
import { fill, h } from '../lib/dom.js';
import { emit, keepFresh } from '../lib/events.js';
import { get } from '../lib/http.js';
import { MAX_NAMESPACES, listNamespaces } from '../lib/namespaces.js';
import { scopes } from '../lib/rights.js';
import { session } from '../lib/session.js';
import { listKeys } from '../lib/store.js';
import { pagedList } from '../ui/list.js';
import { bidiText, emptyState, notice } from '../ui/parts.js';
import { keyRow } from './key-row.js';
/** @import {Usage} from '../lib/namespaces.js' */
/** @import {StoreContext} from './pages.js' */

/** @param {StoreContext} context */
export function searchView({ query, signal }) {
  const search = query.get('search') ?? '';
  const note = h('p', { class: 'muted' },
    'Keys and text values in all namespaces that you may read. Sensitive values are not searched.');
  /** @type {Usage[]} */
  let namespaces = [];
  /** The namespaces that the caller may read only in part, and that weren't searched. @type {Set<string>} */
  const skipped = new Set();
  const skippedNotice = h('div', { class: 'optional-notices' });
  const empty = h('div');
  /** A key that was found in each namespace, with what the caller could read there. @type {Map<string, string[]>} */
  const found = new Map();
  let checkedAt = session.revision;
  // A search is costly, so a new revision repeats it only if it changes what the caller may see.
  keepFresh(signal, async () => {
    if (session.revision === checkedAt) return true;
    checkedAt = session.revision;
    for (const [namespace, [key, rights]] of found) {
      if (await rightsIn(namespace, key, signal) !== rights) emit('change');
    }
    return true;
  }, 'session');

  /**
   * Loads one page of matches. It searches one namespace at a time, because a node runs only two searches at once.
   * @param {{index: number, position?: any}} [cursor]
   */
  async function load({ index, position } = { index: 0 }) {
    // The cursor is the index of a namespace, and the position of the search within it.
    if (index === 0 && !position) namespaces = await listNamespaces(signal);
    if (namespaces.length === MAX_NAMESPACES) note.textContent = `This covers the first ${MAX_NAMESPACES} namespaces.`;
    if (namespaces.length === 0) fill(empty, emptyState('lock', 'Nothing to search', 'You may read no namespace.'));
    if (index >= namespaces.length) return { items: [] };
    const { namespace, keys } = namespaces[index];
    // `keys` is a count, which only a caller who may read the whole namespace (the prefix '') gets.
    const readable = keys === undefined ? await readableScopes(namespace, signal) : [''];
    if (readable.length > 0) skipped.delete(namespace);
    else skipped.add(namespace);
    fill(skippedNotice, skipped.size > 0 && notice('warn', `Not searched: ${[...skipped].join(', ')}`,
      h('p', {}, 'You may not list all of their keys. Sign in, or open one of their folders.')));
    fill(empty, emptyState('search', skipped.size > 0 ? 'No matches in the other namespaces' : 'No matches',
      'No key or text value there contains this text.'));
    const page = readable.length > 0
      ? await listKeys({ namespace, scopes: readable, search, signal }, position)
      : { items: [], next: undefined };
    const key = page.items[0]?.key;
    if (key) found.set(namespace, [key, await rightsIn(namespace, key, signal)]);
    else if (!position) found.delete(namespace);
    return {
      items: page.items.map((entry) => ({ ...entry, namespace })),
      next: page.next ? { index, position: page.next } : index + 1 < namespaces.length && { index: index + 1 },
    };
  }

  return [
    h('div', { class: 'stack tight' }, h('h1', {}, 'Search for ', h('q', {}, bidiText(search))), note),
    skippedNotice,
    h('div', { class: 'card table' }, pagedList(signal, {
      style: 'rows',
      load,
      id: ({ namespace, key, revision, time }) => `${revision} ${time} ${namespace}/${key}`,
      row: (entry, lifetime) => keyRow(entry, {
        namespace: entry.namespace, name: `${entry.namespace}/${entry.key}`, search, writable: false, signal: lifetime
      }),
      empty,
    })),
  ];
}

/**
 * Returns the keys and prefixes of a namespace that rules let the caller read.
 * @param {string} namespace
 * @param {AbortSignal} signal
 */
async function readableScopes(namespace, signal) {
  try {
    // The node withheld the namespace's usage, so the caller can't read all of it, whatever the mode. Count only
    // rules.
    return scopes({ ...await get('whoami', { namespace }, signal), mode: 'enforced' }, 'read');
  } catch (error) {
    if (/** @type {{status?: number}} */ (error).status === 401) return [];
    throw error;
  }
}

/**
 * Returns a text that changes with what the caller may read in a namespace. Its listing of `key` also tells the tab
 * which prefixes are sensitive.
 * @param {string} namespace @param {string} key @param {AbortSignal} signal
 */
async function rightsIn(namespace, key, signal) {
  await get(`keys/${namespace}`, { prefix: key, limit: 1 }, signal).catch(() => {});
  return get('whoami', { namespace }, signal).then((caller) => JSON.stringify(scopes(caller, 'read')), () => '');
}
