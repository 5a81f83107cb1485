// The dialogs that start or end a channel's rollouts.
import {
  ifUnchanged, keysOf, readWithdrawn, runningRollout, sendRolloutAction, visibleChannels
} from '../lib/channels.js';
import { fill, h } from '../lib/dom.js';
import { childController, emit } from '../lib/events.js';
import { Problem, request } from '../lib/http.js';
import { stageOf } from '../lib/layers.js';
import { reasonHeader } from '../lib/publish.js';
import { containsPath, listReleases, readChanges } from '../lib/releases.js';
import { openDialog } from '../ui/dialog.js';
import { bidiText, command, field, notice, problemNotice, toast } from '../ui/parts.js';
import { releaseChanges } from './release-changes.js';
import { channelLink } from './rollout-summary.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {ViewScope, Release} from '../lib/releases.js' */

// A channel serves its readers a stable release. A rollout gives them a new release in steps. Each step lasts at
// least the bake time. The live keys are the keys as they are stored now.

/**
 * Options of a dialog that opens automatically. `lead` explains why, and `reason` prefills the Reason field.
 * @typedef {{lead?: Child, reason?: string}} Offer
 */

/** Limits the other channels whose withdrawn changes a rollout is checked for. */
const MAX_COMPARED_CHANNELS = 10;

/** Shows the node's warnings about a channel's layers, such as a misspelled one. @param {Channel} channel */
export function layerNotice({ stable, layerWarnings = [] }) {
  if (layerWarnings.length === 0) return undefined;
  const lines = layerWarnings.map((text) => h('p', {}, bidiText(text)));
  // The user saw the warning at the first rollout. A layer that is empty on purpose must not alarm at each later one.
  if (stable) return h('div', { class: 'muted small' }, lines);
  return notice('warn', 'Check the layers', h('div', {}, lines));
}

/**
 * Warns if a rollout would bring back changes of an earlier rollout that was withdrawn or undone. Those actions leave
 * the change in the stored keys, so the next release has it again. Returns false if there are no such changes.
 * `prefix` must cover the keys of both the channel and the release.
 * @param {ViewScope} viewScope
 * @param {Channel} channel
 * @param {{release?: string, revision?: number, prefix?: string}} source
 */
export async function withdrawnNotice(viewScope, channel, source) {
  const found = await readWithdrawn(viewScope, channel, source);
  if (!found) return notice('warn', 'The rollout was not checked for withdrawn changes');
  const changes = [
    ...found.changes.map((change) => ({ ...change, place: '' })),
    ...await withdrawnElsewhere(viewScope, channel, source).catch(() => []),
  ];
  return changes.length > 0 && notice('danger', 'This brings back changes that were taken from the readers',
    h('div', {},
      changes.map(({ key, state, place, release }) =>
        h('p', {}, h('code', {}, bidiText(key)), ` was ${state}${place} with ${release}.`))),
    h('p', {}, found.more && 'There may be more. ', 'To leave them out, restore those keys first.'));
}

/**
 * Returns the changes of shared layers that a rollout takes along, although another channel has taken them back.
 * @param {ViewScope} viewScope
 * @param {Channel} channel
 * @param {{release?: string, revision?: number}} source
 */
async function withdrawnElsewhere(viewScope, channel, { release, revision }) {
  const { layers } = channel.policy;
  if (!layers || !channel.stable) return [];
  const scope = { ...viewScope, path: channel.policy.prefix };
  const others = (await visibleChannels(scope))
    .filter(({ name, policy }) => name !== channel.name && policy.layers?.some((layer) => layers.includes(layer)));
  if (others.length === 0) return [];
  // This channel's release lacks the other channels' own layers, so they check the revision that it copied.
  const keysRevision = release ? (await listReleases(scope)).find(({ name }) => name === release)?.revision : revision;
  const changes = [];
  // Lasting environments come first, so that many previews such as pr-17 can't hide staging.
  const isLasting = (/** @type {Channel} */ { name }) => Number(stageOf(`${name}/`) >= 0);
  others.sort((a, b) => isLasting(b) - isLasting(a));
  for (const other of others.slice(0, MAX_COMPARED_CHANNELS)) {
    const found = await readWithdrawn(scope, other, { revision: keysRevision });
    const sharedChanges = found?.changes.filter(({ key }) => containsPath(channel.policy, key)) ?? [];
    for (const change of sharedChanges) {
      const sides = { ...keysOf(channel.policy), key: change.key, from: channel.stable, to: release, revision };
      const { items } = await readChanges(scope.namespace, sides, undefined, scope.signal);
      if (items.length > 0) changes.push({ ...change, place: ` in channel ${other.name}` });
    }
  }
  return changes;
}

/**
 * Previews a rollout of the release `source`, or without it of the currently stored keys, and starts exactly that.
 * @param {ViewScope} viewScope
 * @param {Channel} channel
 * @param {Release} [source]
 * @param {Offer} [offer]
 */
export async function startDialog(viewScope, channel, source, offer = {}) {
  const { namespace, signal } = viewScope;
  const release = source?.name;
  const { name, policy, stable } = channel;
  const title = `Roll out ${release ?? 'the live keys'} to channel ${name}`;
  // The reply gives the warnings about layers, which a list of channels lacks. It also gives the store's revision, so
  // that the preview and the rollout use the same live keys.
  const reply = await request(`channels/${namespace}/${name}`, { query: { prefix: policy.prefix }, signal })
    .catch(Problem.from);
  // Requests take time. Don't interrupt a user who has since left the page or opened another dialog.
  const userMovedOn = () => signal.aborted || document.querySelector('dialog[open]');
  if (reply instanceof Problem) return userMovedOn() ? undefined : openDialog(title, problemNotice(reply));
  // A named release never changes, so it needs no revision.
  const revision = release ? undefined : reply.revision;
  const withdrawn = await withdrawnNotice(viewScope, channel, { release, revision, prefix: source?.prefix });
  if (userMovedOn()) return undefined;

  const lifetime = childController(signal);
  const replacedRollout = runningRollout(channel);
  const reason = h('input', { maxlength: 512, placeholder: 'What changes, and why', value: offer.reason });
  const skipSteps = h('input', { type: 'checkbox' });
  const effect = h('p', { class: 'muted' });
  const updateEffect = () => fill(effect, rolloutEffect(channel, skipSteps.checked));
  updateEffect();
  skipSteps.addEventListener('change', updateEffect);
  const dialog = openDialog(title, [
    h('div', { class: 'stack tight' }, offer.lead, effect),
    // The warnings describe the live keys, and a named release has its own.
    !release && layerNotice(reply.body),
    withdrawn,
    replacedRollout && notice('warn', `This replaces the rollout of ${replacedRollout.release}`),
    stable && policy.checks.length > 0 && checksNotice(namespace, channel),
    field('Reason', reason),
    stable && h('label', { class: 'row' }, skipSteps, 'Skip the steps'),
    releaseChanges({ namespace, signal: lifetime.signal }, { ...keysOf(policy), from: stable, to: release, revision }),
  ], {
    label: 'Start',
    async run() {
      // Send no condition while a rollout runs, because each of its steps changes the channel's revision.
      const condition = replacedRollout ? {} : ifUnchanged(channel);
      await sendRolloutAction(namespace, channel,
        { action: 'start', release, revision, now: skipSteps.checked, reason: reason.value },
        condition, source?.prefix);
      emit('change');
      location.assign(channelLink(namespace, channel));
    },
  });
  return dialog.addEventListener('close', () => lifetime.abort());
}

/** Says who gets a new release, and when. @param {Channel} channel @param {boolean} skipsSteps */
function rolloutEffect({ policy, stable }, skipsSteps) {
  const approval = policy.approvers.length > 0 && `${policy.approvers.join(' or ')} must approve it first. `;
  const isFirstRelease = !stable;
  if (isFirstRelease || skipsSteps) return [approval, 'Every reader gets it at once.'];
  return [approval, `Readers get it in steps: ${policy.steps.join(', ')}.`];
}

/** Gives the command that runs a channel's checks. @param {string} namespace @param {Channel} channel */
function checksNotice(namespace, { name, policy }) {
  const flags = policy.checks.map((check) => `--check ${check}=COMMAND`).join(' ');
  return notice('warn', "The console doesn't run the channel's checks",
    h('p', {}, 'Unless a ConfigChannel runs them, the rollout is withdrawn without this command:'),
    command(`conclave rollout wait ${namespace} ${name} ${flags}`));
}

/**
 * Asks for confirmation, and then withdraws, promotes or undoes the rollout that the page shows.
 * @param {ViewScope} viewScope
 * @param {Channel} channel
 * @param {'withdraw' | 'promote' | 'undo'} action
 * @param {Offer} [offer]
 */
export function endDialog({ namespace, signal }, channel, action, offer = {}) {
  // Withdraw and promote end a rollout in progress: readers return to the stable release, or all get the new one.
  // Undo follows a completed rollout, and returns them to the previous release.
  const { name, policy, stable, previous, rollout } = channel;
  const lifetime = childController(signal);
  const reason = h('input', { maxlength: 250, placeholder: 'Shown in the activity', value: offer.reason });
  const [title, text] = {
    withdraw: [
      `Withdraw ${rollout?.release}`,
      `${stable ? `Every reader returns to ${stable}.` : 'The channel stays without a release.'} The live keys don't change.`
    ],
    promote: [`Promote ${rollout?.release}`, 'Every reader gets it at once, without the remaining steps and checks.'],
    undo: [
      `Return to ${previous}`,
      `Every reader of channel ${name} returns from ${stable} to ${previous} at once, with all changes below. The live keys don't change.`
    ],
  }[action];
  openDialog(title, [
    h('div', { class: 'stack tight' }, offer.lead, h('p', {}, text)), field('Reason', reason),
    action === 'undo' && releaseChanges({ namespace, signal: lifetime.signal },
      { ...keysOf(policy), from: stable, to: previous }),
  ], {
    label: title,
    danger: action !== 'promote',
    async run() {
      // Send the rollout's ID, so that the action can't hit a newer rollout than the one that the user saw.
      await sendRolloutAction(namespace, channel,
        { action, rollout: rollout?.id, ...(action === 'withdraw' && { reason: reason.value }) },
        reasonHeader(reason.value));
      emit('change');
      toast({ withdraw: 'Withdrawn', promote: 'Promoted', undo: 'Undone' }[action]);
      location.assign(channelLink(namespace, channel));
    },
  }).addEventListener('close', () => lifetime.abort());
}
