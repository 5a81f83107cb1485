// Lists namespaces, and suggests a correction for a mistyped name.
import { align } from './diff.js';
import { get } from './http.js';

/**
 * A namespace and its usage. The numbers are present only with the read permission on all its keys.
 * @typedef {{namespace: string, keys?: number, bytes?: number, quotaBytes?: number, schemas?: number}} Usage
 */

/** The switcher, the filters and the search cover at most this many namespaces. */
export const MAX_NAMESPACES = 1000;
const MAX_TYPOS = 2;

/** @param {AbortSignal} [signal] @returns {Promise<Usage[]>} */
export const listNamespaces = async (signal) => (await get('namespaces', { limit: MAX_NAMESPACES }, signal)).namespaces;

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
