// Asks the node which overlays are named for their layer, and which file each overrides. For example,
// prod/application-prod.yaml forms a pair with base/application.yaml. The program's framework merges the two.
import { get } from './http.js';
import { containsPath } from './releases.js';
import { parametersOf } from './render.js';
/** @import {Stack} from './layers.js' */
/** @import {Served} from './served.js' */

/**
 * A file with its paired overlays. A render of `names` under `profile` merges `keys`. The base's name comes first.
 * `keys` has the framework's order: by name, and then by layer.
 * @typedef {{names: string[], keys: string[], profile?: string}} Pair
 */
/** A pair, and the environment that has it. @typedef {Pair & {stack: Stack}} StackPair */

/**
 * The statuses that leave the pairs unknown: the release doesn't hold the layers (400 or 404), the layers have
 * too many keys (413), or the member is busy (429 or 503).
 */
const UNKNOWN_STATUSES = [400, 404, 413, 429, 503];

export const UNKNOWN_PAIRS = 'Files that are named for their layer, such as app-prod.yaml, are not merged into their '
  + 'base here, because the member is busy, or the layers have too many keys.';

/**
 * Returns a warning if a render merges a pair in another order than its framework does, or else ''. A render goes by
 * layer, so it prefers eu/application.yaml to the earlier prod/application-prod.yaml.
 * @param {Pair} pair @param {Stack} layers
 */
export function orderWarning({ keys }, layers) {
  const positions = keys.map((key) => layers.findIndex((layer) => key.startsWith(layer)));
  const at = positions.findIndex((position, i) => position < positions[i - 1]);
  if (at < 0) return '';
  return `This page shows ${keys[at - 1]} over ${keys[at]}, but the program's framework prefers the latter. `
    + 'Move the fields that both set into files of one name.';
}

/**
 * Returns the pairs of an environment, or undefined if they are unknown.
 * @param {string} namespace @param {Stack} layers @param {string} [release]
 * @returns {Promise<Pair[] | undefined>}
 */
export async function readPairs(namespace, layers, release) {
  if (layers.length < 2) return [];
  const query = new URLSearchParams(parametersOf({ namespace, layers, keys: [], release }));
  return get(`pairs/${namespace}?${query}`)
    .then(({ pairs }) => pairs, (error) => (UNKNOWN_STATUSES.includes(error.status) ? undefined : Promise.reject(error)));
}

/**
 * Returns the stored pairs of some environments, followed by the pairs in the served releases, because readers may
 * still use an overlay that was deleted. `areKnown` is false if a stored pair may be missing.
 * @param {string} namespace @param {Stack[]} stacks @param {Served[]} releases
 */
export async function readAllPairs(namespace, stacks, releases) {
  /** @param {Stack} stack @param {string} [release] */
  const read = async (stack, release) =>
    (await readPairs(namespace, stack, release))?.map((pair) => ({ ...pair, stack }));
  const differing = releases.filter(({ entries }) => entries.size > 0);
  const lists = await Promise.all([
    ...stacks.map((stack) => read(stack)),
    ...differing.flatMap(({ channel, release }) => stacks
      .filter((stack) => stack.every((layer) => containsPath(channel.policy, layer)))
      .map((stack) => read(stack, release))),
  ]);
  return { pairs: lists.flatMap((list) => list ?? []), areKnown: lists.slice(0, stacks.length).every(Boolean) };
}
