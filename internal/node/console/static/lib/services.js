// Reads the channels of all namespaces, and groups them into services for the home page.
import { describeFailures } from './failures.js';
import { get } from './http.js';
/** @import {Channel} from './channels.js' */
/** @import {ReaderCounts} from './failures.js' */

/**
 * An environment is a channel. `pendingKeys` counts the stored keys that aren't rolled out. `failures` describes
 * the failing readers: it is empty if no reader fails, and undefined if unknown. `pendingLayers` says that the
 * list of layers isn't rolled out.
 * @typedef {Channel & {namespace: string, pendingKeys: number, pendingLayers?: boolean,
 *   failures?: string}} Environment
 */
/**
 * A service is a namespace. If its channels have layers, each of their common folders is a service of its own.
 * `urgency` is the urgency of its most urgent environment.
 * @typedef {{namespace: string, folder: string, environments: Environment[], urgency: number}} Service
 */

const PAGE_SIZE = 1000;
/** The home page keeps at most this many channels. */
export const MAX_CHANNELS = 5000;
/** It chooses them from this many pages. */
const MAX_PAGES = 50;
/** The node stops counting pending keys here. */
export const MAX_PENDING_KEYS = 100;
/** How long the end of a rollout counts as recent. */
const RECENT_MS = 3_600_000;

/** How urgently an environment needs a person. */
export const URGENCY = { failing: 6, rolledBack: 5, approval: 4, running: 3, justCompleted: 2, pending: 1, none: 0 };

/** @param {Environment} environment */
export function urgencyOf({ rollout, previous, held, failures, pendingKeys, pendingLayers }) {
  if (failures || held) return URGENCY.failing;
  if (rollout?.state === 'running') {
    if (rollout.halted) return URGENCY.failing;
    return rollout.awaitsApproval ? URGENCY.approval : URGENCY.running;
  }
  const isRecent = Date.now() - Date.parse(rollout?.ended ?? '') < RECENT_MS;
  const isRolledBack = rollout?.state === 'withdrawn' || rollout?.state === 'undone';
  const hasPending = pendingKeys > 0 || pendingLayers;
  // While keys or layers are pending, they may still hold the bad change.
  if (isRolledBack && (isRecent || hasPending)) return URGENCY.rolledBack;
  // A channel's first rollout, which has no previous release, needs no attention.
  if (isRecent && previous) return URGENCY.justCompleted;
  return hasPending ? URGENCY.pending : URGENCY.none;
}

/**
 * Groups environments into services, the most urgent first. Equally urgent services are sorted by name.
 * @param {Environment[]} environments sorted by namespace and name
 */
export function groupIntoServices(environments) {
  /** @type {Map<string, Service>} */
  const services = new Map();
  for (const environment of environments) {
    const { namespace, policy } = environment;
    const folder = policy.layers ? policy.prefix : '';
    const id = `${namespace} ${folder}`;
    const service = services.get(id) ?? { namespace, folder, environments: [], urgency: URGENCY.none };
    service.environments.push(environment);
    service.urgency = Math.max(service.urgency, urgencyOf(environment));
    services.set(id, service);
  }
  return [...services.keys()].sort()
    .map((id) => /** @type {Service} */ (services.get(id)))
    .sort((a, b) => b.urgency - a.urgency);
}

/**
 * Reads the channels that the caller may see. `pages` counts the requests, and `more` says that the list lacks some
 * channels.
 * @param {AbortSignal} signal
 */
export async function readEnvironments(signal) {
  /** @type {Environment[]} */
  const environments = [];
  let pages = 0;
  /** @type {{revision: number, channels: (Environment & {readers?: ReaderCounts})[], next?: string} | undefined} */
  let page;
  do {
    page = await get('channels', { limit: PAGE_SIZE, cursor: page?.next }, signal);
    pages++;
    for (const { readers, ...channel } of page?.channels ?? []) {
      environments.push({ ...channel, failures: readers && describeFailures(readers) });
    }
  } while (page?.next && pages < MAX_PAGES);
  const more = Boolean(page?.next) || environments.length > MAX_CHANNELS;
  return { environments: mostUrgent(environments, MAX_CHANNELS), pages, revision: page?.revision, more };
}

/**
 * Returns up to `limit` of the environments, in their order. It drops the least urgent ones.
 * @param {Environment[]} environments
 * @param {number} limit
 */
export function mostUrgent(environments, limit) {
  if (environments.length <= limit) return environments;
  const ranked = environments.map((environment) => ({ environment, urgency: urgencyOf(environment) }))
    .sort((a, b) => b.urgency - a.urgency);
  const kept = new Set(ranked.slice(0, limit).map(({ environment }) => environment));
  return environments.filter((environment) => kept.has(environment));
}
