// Lists namespaces, and finds what a mistyped name may have meant.
import { align } from './diff.js';
import { get } from './http.js';

/** The figures need the read right on all keys. @typedef {{namespace: string, keys?: number, bytes?: number, quotaBytes?: number, schemas?: number}} Usage */

/** The switcher, the filters and the search know this many namespaces. */
export const MAX_NAMESPACES = 1000;
const MAX_TYPOS = 2;

/** @param {AbortSignal} [signal] @returns {Promise<Usage[]>} */
export const listNamespaces = async (signal) => (await get('namespaces', { limit: MAX_NAMESPACES }, signal)).namespaces;

/** @param {string} name @param {AbortSignal} signal */
export const namespaceExists = async (name, signal) => (await get('namespaces', { cursor: name, limit: 1 }, signal)).namespaces[0]?.namespace === name;

/** @param {string} name @param {string[]} names */
export function closestName(name, names) {
  const typos = names.map((other) => align([...name], [...other]).filter(({ same }) => !same).length);
  const least = Math.min(...typos);
  return least <= MAX_TYPOS ? names[typos.indexOf(least)] : undefined;
}
