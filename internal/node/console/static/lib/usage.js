// Determines which keys a channel's readers merge. The channel's prefix isn't enough, because it may hold every
// environment.
import { visibleChannels } from './channels.js';
import { get } from './http.js';
import { ownLayer, rootOf } from './layers.js';
import { readPairs } from './pairs.js';
import { folderOf } from './route.js';
/** @import {Channel} from './channels.js' */
/** @import {ViewScope} from './releases.js' */

// A channel serves a release, an immutable copy of some keys. Each reader merges layers (folders) of that release,
// such as base/ and then prod/.

/**
 * The layers and keys that a group of readers merges. Without `keys`, they read every key of the layers.
 * @typedef {{layers: string[], keys?: string[]}} Usage
 */
/**
 * A channel with the usages of its readers. `usages` is empty if they are unknown.
 * @typedef {Channel & {usages: Usage[]}} UsedChannel
 */

const MAX_READERS = 1000;

/**
 * Lists the visible channels that overlap the view's path, each with its usages.
 * @param {ViewScope} viewScope
 * @returns {Promise<UsedChannel[]>}
 */
export async function usedChannels(viewScope) {
  const channels = await visibleChannels(viewScope);
  return Promise.all(channels.map((channel) => withUsages(viewScope, channel)));
}

/**
 * Takes a channel's usages from its layers, or else from its readers' reports.
 * @param {ViewScope} viewScope
 * @param {Channel} channel
 * @returns {Promise<UsedChannel>}
 */
export async function withUsages(viewScope, channel) {
  const { layers, prefix } = channel.policy;
  if (layers) return { ...channel, usages: [{ layers }] };
  const usages = await reportedUsages(viewScope, channel);
  // rootOf cuts a path before its environment: app/prod/ gives app/. If the prefix is within one environment and no
  // reader has reported, assume that readers use the prefix as their only layer.
  const isWithinOneEnvironment = rootOf(prefix) !== folderOf(prefix);
  if (usages.length === 0 && isWithinOneEnvironment) usages.push({ layers: [prefix] });
  return { ...channel, usages };
}

/**
 * Returns the distinct usages that readers have reported, or an empty list if the request fails.
 * @param {ViewScope} viewScope
 * @param {Channel} channel
 * @returns {Promise<Usage[]>}
 */
async function reportedUsages({ namespace, signal }, { name, policy }) {
  const query = { prefix: policy.prefix, channel: name, limit: MAX_READERS };
  /** @type {(Partial<Usage> & {state: string})[]} */
  const readers = await get(`readers/${namespace}`, query, signal).then((page) => page.readers, () => []);
  const distinct = new Map();
  for (const { layers, keys, state } of readers) {
    if (!layers || state === 'leaving') continue;
    // A render reads "prod" and "prod/" alike.
    const usage = { layers: layers.map((layer) => layer.replace(/[^/]$/, '$&/')), keys };
    distinct.set(JSON.stringify(usage), usage);
  }
  return [...distinct.values()];
}

/**
 * Returns the keys that a usage merges with a key, in order, or none if it doesn't read the key. Example: with the
 * layers base/ and prod/, the sources of prod/db are base/db and prod/db.
 * @param {Usage} usage
 * @param {string} key
 */
function sourcesOf({ layers, keys }, key) {
  const layer = layers.findLast((prefix) => key.startsWith(prefix));
  if (layer === undefined) return [];
  const name = key.slice(layer.length);
  return !keys || keys.includes(name) ? layers.map((prefix) => prefix + name) : [];
}

/**
 * Returns the layers of the environment `stack` from which a channel's readers merge the key `name`. For the stack
 * [base/, prod/], readers of both layers give both, and readers of only prod/ give [prod/]. The longest match wins.
 * Readers of [base/, dev/] or [other/, prod/] don't match, and give an empty list.
 * @param {Usage[]} usages
 * @param {string[]} stack
 * @param {string} name empty for all keys
 */
export function layersInUse(usages, stack, name) {
  // The key in the stack's last layer. Only readers that merge this key belong to the environment.
  const environmentKey = ownLayer(stack) + name;
  /** @type {string[]} */
  let longest = [];
  for (const usage of usages) {
    const sources = sourcesOf(usage, environmentKey);
    const layers = stack.filter((layer) => sources.includes(layer + name));
    const isSameMerge = layers.length === sources.length && layers.every((layer, i) => layer + name === sources[i]);
    if (isSameMerge && layers.length > longest.length) longest = layers;
  }
  return longest;
}

/**
 * Reports whether a channel's readers use a key, or may do so because their usages are unknown.
 * @param {UsedChannel} channel
 * @param {string} key
 */
export const mayUse = ({ usages }, key) =>
  usages.length === 0 || usages.some((usage) => sourcesOf(usage, key).length > 0);

/**
 * Reports whether readers are known to get the release's value of a key, because no other layer replaces it.
 * @param {ViewScope} viewScope
 * @param {UsedChannel} channel
 * @param {string} release
 * @param {{key: string, before?: unknown}} change `before` is absent if the release lacks the key
 */
export async function readersGetReleasedValue({ namespace, signal }, { usages, held }, release,
  { key, before: releasedEntry }) {
  const merges = usages.map((usage) => sourcesOf(usage, key)).filter((sources) => sources.length > 0);
  // `held` is set while the channel serves no release at all.
  if (held || merges.length === 0) return false;
  // Later layers override a key. If the release lacks the key, an earlier layer can also supply it.
  const otherSources = new Set(merges.flatMap((sources) =>
    (releasedEntry ? sources.slice(sources.indexOf(key)) : sources)));
  otherSources.delete(key);
  for (const otherSource of otherSources) {
    // A key sorts before all others that start with it, so one entry shows whether the release has the key.
    const { entries } = await get(`keys/${namespace}`, { prefix: otherSource, release, limit: 1 }, signal);
    if (entries[0]?.key === otherSource) return false;
  }
  // An overlay that is named for its layer overrides the key too.
  for (const { layers } of usages.filter((usage) => sourcesOf(usage, key).length > 0)) {
    const pairs = await readPairs(namespace, layers, release);
    if (!pairs || pairs.some(({ keys }) => keys.slice(0, -1).includes(key))) return false;
  }
  return true;
}
