// Reads and changes channels and their rollouts.
import { sleep } from './events.js';
import { get, post } from './http.js';
import { listOverlapping, readChanges } from './releases.js';
import { may } from './rights.js';
/** @import {Caller} from './rights.js' */
/** @import {ViewScope} from './releases.js' */

// A channel serves its readers a stable release, an immutable copy of some keys. A rollout gives them a candidate
// release in steps. It ends by making that release stable, or by withdrawing it.

/**
 * A Policy says which keys a channel serves and how it rolls them out. In a Channel, `stable` and `previous` name
 * releases, and `held`, if set, is the reason why it serves nothing. In a Rollout, `release` is the candidate,
 * `first` is the reader of step "1", and `now` means that it skips the steps.
 * @typedef {{prefix: string, layers?: string[], steps: string[], bakeMillis: number, checks: string[],
 *   approvers: string[]}} Policy
 * @typedef {{waiting: string, accepted: number, pending: number, failed: number, bakeLeftMillis: number,
 *   notes?: string[]}} Progress
 * @typedef {{id: number, state: string, release: string, started: string, ended?: string, by?: string, step: number,
 *   first?: string, endedBy?: string,
 *   reason?: string, message?: string, now?: boolean, awaitsApproval?: boolean, cannotApprove?: string,
 *   approvedBy?: string, changesLayers?: boolean,
 *   approved?: string, steps?: string[], halted?: string, cause?: string, scheduledRetries?: number,
 *   progress?: Progress}} Rollout
 * @typedef {{name: string, revision: number, policy: Policy, stable?: string, previous?: string,
 *   stableSince?: number, held?: string, layerWarnings?: string[], rollout?: Rollout}} Channel
 */

/** @param {ViewScope} viewScope @returns {Promise<Channel[]>} */
export const listChannels = (viewScope) => listOverlapping('channels', viewScope);

/** Like listChannels, but returns an empty list if the caller lacks permission. @param {ViewScope} viewScope */
export const visibleChannels = (viewScope) =>
  listChannels(viewScope).catch((error) => (error.isDenial ? [] : Promise.reject(error)));

/** Returns the running rollout, if there is one. @param {Channel} channel */
export const runningRollout = ({ rollout }) => (rollout?.state === 'running' ? rollout : undefined);

/**
 * Returns the releases that a channel's readers get: the stable release, and a running rollout's candidate unless it
 * still awaits approval. A channel with `held` set serves none.
 * @param {Channel} channel
 */
export function servedReleases(channel) {
  if (channel.held) return [];
  const rollout = runningRollout(channel);
  return [channel.stable, rollout?.awaitsApproval ? undefined : rollout?.release].flatMap((name) => name ?? []);
}

/**
 * Returns the label of a served release: Stable or Candidate during a rollout, and otherwise Running.
 * @param {Channel} channel
 * @param {string} release
 */
export function roleOf(channel, release) {
  if (release !== channel.stable) return 'Candidate';
  return servedReleases(channel).length > 1 ? 'Stable' : 'Running';
}

/**
 * A release whose rollout ended in the `state` withdrawn or undone.
 * @typedef {{release: string, state: string}} Reversal
 */

/** Returns a channel's last rollout if it was withdrawn or undone. @param {Channel} channel */
export const lastReversal = ({ rollout }) =>
  (rollout?.state === 'withdrawn' || rollout?.state === 'undone' ? rollout : undefined);

/**
 * Lists the keys that still have a change of a channel's withdrawn or undone rollouts. It returns undefined if the
 * request fails. Without a release or a revision, it checks the stored keys.
 * @param {{namespace: string, signal: AbortSignal}} viewScope
 * @param {Channel} channel
 * @param {{release?: string, revision?: number, prefix?: string}} source
 * @returns {Promise<{changes: (Reversal & {key: string})[], more?: boolean} | undefined>}
 */
export function readWithdrawn({ namespace, signal }, { name, policy }, { release, revision, prefix = policy.prefix }) {
  return get(`channels/${namespace}/${name}`, { prefix, release, revision, withdrawn: 1 }, signal)
    .then(({ withdrawn }) => withdrawn, () => undefined);
}

/** The store keeps this many generated releases of a channel. */
const MAX_WITHDRAWALS = 5;

/**
 * Lists a channel's newest withdrawals since its stable release, or none if the request fails.
 * @param {{namespace: string, signal: AbortSignal}} viewScope
 * @param {Channel} channel
 * @returns {Promise<Reversal[]>}
 */
export async function recentWithdrawals({ namespace, signal }, { name, stableSince }) {
  /** @type {{event: {channel: string, release: string}}[]} */
  const revisions = await get('activity', { namespace, kind: 'withdrawn', after: stableSince }, signal)
    .then((page) => page.revisions, () => []);
  return revisions.filter(({ event }) => event.channel === name).slice(0, MAX_WITHDRAWALS)
    .map(({ event }) => ({ release: event.release, state: 'withdrawn' }));
}

/** Returns the diff parameters that select a channel's keys. @param {Policy} policy */
export const keysOf = ({ prefix, layers }) => ({ prefix, layers });

/**
 * Reports whether the caller may start and end a channel's rollouts. With layers, a rollout needs the write
 * permission on the last layer. Otherwise it needs it on the prefix.
 * @param {Caller} caller
 * @param {Policy} policy
 */
export const mayRollOut = (caller, { prefix, layers }) => may(caller, 'write', layers?.at(-1) ?? prefix);

/**
 * Returns the first keys whose stored values differ from a release of a channel. `more` says that there may be others.
 * @param {{namespace: string, signal: AbortSignal}} viewScope
 * @param {Channel} channel
 * @param {string} release
 * @param {string} [key] the only key to compare
 */
export async function diffFromRelease({ namespace, signal }, { policy }, release, key) {
  const { items, next } = await readChanges(namespace, { ...keysOf(policy), key, from: release }, undefined, signal);
  return { items, more: Boolean(next) };
}

/**
 * Returns the header that makes a request fail if the channel has changed since it was read.
 * @param {Channel} channel
 */
export const ifUnchanged = ({ revision }) => ({ 'If-Match': `"${revision}"` });

/**
 * Sends a rollout action, such as {action: 'approve'}. `extraHeaders` may hold a condition from ifUnchanged, or a
 * message. `prefix` must cover the channel's keys, and the keys of any release that the action names.
 * @param {string} namespace
 * @param {Channel} channel
 * @param {object} action
 * @param {Record<string, string>} [extraHeaders]
 */
export function sendRolloutAction(namespace, channel, action, extraHeaders, prefix = channel.policy.prefix) {
  return post(`rollouts/${namespace}/${channel.name}`, action, { query: { prefix }, headers: extraHeaders });
}

/**
 * Reads a channel again, with its progress.
 * @param {{namespace: string, signal?: AbortSignal}} viewScope @param {Channel} channel
 * @returns {Promise<Channel>}
 */
export const rereadChannel = ({ namespace, signal }, { name, policy }) =>
  get(`channels/${namespace}/${name}`, { prefix: policy.prefix }, signal);

/**
 * Repeats a task while the tab is visible. Reader reports and rollout progress create no revision, so they can't be
 * watched.
 * @param {AbortSignal} signal
 * @param {number} interval in milliseconds
 * @param {() => Promise<unknown>} task
 */
export async function poll(signal, interval, task) {
  for (let first = true; !signal.aborted; first = false) {
    if (first || !document.hidden) await task();
    await sleep(interval);
  }
}

/** @type {[string, number][]} */
const UNITS = [['h', 3_600_000], ['m', 60_000], ['s', 1000]];

/** Matches a duration such as 30s or 1h30m. */
export const DURATION_PATTERN = '([0-9]+(\\.[0-9]+)?[hms])+';

/** Returns "1m30s". @param {number} ms */
export function formatDuration(ms) {
  const amounts = [Math.floor(ms / 3_600_000), Math.floor(ms / 60_000) % 60, (ms % 60_000) / 1000];
  return amounts.map((amount, i) => (amount ? `${amount}${UNITS[i][0]}` : '')).join('') || '0s';
}

/** Reads a text that matches DURATION_PATTERN. @param {string} text */
export function parseDuration(text) {
  const unitMillis = Object.fromEntries(UNITS);
  let ms = 0;
  for (const [, amount, unit] of text.matchAll(/([\d.]+)([hms])/g)) ms += Number(amount) * unitMillis[unit];
  return Math.round(ms);
}
