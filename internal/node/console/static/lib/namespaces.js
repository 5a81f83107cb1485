// Lists namespaces, and suggests a correction for a mistyped name.
import { align } from './diff.js';
import { get } from './http.js';

/**
 * A namespace and its usage. The numbers are present only with the read permission on all its keys.
 * @typedef {{namespace: string, keys?: number, bytes?: number, quotaBytes?: number, schemas?: number}} Usage
 */

/** The filters and the search cover at most this many namespaces. */
export const MAX_NAMESPACES = 10_000;
const PAGE_SIZE = 1000;
const MAX_TYPOS = 2;

/** @param {AbortSignal} [signal] @returns {Promise<Usage[]>} */
export async function listNamespaces(signal) {
  const all = [];
  let cursor;
  do {
    const page = await get('namespaces', { limit: PAGE_SIZE, cursor }, signal);
    all.push(...page.namespaces);
    cursor = page.next;
  } while (cursor && all.length < MAX_NAMESPACES);
  return all;
}

/**
 * Returns the names that contain a text. Those that start with it come first, so that many longer names can't hide
 * an exact match. If `listed` was cut, the node is asked for the names that start with the text.
 * @param {string} text
 * @param {Usage[]} listed the result of listNamespaces
 * @returns {Promise<string[]>}
 */
export async function findNamespaces(text, listed) {
  let all = listed;
  if (listed.length >= MAX_NAMESPACES && text) {
    // A cursor must be a valid name, which doesn't end in a separator. The node refuses any other text.
    const cursor = text.replace(/[^a-z0-9]+$/, '');
    const page = await get('namespaces', { limit: PAGE_SIZE, cursor }).catch(() => ({ namespaces: [] }));
    all = listed.concat(page.namespaces);
  }
  const names = [...new Set(all.map(({ namespace }) => namespace))].filter((name) => name.includes(text));
  return [...names.filter((name) => name.startsWith(text)), ...names.filter((name) => !name.startsWith(text))];
}

/**
 * Reports whether a namespace exists. A listing starts at its cursor, so it would be the first result.
 * @param {string} name
 * @param {AbortSignal} signal
 */
export const namespaceExists = async (name, signal) =>
  (await get('namespaces', { cursor: name, limit: 1 }, signal)).namespaces[0]?.namespace === name;

/**
 * Returns the most similar of `names`, or undefined if all differ by more than MAX_TYPOS.
 * @param {string} name
 * @param {string[]} names
 */
export function closestName(name, names) {
  const typos = names.map((other) => align([...name], [...other]).filter(({ same }) => !same).length);
  const least = Math.min(...typos);
  return least <= MAX_TYPOS ? names[typos.indexOf(least)] : undefined;
}
