// Finds the keys and fields for which a channel serves a value that differs from the stored value.
import { roleOf, servedReleases } from './channels.js';
import { fieldsOf, renderErrorMessage } from './fields.js';
import { intersect, prefixesOf, readChanges } from './releases.js';
import { commonFolder, folderOf } from './route.js';
import { revealEntry } from './store.js';
import { layersInUse, usedChannels } from './usage.js';
/** @import {Row, Stack} from './layers.js' */
/** @import {ViewScope} from './releases.js' */
/** @import {Entry} from './store.js' */
/** @import {UsedChannel} from './usage.js' */

// A channel serves its readers a release, an immutable copy of some keys, so later writes don't reach them. For
// example, after prod/pool is changed from 10 to 20, the stored value is 20, but the served value is still 10.

/**
 * How one served release differs from the store. `entries` has the release's entry for each differing key, or
 * undefined if the release lacks the key. `more` says that further keys differ. `role` is a label such as Stable or
 * Candidate. The channel's `usages` list the layers (folders) that its readers merge.
 * @typedef {{channel: Pick<UsedChannel, 'name' | 'policy' | 'usages'>, release: string, role: string,
 *   entries: Map<string, Entry | undefined>, more: boolean}} Served
 */
/**
 * The served value of one key in one environment. `entry` is absent if the release lacks the key. `fields` has the
 * JSON of each differing field, or null if the release lacks the field.
 * @typedef {{channel: Served['channel'], release: string, role: string, entry?: Entry, fields?: Record<string, string
 *   | null>}} Running
 */

/** The maximum number of diff pages to read for one layer. */
const MAX_PAGES = 10;

/**
 * Compares each served release with the stored keys.
 * @param {ViewScope} viewScope
 * @param {string[]} prefixes of the shown keys
 * @returns {Promise<Served[]>}
 */
export async function readServed(viewScope, prefixes) {
  const channels = await usedChannels({ ...viewScope, path: commonFolder(prefixes) });
  return Promise.all(channels.flatMap((channel) =>
    servedReleases(channel).map((release) => readRelease(viewScope, channel, release, prefixes))));
}

/**
 * Diffs one release against the stored keys, within the prefixes that the channel's readers use.
 * @param {ViewScope} viewScope
 * @param {UsedChannel} channel
 * @param {string} release
 * @param {string[]} prefixes
 */
async function readRelease({ namespace, signal }, channel, release, prefixes) {
  const { name, policy, usages } = channel;
  /** @type {Served} */
  const found = {
    channel: { name, policy, usages }, release, role: roleOf(channel, release), entries: new Map(), more: false
  };
  // Narrow the shown prefixes to the channel's keys, and then to the layers that its readers merge.
  const covered = intersect(prefixes, prefixesOf(policy));
  for (const prefix of new Set(intersect(covered, usages.flatMap(({ layers }) => layers)))) {
    let cursor;
    for (let pages = 0; pages < MAX_PAGES && (cursor || pages === 0); pages++) {
      const page = await readChanges(namespace, { prefix, from: release }, cursor, signal);
      // The diff goes from the release to the store, so `before` is the release's entry.
      for (const { key, before } of page.items) found.entries.set(key, before && { ...before, key });
      cursor = page.next;
    }
    found.more ||= Boolean(cursor);
  }
  return found;
}

/**
 * Returns the differing keys without their layers: prod/db.yaml gives db.yaml.
 * @param {Served[]} releases
 * @param {string[]} layers
 */
export function servedNames(releases, layers) {
  const keys = releases.flatMap(({ entries }) => [...entries.keys()]);
  return layers.flatMap((layer) => keys.filter((key) => key.startsWith(layer)).map((key) => key.slice(layer.length)));
}

/**
 * Returns the served values of one key name, such as db.yaml, in the environment `stack`, such as ['base/', 'prod/'].
 * There is one for each release that differs from the store. `reveal` also fetches sensitive values.
 * @param {string} namespace
 * @param {Served[]} releases
 * @param {Stack} stack
 * @param {Row} row
 * @param {{merges: boolean, open: boolean, reveal: boolean}} options `merges` marks a file with fields
 * @returns {Promise<Running[]>}
 */
export async function runningIn(namespace, releases, stack, { name, entries: stored }, { merges, open, reveal }) {
  const found = [];
  for (const { channel, release, role, entries: differing } of releases) {
    // Without layers in use, this channel's readers don't read the key in this environment.
    const layers = layersInUse(channel.usages, stack, name);
    if (layers.length === 0) continue;
    const storedEntries = layers.flatMap((layer) => stored[layer] ?? []);
    // For a key that does not differ, the stored entry stands for the release's entry.
    const releasedEntries = layers.flatMap((layer) =>
      (differing.has(layer + name) ? differing.get(layer + name) : stored[layer]) ?? []);
    const lastReleased = releasedEntries.at(-1);
    // Every layer contributes to a file with fields. For any other key, only the last layer that has it counts.
    const differs = merges
      ? layers.some((layer) => differing.has(layer + name))
      : lastReleased !== storedEntries.at(-1);
    if (!differs) continue;
    const entry = lastReleased && reveal ? await revealEntry(namespace, lastReleased.key, lastReleased) : lastReleased;
    // Compare fields only if the user has expanded the file (`open`), and both sides have it.
    const comparable = open && releasedEntries.length > 0 && storedEntries.length > 0;
    // If the file can't be rendered, `fields` stays undefined. renderErrorMessage rethrows all other errors.
    const fields = comparable
      ? await differingFields(namespace, layers, name, release).catch((error) => void renderErrorMessage(error))
      : undefined;
    // Two versions can differ in text and still merge to the same fields. Leave such a release out.
    if (!fields || Object.keys(fields).length > 0) found.push({ channel, release, role, entry, fields });
  }
  return found;
}

/**
 * Returns a release's JSON for each field that differs from the stored file, or null for a field that the release
 * lacks.
 * @param {string} namespace
 * @param {Stack} layers
 * @param {string} name
 * @param {string} release
 */
async function differingFields(namespace, layers, name, release) {
  // Render prod/db/app.yaml as the file app.yaml of prod/db/, because the release may hold only that folder of prod/.
  const folders = layers.map((layer) => layer + folderOf(name));
  const file = name.slice(folderOf(name).length);
  const [released, current] = await Promise.all([
    fieldsOf(namespace, folders, file, release), fieldsOf(namespace, folders, file)
  ]);
  const pointers = [...released.keys(), ...current.keys()]
    .filter((pointer) => released.get(pointer)?.json !== current.get(pointer)?.json);
  return Object.fromEntries(pointers.map((pointer) => [pointer, released.get(pointer)?.json ?? null]));
}
