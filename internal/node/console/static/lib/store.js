// Reads and writes keys. Revisions stay below 2^53, so numbers hold them exactly.
import { forceHeader, get, messageHeader, post, request } from './http.js';
import { Problem } from './problem.js';
import { encodePath, isPrefix } from './route.js';
import { bytesOf } from './value.js';
/** @import {Value} from './value.js' */

/**
 * A stored key. For a hidden (sensitive) value, `release` names the release to fetch it from.
 * @typedef {Value & {key: string, revision: number, version?: number, by?: string, time?: string, reason?: string,
 *   release?: string}} Entry
 */
/**
 * One write or deletion in a key's history.
 * @typedef {Omit<Entry, 'key'> & {op: 'put' | 'delete', time: string, reason?: string}} Version
 */
/** One side of a diff. @typedef {Value & {revision?: number, release?: string}} Side */
/** @typedef {{namespace?: string, key: string, before?: Side | null, after?: Side | null}} Change */

const BATCH_ITEMS = 256;

/** @param {string} namespace @param {string} key */
function keyPath(namespace, key) {
  // The browser would resolve dot segments and send the request to another key or route.
  if (key.split('/').some((segment) => ['', '.', '..'].includes(segment))) {
    throw new Problem({
      status: 400, title: 'Invalid key', detail: 'A segment can\'t be empty, "." or "..". Use a key such as db/url.'
    });
  }
  return `${namespace}/${encodePath(key)}`;
}

/**
 * Reads a key, or null if it is absent. Without `reveal`, a sensitive value stays hidden.
 * @param {string} namespace
 * @param {string} key
 * @param {{revision?: string, release?: string}} [at]
 * @returns {Promise<Entry | null>}
 */
export async function readKey(namespace, key, at, reveal = true) {
  return (await post('batch', { items: [{ namespace, key }] }, { query: at, reveal })).results[0].entry;
}

/** Like readKey, but doesn't fetch a sensitive value. @param {string} namespace @param {string} key */
export const peekKey = (namespace, key) => readKey(namespace, key, {}, false);

/**
 * Fetches the value of a hidden entry.
 * @template {Side | null | undefined} E
 * @param {string} namespace
 * @param {string} key
 * @param {E} entry
 * @returns {Promise<E>}
 */
export async function revealEntry(namespace, key, entry) {
  if (!entry?.hidden) return entry;
  const value = await (entry.release
    ? readKey(namespace, key, { release: entry.release })
    : valueAt(namespace, key, String(entry.revision)));
  if (!value) throw new Problem({ status: 410, title: 'This version is gone', detail: 'Reload the page.' });
  return { ...entry, text: value.text, base64: value.base64, hidden: undefined };
}

/**
 * Reads keys in batches. An absent key gives null. Without `reveal`, sensitive values stay hidden.
 * @param {string} namespace
 * @param {string[]} keys
 * @returns {Promise<(Entry | null)[]>}
 */
export async function readKeys(namespace, keys, reveal = true) {
  const entries = [];
  for (let batchSize = BATCH_ITEMS; entries.length < keys.length;) {
    /** @type {{namespace: string, key: string}[]} */
    const items = keys.slice(entries.length, entries.length + batchSize).map((key) => ({ namespace, key }));
    try {
      for (const { entry } of (await post('batch', { items }, { reveal })).results) entries.push(entry);
    } catch (error) {
      if (Problem.from(error).status !== 413 || items.length === 1) throw error;
      batchSize = items.length >> 1; // The values don't fit one reply.
    }
  }
  return entries;
}

/**
 * Writes a key if it is still at `revision`, where 0 means absent. The reply has the new revision.
 * @param {string} namespace
 * @param {string} key
 * @param {Value} value
 * @param {number} revision
 * @param {{dryRun?: boolean, message?: string, force?: boolean, signal?: AbortSignal}} [options]
 */
export function writeKey(namespace, key, value, revision, { dryRun, message, force, signal } = {}) {
  const headers = {
    'Content-Type': value.type, ...messageHeader(message), ...forceHeader(force),
    ...(revision ? { 'If-Match': `"${revision}"` } : { 'If-None-Match': '*' })
  };
  const query = dryRun ? { 'dry-run': 1 } : {};
  return request(`kv/${keyPath(namespace, key)}`, { method: 'PUT', headers, query, body: bytesOf(value), signal });
}

/**
 * Returns a key's versions up to a revision, newest first.
 * @param {string} namespace
 * @param {string} key
 * @param {number} limit
 * @param {string | number} [upTo]
 * @returns {Promise<{entries: Version[], next?: string}>}
 */
export async function readHistory(namespace, key, limit, upTo, reveal = false) {
  try {
    return (await request(`history/${keyPath(namespace, key)}`, { query: { limit, cursor: upTo }, reveal })).body;
  } catch (error) {
    if (Problem.from(error).code === 'key_not_found') return { entries: [] };
    throw error;
  }
}

/**
 * Returns the version that a revision wrote and its predecessor, as far as the history has them.
 * @param {string} namespace
 * @param {string} key
 * @param {number} revision
 * @returns {Promise<(Version | undefined)[]>}
 */
export async function readChange(namespace, key, revision) {
  const { entries, next } = await readHistory(namespace, key, 2, revision);
  // Two large values don't fit one page.
  return entries.length < 2 && next ? [...entries, ...(await readHistory(namespace, key, 1, next)).entries] : entries;
}

/** Returns the version if it is a put, and otherwise null. @param {Version | undefined} version */
export const valueOf = (version) => (version?.op === 'put' ? version : null);

/**
 * Lists one page of the keys in several scopes, with their values. A scope is a prefix or a single key. `position` is
 * the previous page's `next`: an index into `scopes`, and the node's cursor within that scope.
 * @param {{namespace: string, scopes: string[], search: string, signal: AbortSignal}} listing
 * @param {{scope: number, cursor?: string}} [position]
 * @returns {Promise<{items: Entry[], next?: object}>}
 */
export async function listKeys({ namespace, scopes, search, signal }, { scope, cursor } = { scope: 0 }) {
  const path = scopes[scope];
  const nextScope = scope + 1 < scopes.length ? { scope: scope + 1 } : undefined;
  if (isPrefix(path)) {
    const page = await get(`keys/${namespace}`, { prefix: path, search, cursor, values: 1, times: 1 }, signal);
    return { items: page.entries, next: page.next ? { scope, cursor: page.next } : nextScope };
  }
  const entry = await peekKey(namespace, path);
  const found = entry && [entry.key, entry.text].some((text) => text?.toLowerCase().includes(search.toLowerCase()));
  return { items: found ? [entry] : [], next: nextScope };
}

/**
 * Returns a key's value at a revision, or now.
 * @param {string} namespace
 * @param {string} key
 * @param {string} revision
 * @returns {Promise<Value | null>}
 */
export async function valueAt(namespace, key, revision, reveal = true) {
  if (revision === '0') return null;
  try {
    return await readKey(namespace, key, { revision }, reveal);
  } catch (error) {
    // The key's history can still have this version after its revision has been pruned.
    if (Problem.from(error).code !== 'pruned') throw error;
    const { entries: [version] } = await readHistory(namespace, key, 1, revision, reveal);
    if (version) return valueOf(version);
    throw error;
  }
}
