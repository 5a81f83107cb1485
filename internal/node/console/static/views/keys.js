// All keys under a prefix with their values, or those that match a search.
import { fill, h } from '../lib/dom.js';
import { emit, on } from '../lib/events.js';
import { get } from '../lib/http.js';
import { may, scopes } from '../lib/rights.js';
import { folderOf, isPrefix, link } from '../lib/route.js';
import { listKeys } from '../lib/store.js';
import { edits } from '../lib/tray.js';
import { icon } from '../ui/icons.js';
import { pagedList } from '../ui/list.js';
import { bidiText, emptyState, field, linkButton, noAccess, permissionBadge } from '../ui/parts.js';
import { keyRow } from './key-row.js';
import { uploadButton } from './upload.js';
import { valueView } from './value.js';
/** @import {Entry} from '../lib/store.js' */
/** @import {Context} from './workspace.js' */

/**
 * Returns the key list for a prefix such as db/, and the value's page for a key such as db/url.
 * @param {Context} context
 */
export const keysView = (context) => (isPrefix(context.path) ? folderView : valueView)(context);

/** Lists the keys under a prefix that the caller may read. @param {Context} context */
function folderView({ namespace, path, query, caller, signal, actions }) {
  // The first key or prefix under the path that the caller may write. "New key" starts in its folder.
  const [writable] = scopes(caller, 'write', path);
  fill(actions, writable === undefined ? permissionBadge('write') : [
    may(caller, 'write', path) && may(caller, 'read', path) && uploadButton(namespace, path),
    linkButton([icon('plus'), 'New key'], link('edit', namespace, folderOf(writable)), 'primary'),
  ]);
  const readable = scopes(caller, 'read', path);
  const search = query.get('search') ?? '';
  const mayMeetSensitive = caller.mode !== 'enforced'
    || caller.grants.some(({ stopsAt }) => stopsAt?.some((prefix) => prefix.startsWith(path)));
  const folders = caller.who === 'anonymous' && mayMeetSensitive && !search && openFolders(namespace, path, signal);
  if (readable.length === 0) return [folders, noAccess('read')];
  return [
    !may(caller, 'read', path) && h('p', { class: 'row muted' },
      icon('lock'), 'Showing only the keys that you may read.'),
    search && h('p', { class: 'muted' }, `Matches in ${namespace}. `,
      h('a', { href: `#/search?${new URLSearchParams({ search })}` }, 'Search all namespaces')),
    folders,
    h('div', { class: 'card table' },
      h('div', { 'class': 'key-row entry columns', 'aria-hidden': 'true' },
        ['Key', 'Value', 'Last change'].map((name) => h('span', {}, name))),
      pagedList(signal, {
        style: 'rows',
        load: keyLoader({ namespace, scopes: readable, search, signal }, path),
        id: ({ key, revision, time }) => `${revision} ${time} ${key}`,
        row: (entry, lifetime) => keyRow(entry, {
          namespace, name: entry.key.slice(path.length), search, writable: may(caller, 'write', entry.key),
          signal: lifetime
        }),
        empty: search
          ? emptyState('search', 'No matches',
            'No key or text value contains this text. Sensitive values are not searched.')
          : emptyState('folder', 'No keys here',
            'New keys appear as they are written. Deleted keys are under History.'),
      })),
  ];
}

/**
 * Returns the function that loads a page of keys. The keys that exist only in the tray stand before the stored ones.
 * @param {Parameters<typeof listKeys>[0]} listing @param {string} path
 */
function keyLoader(listing, path) {
  /** @returns {Entry[]} */
  const newKeys = () => edits.items(listing.namespace).flatMap(({ key, base, value }) =>
    (!listing.search && !base && value && key.startsWith(path) ? { ...value, key, revision: 0 } : []));
  const keyOf = (/** @type {Entry} */ { key }) => key;
  let listed = newKeys();
  on('tray', () => String(newKeys().map(keyOf)) !== String(listed.map(keyOf)) && emit('change'), listing.signal);
  return async (/** @type {Parameters<typeof listKeys>[1]} */ position) => {
    const { items, next } = await listKeys(listing, position);
    if (position) return { items, next };
    listed = newKeys();
    return { items: [...listed.filter(({ key }) => !items.map(keyOf).includes(key)), ...items], next };
  };
}

/**
 * Returns an element that leads an anonymous caller into the folders that need no token. It stays empty unless the
 * node refuses to list the path, as it does if the path contains a sensitive prefix.
 * @param {string} namespace @param {string} path @param {AbortSignal} signal
 */
function openFolders(namespace, path, signal) {
  const element = h('div', { class: 'optional-notices' });
  const input = h('input', { class: 'mono', required: true, placeholder: `${path}web/`, spellcheck: 'false' });
  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    location.assign(link('keys', namespace, input.value.trim().replace(/[^/]$/, '$&/')));
  }
  get(`keys/${namespace}`, { prefix: path, limit: 1 }, signal).catch(async (error) => {
    if (!error.isDenial) return;
    // The feed has only the changes that the caller may read.
    /** @type {{revisions: {changes: {key: string}[]}[]}} */
    const { revisions } = await get('activity', { namespace, prefix: path }, signal).catch(() => ({ revisions: [] }));
    const places = new Set(revisions.flatMap(({ changes }) => changes).map(({ key }) => folderOf(key) || key));
    fill(element, h('form', { class: 'card padded stack tight', onsubmit },
      h('h2', {}, 'Without a token, you may read only parts of this'),
      h('p', { class: 'row' }, [...places].filter((place) => place !== path).sort().map((place) =>
        h('a', { class: 'mono', href: link('keys', namespace, place) }, bidiText(place)))),
      h('div', { class: 'row fields' }, field('Open a folder', input), h('button', {}, 'Open'))));
  });
  return element;
}
