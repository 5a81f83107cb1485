// The page of one channel: its rollout, the diff to the stable release, the available actions, and its readers.
import {
  formatDuration, ifUnchanged, keysOf, listChannels, mayRollOut, poll, runningRollout, sendRolloutAction
} from '../lib/channels.js';
import { fill, h, refill } from '../lib/dom.js';
import { childController } from '../lib/events.js';
import { Problem, get } from '../lib/http.js';
import { may } from '../lib/rights.js';
import { icon } from '../ui/icons.js';
import { runWithStatus } from '../ui/live.js';
import {
  badge, bidiText, button, detailList, emptyState, loading, notice, permissionBadge, problemNotice, toast
} from '../ui/parts.js';
import { readerList } from './reader-list.js';
import { releaseChanges } from './release-changes.js';
import { restoreButtons } from './release-restore.js';
import { channelDialog, endDialog, startDialog, withdrawnNotice } from './rollout-dialogs.js';
import { progressCard } from './rollout-progress.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {Context} from './workspace.js' */

// A channel serves its readers a stable release, an immutable copy of some keys. A rollout gives them a candidate
// release in steps. A guarded channel has approvers, and its rollouts wait for an approval. The live keys are the
// keys as they are stored now.

const POLL_MS = 1000;

/** Returns an element and a function that draws it again when its data differs. @param {string} [style] */
function region(style = 'stack') {
  const element = h('div', { class: style });
  let drawnState = '';
  /** @param {unknown} data @param {() => Child} draw */
  function update(data, draw) {
    if (JSON.stringify([data]) !== drawnState) refill(element, draw());
    drawnState = JSON.stringify([data]);
  }
  return { element, update };
}

/**
 * Polls the channel that the URL names. It builds a new page if the channel's prefix or layers change.
 * @param {Context} context
 */
export function channelView(context) {
  const { namespace, query, signal } = context;
  const status = h('div', { role: 'status' }, loading());
  const body = region();
  let lifetime = childController(signal);
  /** @type {ChannelPage | undefined} */
  let page;
  /** @type {Channel | undefined} */
  let channel;
  poll(signal, POLL_MS, () => runWithStatus(status, async () => {
    // The list gives the channel's prefix. Reading the channel itself then adds the rollout's progress.
    channel ??= (await listChannels(context)).find(({ name }) => name === query.get('channel'));
    const found = channel &&= await get(`channels/${namespace}/${channel.name}`,
      { prefix: channel.policy.prefix }, signal)
      .catch((error) => {
        if (error.code !== 'no_channel') throw error;
      });
    // keysOf returns the policy's prefix and layers. `found` is undefined if the channel doesn't exist.
    body.update(found && keysOf(found.policy), () => {
      lifetime.abort();
      lifetime = childController(signal);
      page = found && new ChannelPage({ ...context, signal: lifetime.signal }, found);
      return page?.element ?? emptyState('rocket', 'No such channel', 'It may have been deleted.');
    });
    if (found) page?.show(found);
  }));
  return h('div', { class: 'stack' }, status, body.element);
}

// Draws a channel in four regions. Each redraws on its own, so that a rollout's progress doesn't reset the diff.
class ChannelPage {
  head = region();
  progress = region();
  changes = region();
  decision = region();
  // Whether the diff has loaded completely.
  diffLoaded = false;
  // The channel's revision when the page first showed the pending approval request, or 0.
  reviewedRevision = 0;

  /** @param {Context} context @param {Channel} channel */
  constructor(context, channel) {
    this.context = context;
    this.channel = channel;
    this.diffLifetime = childController(context.signal);
    // Expanding a part of the diff may enable Approve.
    new MutationObserver(() => this.show()).observe(this.changes.element, { childList: true, subtree: true });
    this.element = h('div', { class: 'stack' }, this.head.element,
      h('div', { class: 'review' }, h('div', { class: 'stack' }, this.progress.element, this.changes.element),
        h('div', { class: 'stack beside' }, this.decision.element,
          h('section', { class: 'card table' }, h('h3', { class: 'card-head row' }, 'Readers'),
            readerList(context, { prefix: channel.policy.prefix, channel: channel.name })))));
  }

  /** Redraws the regions whose data has changed. @param {Channel} channel */
  show(channel = this.channel) {
    const { policy, stable, previous, rollout } = this.channel = channel;
    const candidate = runningRollout(channel);
    // Pin the reviewed revision, so that a new request can't silently replace the one that the user is about to
    // approve.
    this.reviewedRevision = candidate?.awaitsApproval ? this.reviewedRevision || channel.revision : 0;
    // Whether the channel has changed during the review. The actions are then hidden until the user asks to see the
    // new request.
    const outdated = this.reviewedRevision !== 0 && this.reviewedRevision !== channel.revision;
    this.head.update([policy, stable, previous], () => this.drawHead());
    this.progress.update([policy, rollout], () => rollout && progressCard(this.context, channel, rollout));
    this.changes.update([stable, candidate?.id, outdated], () => this.drawChanges(outdated));
    this.decision.update([
      stable, previous, rollout?.id, rollout?.state, this.reviewedRevision, rollout?.cannotApprove,
      this.unseenHint, outdated
    ],
    () => !outdated && h('section', { 'class': 'card padded stack tight decision', 'aria-label': 'Decision' },
      candidate ? this.rolloutActions() : this.idleActions()));
  }

  // An instruction for seeing the rest of the diff, or '' if all changes are shown. Approve is disabled until then.
  get unseenHint() {
    if (!this.diffLoaded) {
      return 'Scroll to the end of the changes first. For more than 2,000 keys, use conclave rollout approve.';
    }
    return this.changes.element.querySelector('.unseen')
      ? 'A long diff hides changed lines. Show them first, or use conclave rollout approve.'
      : '';
  }

  drawHead() {
    const { name, policy, stable, previous } = this.channel;
    const { namespace, caller } = this.context;
    const guarded = policy.approvers.length > 0;
    return [
      h('div', { class: 'row spread' },
        h('div', { class: 'row' },
          h('h2', {}, `Channel ${name}`), guarded && badge([icon('shield'), 'Guarded'], 'accent')),
        may(caller, 'write', policy.prefix) && (!guarded || may(caller, 'access', ''))
          && button([icon('edit'), 'Edit policy'],
            () => channelDialog(namespace, policy.prefix, this.channel), 'quiet')),
      detailList([['Prefix', policy.prefix ? h('code', {}, bidiText(policy.prefix)) : 'the whole namespace'],
        ['Layers', policy.layers && h('code', {}, bidiText(policy.layers.join(' + ')))],
        ['Stable', stable ?? 'none yet'], ['Previous', previous],
        ['Steps', policy.steps.join(', ')], ['Bake', formatDuration(policy.bakeMillis)],
        ['Checks', policy.checks.join(', ')], ['Approvers', policy.approvers.join(', ')]]),
    ];
  }

  /**
   * Draws the diff from the stable release to the candidate or the stored keys, or a notice if the review is
   * outdated.
   * @param {boolean} outdated
   */
  drawChanges(outdated) {
    this.diffLifetime.abort();
    const { signal } = this.diffLifetime = childController(this.context.signal);
    this.diffLoaded = false;
    if (outdated) {
      return notice('warn', 'The request changed while you reviewed it', button('Show the new request', () => {
        this.reviewedRevision = 0;
        this.show();
      }));
    }
    const { policy, stable } = this.channel;
    const to = runningRollout(this.channel)?.release;
    const onEnd = () => {
      // The signal has aborted if a newer diff replaced this one. The end of the old diff must not enable Approve.
      this.diffLoaded ||= !signal.aborted;
      this.show();
    };
    const empty = !to && h('div', { class: 'card' },
      stable ? emptyState('check', 'Nothing to roll out', `The live keys are the same as ${stable}.`)
        : emptyState('layers', 'No keys yet', 'Write the keys first, and then start a rollout.'));
    // Holds a warning if the diff brings back changes of a withdrawn or undone rollout.
    const withdrawn = h('div', { hidden: true });
    withdrawnNotice({ ...this.context, signal }, this.channel, { release: to }).then((found) => {
      withdrawn.hidden = !found;
      fill(withdrawn, found);
    });
    return [
      withdrawn,
      h('h3', {}, to ? `Changes in ${to}` : 'Changes that are not rolled out'),
      releaseChanges({ ...this.context, signal }, { ...keysOf(policy), from: stable, to },
        { onEnd, empty: empty || undefined }),
    ];
  }

  /** Returns the actions of a running rollout. @returns {Child} */
  rolloutActions() {
    const { caller } = this.context;
    const { policy, rollout } = this.channel;
    const mayWrite = mayRollOut(caller, policy);
    const end = (/** @type {'withdraw' | 'promote'} */ action) => () => endDialog(this.context, this.channel, action);
    return [
      h('h3', {}, rollout?.awaitsApproval ? 'Review' : 'Rolling out'),
      ...(rollout?.awaitsApproval
        ? this.approval()
        : [h('p', { class: 'muted small' }, 'The leader withdraws the release if a reader fails.')]),
      mayWrite ? button('Withdraw', end('withdraw'), 'danger') : permissionBadge('write'),
      mayWrite && h('div', { class: 'row' }, !rollout?.awaitsApproval && button('Promote now', end('promote'), 'quiet'),
        button('New rollout', () => startDialog(this.context, this.channel), 'quiet')),
    ];
  }

  // Returns the Approve button with its explanation, or why the caller can't approve.
  approval() {
    const { channel, unseenHint } = this; // The approval is conditional on this revision, even after later polls.
    const { cannotApprove, now, release } = channel.rollout ?? {};
    if (cannotApprove) return [h('p', { class: 'muted small' }, "You can't approve: ", bidiText(cannotApprove), '.')];
    const failure = h('div', { role: 'alert' });
    const approve = button([icon('check'), 'Approve'], async () => {
      if (approve.ariaDisabled) return;
      approve.ariaDisabled = 'true';
      try {
        await sendRolloutAction(this.context.namespace, channel, { action: 'approve' }, ifUnchanged(channel));
        toast(`Approved ${release}`);
      } catch (error) {
        const problem = Problem.from(error);
        if (problem.status === 412) {
          problem.message = 'The channel changed during your review, so this click approved nothing.';
        }
        fill(failure, problemNotice(problem));
        approve.ariaDisabled = null;
      }
    }, 'primary');
    approve.ariaDisabled = unseenHint ? 'true' : null;
    // `now` marks a rollout that skips the steps. A channel's first release also goes to all readers at once.
    const effect = now || !channel.stable
      ? 'Every reader gets these changes at once.'
      : 'Readers get these changes step by step.';
    return [h('p', { class: 'muted small' }, unseenHint || effect), failure, approve];
  }

  /** Returns the actions of a channel without a running rollout. @returns {Child} */
  idleActions() {
    const { caller } = this.context;
    const { policy, stable, previous, rollout } = this.channel;
    const mayWrite = mayRollOut(caller, policy);
    // A withdrawal or undo leaves the unwanted change in the live keys, so offer to restore them too.
    const rolledBack = stable && ['withdrawn', 'undone'].includes(rollout?.state ?? '');
    return [
      h('h3', {}, 'Next rollout'),
      h('p', { class: 'muted small' },
        rolledBack
          ? `The channel serves ${stable} again. That didn't change the live keys.`
          : 'A rollout makes a release of the live keys.'),
      mayWrite
        ? button([icon('rocket'), 'Start rollout'], () => startDialog(this.context, this.channel),
          rolledBack ? '' : 'primary')
        : permissionBadge('write'),
      ...(rolledBack ? restoreButtons(this.context, stable, keysOf(policy), 'Restore the live keys') : []),
      mayWrite && previous && rollout?.state === 'completed'
        && button([icon('undo'), 'Undo'], () => endDialog(this.context, this.channel, 'undo')),
    ];
  }
}
