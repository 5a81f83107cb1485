// Evaluates the caller's permissions, to decide which controls to show. Only the node enforces permissions.
import { isPrefix } from './route.js';

/**
 * The signed-in identity and its grants. Unless `mode` is "enforced", the console assumes every permission.
 * @typedef {{who: string, groups?: string[], expires?: string, warning?: string, mode: string,
 *   grants: {may: string[], keys: string[]}[]}} Caller
 */

/** Reports whether a scope includes a path. @param {string} scope a rule's key or prefix @param {string} path */
export const covers = (scope, path) => (isPrefix(scope) ? path.startsWith(scope) : path === scope);

/**
 * Returns the disjoint keys and prefixes under prefix on which the caller has a permission.
 * @param {Caller} caller
 * @param {string} right
 * @param {string} [prefix]
 */
export function scopes(caller, right, prefix = '') {
  if (may(caller, right, prefix)) return [prefix];
  const all = [...new Set(granted(caller, right))].filter((scope) => scope.startsWith(prefix));
  return all.filter((scope) => !all.some((other) => other !== scope && covers(other, scope))).sort();
}

/**
 * Reports whether the caller has a permission on a key or prefix.
 * @param {Caller} caller
 * @param {string} right
 * @param {string} path
 */
export function may(caller, right, path) {
  return caller.mode !== 'enforced' || granted(caller, right).some((scope) => covers(scope, path));
}

/**
 * Returns the keys and prefixes of all grants that include a permission.
 * @param {Caller} caller
 * @param {string} right
 */
function granted(caller, right) {
  return caller.grants.filter((grant) => grant.may.includes(right)).flatMap((grant) => grant.keys);
}
