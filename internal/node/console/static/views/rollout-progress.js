// The card that shows the progress of a channel's running or last rollout.
import { formatDuration, runningRollout } from '../lib/channels.js';
import { h } from '../lib/dom.js';
import { shortName } from '../lib/format.js';
import { link } from '../lib/route.js';
import { icon } from '../ui/icons.js';
import { author, avatar, bidiText, byline, notice } from '../ui/parts.js';
import { stateBadge } from './rollout-summary.js';
import { withdrawalDetails } from './withdrawal.js';
/** @import {Channel, Rollout} from '../lib/channels.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {ViewScope} from '../lib/releases.js' */

// A rollout gives a release to a growing share of a channel's readers, in steps such as one reader, 10% and 100%.

/**
 * Returns the card. It warns if the channel is held (it serves no release), or if the rollout is halted (only readers
 * that fail on the stable release get the new one). `held` and `halted` are the reasons, as text.
 * @param {ViewScope} viewScope
 * @param {Channel} channel
 * @param {Rollout} rollout
 */
export function progressCard({ namespace, path }, channel, rollout) {
  const { release, by, started, message, state, endedBy, reason = '' } = rollout;
  // `message` says why the rollout was started, and `reason` why it ended.
  const sentence = `${reason.slice(0, 1).toUpperCase()}${reason.slice(1)}`;
  return h('section', { 'class': 'card padded stack', 'aria-label': 'Rollout' },
    h('div', { class: 'row spread' },
      h('div', { class: 'row' },
        h('h3', {}, 'Rollout of ', h('a', { href: link('release', namespace, path, { name: release }) }, release)),
        stateBadge(channel)),
      h('span', { class: 'row muted small' }, avatar(by), byline(by, started))),
    message && h('p', {}, h('q', {}, bidiText(message))),
    h('ol', { class: 'steps' }, steps(channel, rollout)),
    channel.held && h('div', { role: 'alert' },
      notice('danger', 'Held',
        h('p', {},
          'Readers get no release, because ', bidiText(channel.held), '. Start a rollout and skip the steps.'))),
    rollout.halted && h('div', { role: 'alert' },
      notice('danger', 'Halted',
        h('p', {}, 'Only readers that fail on the stable release get it: ', bidiText(rollout.halted)))),
    (rollout.progress?.notes ?? []).map((note) => h('p', { class: 'muted small' }, 'Note: ', bidiText(note))),
    state === 'withdrawn'
      ? h('div', { role: 'alert' }, notice('danger', endedBy ? `Withdrawn by ${shortName(endedBy)}` : 'Withdrawn',
        h('p', {}, bidiText(sentence)), withdrawalDetails(channel, rollout)))
      : h('p', { class: 'muted' },
        runningRollout(channel)
          ? waitingText(channel, rollout)
          : [bidiText(`${sentence}.`), endedBy && ` Requested by ${shortName(endedBy)}.`]));
}

/** Returns a sentence that says what the rollout is waiting for. @param {Channel} channel @param {Rollout} rollout */
function waitingText({ policy }, { awaitsApproval, progress }) {
  if (awaitsApproval) return `No reader gets it until ${policy.approvers.join(' or ')} approves.`;
  if (!progress) return "Waiting for the leader's next decision.";
  const left = progress.bakeLeftMillis > 0
    ? ` (${formatDuration(1000 * Math.ceil(progress.bakeLeftMillis / 1000))} left)`
    : '';
  return `Waiting for ${progress.waiting}${left}.`;
}

/**
 * Reports whether the leader withdrew the rollout because of its first reader. Only the reason's text records that.
 * @param {Rollout} rollout
 */
function failedOnFirstReader({ first, endedBy, reason = '' }) {
  return !endedBy && reason.includes(`reader ${first} `);
}

/**
 * Returns a list item for the approval, if any, and for each step.
 * @param {Channel} channel
 * @param {Rollout} rollout
 */
function steps({ policy }, rollout) {
  const { state, step, steps: shares = policy.steps, first: firstReader, progress, awaitsApproval, approvedBy } =
    rollout;
  // Show a cross only if the first reader failed. The cross appears next to that reader's name, and would otherwise
  // blame it for an unrelated withdrawal.
  const firstReaderFailed = failedOnFirstReader(rollout);
  // The display state of the step that the rollout has reached.
  const reachedState = (state !== 'withdrawn' && 'current') || (firstReaderFailed ? 'failed' : 'stopped');
  // Only a completed rollout can be undone, so both states show the same steps.
  const finished = state === 'completed' || state === 'undone';
  const list = shares.map((share, i) => {
    const label = share === '1' ? 'One reader' : share;
    // `step` is the step that the rollout has reached, counted from 1.
    if (i + 1 > step) return stepItem(label, 'ahead', finished && 'skipped');
    if (i + 1 < step || finished) return stepItem(label, 'done', share === '1' && firstReader);
    const counts =
      progress && `${progress.accepted} of ${progress.accepted + progress.pending + progress.failed} accepted`;
    // The bake is the time for which a step is observed before the next one starts.
    const bakeFraction = progress?.bakeLeftMillis ? 1 - progress.bakeLeftMillis / policy.bakeMillis : 0;
    return stepItem(label, reachedState,
      reachedState === 'stopped' ? 'stopped here' : counts || (share === '1' && firstReader),
      bakeFraction);
  });
  if (approvedBy) return [stepItem('Approval', 'done', author(approvedBy)), ...list];
  return awaitsApproval ? [stepItem('Approval', 'current', 'waiting'), ...list] : list;
}

/**
 * Draws one step. Its `state` is ahead, current, done, failed or stopped.
 * @param {string} label
 * @param {string} state
 * @param {Child} detail
 * @param {number} [bakeFraction] the share of the bake that has passed
 */
function stepItem(label, state, detail, bakeFraction = 0) {
  const bar = h('div');
  bar.style.width = `${100 * bakeFraction}%`;
  return h('li', { 'class': state, 'aria-current': state === 'current' && 'step' },
    h('div', { class: 'track' }, bar),
    h('strong', {}, state === 'done' && icon('check'), state === 'failed' && icon('close'), label,
      h('span', { class: 'visually-hidden' }, `, ${state}`)),
    h('span', { class: 'muted small' }, detail));
}
