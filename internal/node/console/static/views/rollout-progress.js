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
  const { release, by, started, message } = rollout;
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
    rolloutStatus(channel, rollout));
}

/** Says what the rollout is waiting for, or why it ended. @param {Channel} channel @param {Rollout} rollout */
function rolloutStatus(channel, rollout) {
  const { state, endedBy, reason = '' } = rollout;
  const sentence = `${reason.slice(0, 1).toUpperCase()}${reason.slice(1)}`;
  if (state === 'withdrawn') {
    const title = endedBy ? `Withdrawn by ${shortName(endedBy)}` : 'Withdrawn';
    return h('div', { role: 'alert' },
      notice('danger', title, h('p', {}, bidiText(sentence)), withdrawalDetails(channel, rollout)));
  }
  if (runningRollout(channel)) return h('p', { class: 'muted' }, waitingText(channel, rollout));
  return h('p', { class: 'muted' }, bidiText(`${sentence}.`), endedBy && ` Requested by ${shortName(endedBy)}.`);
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
 * Reports whether the leader withdrew the rollout because of its first reader. Only the reason's text records that,
 * which stopReasonFor in internal/node/rollout/stop.go writes.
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
  const shares = rollout.steps ?? policy.steps;
  const items = shares.map((share, i) => rolloutStep(rollout, i + 1, share, policy.bakeMillis));
  if (rollout.approvedBy) return [stepItem('Approval', 'done', author(rollout.approvedBy)), ...items];
  if (rollout.awaitsApproval) return [stepItem('Approval', 'current', 'waiting'), ...items];
  return items;
}

/**
 * Returns the list item of one step.
 * @param {Rollout} rollout
 * @param {number} position counted from 1
 * @param {string} share of the readers, such as '1' or '10%'
 * @param {number} bakeMillis the time for which a step is observed before the next one starts
 */
function rolloutStep(rollout, position, share, bakeMillis) {
  const { state, step: reached, progress } = rollout;
  const label = share === '1' ? 'One reader' : share;
  const readerName = share === '1' && rollout.first;
  // Only a completed rollout can be undone, so both states show the same steps.
  const finished = state === 'completed' || state === 'undone';
  if (position > reached) return stepItem(label, 'ahead', finished && 'skipped');
  if (position < reached || finished) return stepItem(label, 'done', readerName);

  const detail = progress
    ? `${progress.accepted} of ${progress.accepted + progress.pending + progress.failed} accepted`
    : readerName;
  const bakeFraction = progress?.bakeLeftMillis ? 1 - progress.bakeLeftMillis / bakeMillis : 0;
  if (state !== 'withdrawn') return stepItem(label, 'current', detail, bakeFraction);
  // Show a cross only if the first reader failed. The cross appears next to that reader's name, and would otherwise
  // blame it for an unrelated withdrawal.
  if (failedOnFirstReader(rollout)) return stepItem(label, 'failed', detail, bakeFraction);
  return stepItem(label, 'stopped', 'stopped here', bakeFraction);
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
