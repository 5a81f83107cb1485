// Summarizes a channel in one row.
import { diffFromRelease, listChannels, runningRollout } from '../lib/channels.js';
import { h } from '../lib/dom.js';
import { count, formatInline } from '../lib/format.js';
import { prefixesOf } from '../lib/releases.js';
import { folderOf, link } from '../lib/route.js';
import { readFailures } from '../lib/failures.js';
import { mayUse, readersGetReleasedValue, withUsages } from '../lib/usage.js';
import { isText } from '../lib/value.js';
import { icon } from '../ui/icons.js';
import { badge, bidiText, byline, relativeTime } from '../ui/parts.js';
/** @import {Channel, Rollout} from '../lib/channels.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {ViewScope} from '../lib/releases.js' */
/** @import {Value} from '../lib/value.js' */

/**
 * `drift` has the first keys whose stored values differ from the stable release. `failures` describes the failing
 * readers: it is empty if no reader fails, and undefined if unknown.
 * @typedef {Channel & {drift?: Drift[], moreDrift?: string, failures?: string}} Summary
 * @typedef {{key: string, running?: string, stored?: string}} Drift
 */

// A channel serves its readers a stable release, an immutable copy of some keys. A rollout gives them a new release
// in steps. Readers return to the old release if the rollout is withdrawn while it runs, or undone after it has
// completed.

const KEYS_SHOWN = 3;
const MAX_VALUE_LENGTH = 40;
/** The label and colour of each state in which a rollout ends. @type {Record<string, [string, string]>} */
const END_BADGES = { completed: ['Completed', 'ok'], withdrawn: ['Withdrawn', 'danger'], undone: ['Undone', 'warn'] };

/** @param {string} namespace @param {{name: string, policy: {prefix: string}}} channel */
export const channelLink = (namespace, { name, policy }) =>
  link('rollouts', namespace, folderOf(policy.prefix), { channel: name });

/** Returns a badge with the state of a channel's running or last rollout. @param {Channel} channel */
export function stateBadge({ rollout, policy, held }) {
  if (held && rollout?.state !== 'running') return badge('Held', 'danger');
  if (!rollout) return badge('No release yet');
  if (rollout.awaitsApproval) return badge('Needs approval', 'warn dot');
  if (rollout.halted) return badge('Halted', 'danger');
  if (rollout.state === 'running') {
    if (!rollout.step) return badge('Starting', 'accent dot');
    const steps = rollout.steps ?? policy.steps;
    return badge(`Step ${rollout.step} of ${Math.max(rollout.step, steps.length)}`, 'accent dot');
  }
  const [label, tone] = END_BADGES[rollout.state] ?? [rollout.state, ''];
  return badge(label, `${tone} dot`);
}

/**
 * Returns a badge for failing readers. stateBadge stays green after a completed rollout even if readers fail.
 * @param {string | undefined} failures
 */
export function failureBadge(failures) {
  if (failures === undefined) return badge('Readers unknown', 'warn');
  return failures !== '' && badge('Readers fail', 'danger');
}

/**
 * Lists the channels that overlap the view's path, each with a description of its failing readers.
 * @param {ViewScope} viewScope
 * @returns {Promise<Summary[]>}
 */
export async function listWithFailures(viewScope) {
  const channels = await listChannels(viewScope);
  return Promise.all(channels.map(async (channel) => {
    const failures = await readFailures(viewScope, channel);
    return { ...channel, failures };
  }));
}

/**
 * Formats a value for a row: a short line of text inline, and a missing value as 'absent'. Returns undefined for
 * any other value.
 * @param {Value} [value]
 */
function shortValue(value) {
  if (!value) return 'absent';
  if (!isText(value)) return undefined;
  const text = value.text ?? '';
  const isShortLine = /^.+$/.test(text) && text.length <= MAX_VALUE_LENGTH;
  return isShortLine ? formatInline(text) : undefined;
}

/**
 * Adds the keys whose stored values differ from the channel's stable release.
 * @param {ViewScope} viewScope
 * @param {Summary} channel
 * @returns {Promise<Summary>}
 */
export async function withDrift(viewScope, channel) {
  const { stable } = channel;
  if (!stable) return channel;
  const { items: differing, more } = await diffFromRelease(viewScope, channel, stable);
  if (differing.length === 0 && !more) return channel;
  // The channel's prefix may hold several environments, so keep only the keys that its readers may merge.
  const withReaders = await withUsages(viewScope, channel);
  const items = differing.filter(({ key }) => mayUse(withReaders, key));
  const drift = await Promise.all(items.slice(0, KEYS_SHOWN).map(async (change) => {
    // `before` is the release's value. Another layer may override it, so show it as running only if readers are known
    // to get it.
    const isServed = await readersGetReleasedValue(viewScope, withReaders, stable, change);
    const running = isServed ? shortValue(change.before) : undefined;
    return { key: change.key, running, stored: shortValue(change.after) };
  }));
  let moreDrift = '';
  if (more) moreDrift = 'More keys may differ.';
  else if (items.length > KEYS_SHOWN) moreDrift = `And ${count(items.length - KEYS_SHOWN, 'more key')}.`;
  return { ...channel, drift, moreDrift };
}

/**
 * Draws a channel's row: its rollout, its failing readers, and the stored keys that it doesn't serve yet.
 * @param {string} namespace
 * @param {Summary} channel
 * @param {Child} [title] replaces the channel's name and badges
 */
export function channelRow(namespace, channel, title) {
  const { policy, stable, rollout, drift = [], moreDrift, failures } = channel;
  const folders = prefixesOf(policy).join(' + ');
  const comment = rollout && rolloutComment(rollout);
  const showDrift = !runningRollout(channel);
  return h('li', {}, h('a', { class: 'release-row', href: channelLink(namespace, channel) },
    h('span', { class: 'row' },
      title ?? [icon('rocket'), h('strong', {}, channel.name), stateBadge(channel), failureBadge(failures)]),
    h('span', { class: 'muted small' },
      folders && [h('code', {}, bidiText(folders)), ' · '],
      servedText(channel),
      comment && [' · ', bidiText(comment)]),
    h('span', { class: 'muted small' }, rollout && rolloutByline(rollout)),
    failures && h('span', { class: 'drift small' }, 'Readers: ', bidiText(failures)),
    showDrift && drift.map((keyDrift) => driftLine(keyDrift, stable)),
    showDrift && moreDrift && h('span', { class: 'drift small' }, moreDrift)));
}

/** @param {Rollout} rollout */
const isRolledBack = ({ state }) => state === 'withdrawn' || state === 'undone';

/** Names a channel's releases: "v1", "v1 → v2", or "v2 withdrawn, serves v1". @param {Channel} channel */
function servedText(channel) {
  const { stable, rollout } = channel;
  if (rollout && isRolledBack(rollout)) return `${rollout.release} ${rollout.state}, serves ${stable ?? 'no release'}`;
  const releases = [stable, runningRollout(channel)?.release].filter(Boolean);
  return releases.join(' → ') || 'no release';
}

/** Returns why a rollout was withdrawn, or else why it was started, unless it was undone. @param {Rollout} rollout */
function rolloutComment({ state, reason, message }) {
  if (state === 'undone') return undefined;
  return state === 'withdrawn' ? reason : message;
}

/** Shows who started a rollout or rolled it back, with its start or end time. @param {Rollout} rollout */
function rolloutByline(rollout) {
  const time = rollout.ended ?? rollout.started;
  if (!time) return undefined;
  if (!isRolledBack(rollout)) return byline(rollout.by, time);
  // The leader withdraws a failed rollout without an author. Show only the time then, instead of "anonymous".
  return rollout.endedBy ? byline(rollout.endedBy, time) : relativeTime(time);
}

/** Shows "db/pool runs as 10, but is stored as 20". @param {Drift} drift @param {string} [stable] */
function driftLine({ key, running, stored }, stable) {
  const canShowValues = running && stored && running !== stored;
  const difference = canShowValues
    ? [' runs as ', h('code', {}, bidiText(running)), ', but is stored as ', h('code', {}, bidiText(stored))]
    : ` is stored with another value than in ${stable}`;
  return h('span', { class: 'drift small' }, h('code', {}, bidiText(key)), difference);
}
