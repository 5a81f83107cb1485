// Reads and writes releases.
import { get, request } from './http.js';
import { Problem } from './problem.js';
import { may, scopes } from './rights.js';
import { folderOf, isPrefix } from './route.js';
/** @import {Options} from './http.js' */
/** @import {Caller} from './rights.js' */
/** @import {Entry} from './store.js' */

// A release is a named, immutable copy of the keys under a prefix, or under several folders (its layers, such as
// base/ and prod/). The live keys are the keys as they are stored now. A channel serves releases to readers, and its
// `policy` names its keys in the same way, by prefix or layers. A path is a key (app/db.yaml) or a folder (app/).

/**
 * A release's metadata. It copied the keys as of `revision`, and was created at `createRevision`. `keys` is a count.
 * @typedef {{name: string, prefix: string, layers?: string[], revision: number, createRevision: number, time: string,
 *   by?: string, keys: number, bytes: number}} Release
 */
/**
 * The namespace and path that a view shows, its caller, and a signal that aborts when the view closes.
 * @typedef {{namespace: string, path: string, caller: Caller, signal: AbortSignal}} ViewScope
 */

const PAGE_SIZE = 50;

// Matches a valid release name.
export const RELEASE_PATTERN = '[A-Za-z0-9][A-Za-z0-9._\\-]{0,127}';

/**
 * Reports whether a prefix and a path can have a key in common. For example, app/prod/ overlaps the key app/prod/db
 * and the folder app/, but not app/dev/.
 * @param {string} prefix
 * @param {string} path
 */
export const overlaps = (prefix, path) => path.startsWith(prefix) || (isPrefix(path) && prefix.startsWith(path));

/**
 * Returns the prefixes that a release, or a channel's policy, holds.
 * @param {{prefix: string, layers?: string[]}} holder
 */
export const prefixesOf = ({ prefix, layers }) => layers ?? [prefix];

/**
 * Reports whether a release or a policy holds all of a key or folder.
 * @param {{prefix: string, layers?: string[]}} holder
 * @param {string} path
 */
export const containsPath = (holder, path) => prefixesOf(holder).some((prefix) => path.startsWith(prefix));

/**
 * Returns the prefixes of the keys that both lists of prefixes cover: ['app/'] and ['app/prod/', 'web/'] give
 * ['app/prod/'].
 * @param {string[]} some
 * @param {string[]} others
 */
export function intersect(some, others) {
  return some.flatMap((prefix) => {
    const isCovered = others.some((other) => prefix.startsWith(other));
    return isCovered ? [prefix] : others.filter((other) => other.startsWith(prefix));
  });
}

/**
 * Lists the releases or channels that overlap a path, also in its parent folders.
 * Pages look names up in these lists, so a name from the URL never becomes a request path.
 * @param {'releases' | 'channels'} kind
 * @param {ViewScope} viewScope
 * @returns {Promise<any[]>}
 */
export async function listOverlapping(kind, { namespace, path, caller, signal }) {
  const read = async (/** @type {string} */ prefix) => (await get(`${kind}/${namespace}`, { prefix }, signal))[kind];
  // A release of app/ also matters to app/prod/. So list from the widest folders that the caller may read, and filter
  // by path at the end.
  const readable = scopes(caller, 'read').filter((scope) => isPrefix(scope) && overlaps(scope, path));
  const lists = await Promise.all(readable.map((scope) => read(scope).catch((error) => {
    // If a namespace doesn't enforce access rules, the caller seems able to read all of it. But the node still
    // refuses a list that includes a sensitive prefix. In that case, list only the path's own folder.
    if (error.isDenial && folderOf(path).length > scope.length) return read(folderOf(path));
    throw error;
  })));
  // An item with layers is in the list of each layer, so remove duplicates.
  const byName = new Map(lists.flat().map((item) => [item.name, item]));
  return [...byName.values()]
    .filter((item) => prefixesOf(item.policy ?? item).some((prefix) => overlaps(prefix, path)));
}

/** Lists the releases that overlap a path, newest first. @param {ViewScope} viewScope @returns {Promise<Release[]>} */
export const listReleases = async (viewScope) =>
  (await listOverlapping('releases', viewScope)).sort((a, b) => b.createRevision - a.createRevision);

/**
 * Returns a prefix that the caller may read and write, at or within a folder.
 * @param {Caller} caller
 * @param {string} folder
 */
export const writablePrefix = (caller, folder) =>
  [...scopes(caller, 'read', folder), ...scopes(caller, 'write', folder)]
    .find((scope) => isPrefix(scope) && may(caller, 'read', scope) && may(caller, 'write', scope));

/**
 * What a diff compares: a prefix, its `layers`, or one `key`. Without `from` it lists all keys of `to` as new.
 * `from` and `to` are releases. Without `to`, the new side is the live keys, or those at `revision`.
 * @typedef {{prefix: string, layers?: string[], key?: string, from?: string, to?: string, revision?: number}} Sides
 */

/**
 * Reads one page of a diff.
 * @param {string} namespace
 * @param {Sides} sides
 * @param {string | undefined} cursor
 * @param {AbortSignal} signal
 * @returns {Promise<{items: {key: string, before?: Entry, after?: Entry}[], next?: string}>}
 */
export async function readChanges(namespace, sides, cursor, signal) {
  const { layers, key } = sides;
  if (!layers || key) return readPrefixChanges(namespace, sides, cursor, signal);

  // The node compares one layer at a time, so this cursor holds a layer's index and the node's cursor.
  /** @type {{index: number, within?: string}} */
  let position = cursor ? JSON.parse(cursor) : { index: 0 };
  const items = [];
  while (position.index < layers.length) {
    const { index, within } = position;
    const page = await readPrefixChanges(namespace, { ...sides, prefix: layers[index] }, within, signal);
    items.push(...page.items);
    if (page.next) return { items, next: JSON.stringify({ index, within: page.next }) };
    position = { index: index + 1 };
  }
  return { items };
}

/** Reads one page of the diff of a single prefix or key. @type {typeof readChanges} */
async function readPrefixChanges(namespace, { prefix, key, from, to, revision }, cursor, signal) {
  const query = { prefix: key ?? prefix, cursor, limit: PAGE_SIZE };
  const page = await (from
    ? get(`diff/${namespace}`, { ...query, 'from-release': from, 'to-release': to, 'to': revision }, signal)
    : get(`keys/${namespace}`, { ...query, release: to, revision, values: 1 }, signal));
  /** @type {{key: string, before?: Entry, after?: Entry}[]} */
  const items = page.changes ?? page.entries.map((/** @type {Entry} */ after) => ({ key: after.key, after }));
  // A hidden entry is sensitive, and came without its value. Note the release from which to fetch the value later.
  for (const { before, after } of items) {
    if (before?.hidden) before.release = from;
    if (after?.hidden) after.release = to;
  }
  // A single key was requested as a prefix, so db also matched db2. It sorts before all such keys, so the first page
  // is enough.
  return key ? { items: items.filter((item) => item.key === key) } : { items, next: page.next };
}

/**
 * Returns a function that sends a write request for the named release. If a response is lost, the write may have been
 * applied. So the next call repeats the idempotency key, by which the node recognizes a retry.
 * @param {string} namespace
 */
export function releaseWriter(namespace) {
  let idempotencyKey = '';
  return async (/** @type {string} */ name, /** @type {Options} */ options) => {
    idempotencyKey ||= crypto.getRandomValues(new Uint32Array(4)).join('-');
    try {
      await request(`releases/${namespace}/${name}`,
        { ...options, headers: { 'Content-Type': 'application/json', 'Idempotency-Key': idempotencyKey } });
    } catch (error) {
      const { outcome, retryable } = Problem.from(error);
      // After a definite rejection, the next attempt is a new request, and so gets a new idempotency key.
      if (outcome !== 'unknown' && !retryable) idempotencyKey = '';
      throw error;
    }
  };
}
