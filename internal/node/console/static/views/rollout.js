// The page of one channel: its rollout, the diff to the stable release, the available actions, and its readers.
import {
  formatDuration, ifUnchanged, keysOf, listChannels, mayRollOut, poll, readWithdrawn, rereadChannel, runningRollout,
  sendRolloutAction
} from '../lib/channels.js';
import { fill, h, refill } from '../lib/dom.js';
import { childController } from '../lib/events.js';
import { Problem } from '../lib/problem.js';
import { listReleases } from '../lib/releases.js';
import { may } from '../lib/rights.js';
import { icon } from '../ui/icons.js';
import { liveView, runWithStatus } from '../ui/live.js';
import {
  badge, bidiText, button, detailList, emptyState, loading, notice, permissionBadge, problemNotice, toast
} from '../ui/parts.js';
import { channelDialog, deleteChannelDialog } from './channel-dialog.js';
import { previewList } from './preview.js';
import { readerList } from './reader-list.js';
import { releaseChanges } from './release-changes.js';
import { restoreChangedButtons } from './release-restore.js';
import { endDialog, layerNotice, startDialog, withdrawnNotice } from './rollout-dialogs.js';
import { progressCard } from './rollout-progress.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {Context} from './workspace.js' */

// A channel serves its readers a stable release, an immutable copy of some keys. A rollout gives them a candidate
// release in steps. A guarded channel has approvers, and its rollouts wait for an approval. The live keys are the
// keys as they are stored now.

const POLL_MS = 1000;

/**
 * Polls the channel that the URL names. It builds a new page if the channel's prefix or layers change.
 * @param {Context} context
 */
export function channelView(context) {
  const status = h('div', { role: 'status' }, loading());
  const body = new Region();
  let pageLifetime = childController(context.signal);
  /** @type {ChannelPage | undefined} */
  let page;
  /** The channel as last read, or undefined if it doesn't exist. @type {Channel | undefined} */
  let channel;

  function replacePage() {
    pageLifetime.abort();
    pageLifetime = childController(context.signal);
    if (!channel) {
      page = undefined;
      return emptyState('rocket', 'No such channel', 'It may have been deleted.');
    }
    page = new ChannelPage({ ...context, signal: pageLifetime.signal }, channel, context);
    return page.element;
  }

  async function refresh() {
    // The list gives the channel's prefix. Reading the channel itself then adds the rollout's progress.
    if (!channel) {
      const channels = await listChannels(context);
      channel = channels.find(({ name }) => name === context.query.get('channel'));
    }
    if (channel) channel = await readChannel(context, channel);

    const prefixAndLayers = channel && keysOf(channel.policy);
    body.redrawIfChanged(prefixAndLayers, replacePage);
    if (channel) page?.show(channel);
  }

  poll(context.signal, POLL_MS, () => runWithStatus(status, refresh));
  return h('div', { class: 'stack' }, status, body.element);
}

/**
 * Returns a channel's current state, or undefined if it has been deleted.
 * @param {Context} context @param {Channel} channel
 * @returns {Promise<Channel | undefined>}
 */
function readChannel(context, channel) {
  return rereadChannel(context, channel).catch((error) => {
    if (error.code === 'no_channel') return undefined;
    throw error;
  });
}

/** A part of the page that is redrawn only when its inputs change. */
class Region {
  element = h('div', { class: 'stack' });
  drawnInputs = '';

  /** @param {unknown} inputs the data on which `draw` depends @param {() => Child} draw */
  redrawIfChanged(inputs, draw) {
    const json = JSON.stringify([inputs]);
    if (json === this.drawnInputs) return;
    refill(this.element, draw());
    this.drawnInputs = json;
  }
}

// Draws a channel in four regions. Each redraws on its own, so that a rollout's progress doesn't reset the diff.
//
// A user may approve only what they have seen. So Approve stays disabled until the whole diff is shown. And if the
// channel changes during the review, the diff and the actions are hidden until the user asks for the new request.
class ChannelPage {
  head = new Region();
  progress = new Region();
  changes = new Region();
  decision = new Region();
  decisionLifetime = new AbortController();
  // Whether the diff has loaded completely.
  diffLoaded = false;
  // The channel's revision when the page first showed the pending approval request, or 0.
  reviewedRevision = 0;

  /** @param {Context} context @param {Channel} channel @param {Context} viewContext outlasts this page */
  constructor(context, channel, viewContext) {
    this.context = context;
    // New layers replace this page, which must not cancel a Start dialog or its preview.
    this.start = () => startDialog(viewContext, this.channel);
    this.channel = channel;
    this.diffLifetime = childController(context.signal);
    // Expanding a part of the diff may enable Approve.
    const diffObserver = new MutationObserver(() => this.redraw());
    diffObserver.observe(this.changes.element, { childList: true, subtree: true });

    const readers = h('section', { class: 'card table' },
      h('h3', { class: 'card-head row' }, 'Readers'),
      readerList(context, { prefix: channel.policy.prefix, channel: channel.name }));
    this.element = h('div', { class: 'stack' },
      this.head.element,
      h('div', { class: 'review' },
        h('div', { class: 'stack' }, this.progress.element, this.changes.element),
        h('div', { class: 'stack beside' }, this.decision.element, readers)));
  }

  /** Shows the result of a poll. @param {Channel} channel */
  show(channel) {
    this.channel = channel;
    this.redraw();
  }

  /** Redraws the regions whose data has changed. */
  redraw() {
    const { channel } = this;
    const { policy, stable, previous, rollout } = channel;
    const running = runningRollout(channel);
    // Pin the reviewed revision, so that a new request can't silently replace the one that the user is about to
    // approve.
    if (!running?.awaitsApproval) this.reviewedRevision = 0;
    else if (this.reviewedRevision === 0) this.reviewedRevision = channel.revision;
    const reviewOutdated = this.reviewedRevision !== 0 && this.reviewedRevision !== channel.revision;

    const headInputs = [policy, stable, previous, channel.layerWarnings, Boolean(running)];
    this.head.redrawIfChanged(headInputs, () => this.drawHead());
    this.progress.redrawIfChanged([policy, rollout], () => rollout && progressCard(this.context, channel, rollout));
    this.changes.redrawIfChanged([stable, running?.id, rollout?.state, reviewOutdated], () => {
      this.discardDiff();
      return reviewOutdated ? this.drawOutdatedNotice() : this.drawDiff();
    });
    const decisionInputs = [
      stable, previous, rollout?.id, rollout?.state, this.reviewedRevision, rollout?.cannotApprove,
      this.unseenHint, reviewOutdated
    ];
    this.decision.redrawIfChanged(decisionInputs, () => !reviewOutdated && this.drawDecision());
  }

  // An instruction for seeing the rest of the diff, or '' if all changes are shown. Approve is disabled until then.
  get unseenHint() {
    if (!this.diffLoaded) {
      return 'Scroll to the end of the changes first. For more than 2,000 keys, use conclave rollout approve.';
    }
    return this.changes.element.querySelector('.key-changes .unseen')
      ? 'A long diff hides changed lines. Show them first, or use conclave rollout approve.'
      : '';
  }

  drawHead() {
    const { name, policy, stable, previous } = this.channel;
    const { caller } = this.context;
    const guarded = policy.approvers.length > 0;
    const mayEdit = may(caller, 'write', policy.prefix) && (!guarded || may(caller, 'access', ''));
    const editPolicy = () => channelDialog(this.context, policy.prefix, this.channel);
    // Without the channel, a running rollout couldn't be withdrawn from its readers.
    const mayDelete = mayEdit && !runningRollout(this.channel);
    const deleteChannel = () => deleteChannelDialog(this.context, this.channel);
    return [
      h('div', { class: 'row spread' },
        h('div', { class: 'row' },
          h('h2', {}, `Channel ${name}`),
          guarded && badge([icon('shield'), 'Guarded'], 'accent')),
        h('div', { class: 'row' },
          mayEdit && button([icon('edit'), 'Edit policy'], editPolicy, 'quiet'),
          mayDelete && button([icon('trash'), 'Delete'], deleteChannel, 'quiet'))),
      detailList([
        ['Prefix', policy.prefix ? h('code', {}, bidiText(policy.prefix)) : 'the whole namespace'],
        ['Layers', policy.layers && h('code', {}, bidiText(policy.layers.join(' + ')))],
        ['Stable', stable ?? 'none yet'],
        ['Previous', previous],
        ['Steps', policy.steps.join(', ')],
        ['Bake', formatDuration(policy.bakeMillis)],
        ['Checks', policy.checks.join(', ')],
        ['Approvers', policy.approvers.join(', ')],
      ]),
      layerNotice(this.channel),
    ];
  }

  /** Cancels the requests of the current diff, and prepares for the next one. */
  discardDiff() {
    this.diffLifetime.abort();
    this.diffLifetime = childController(this.context.signal);
    this.diffLoaded = false;
  }

  drawOutdatedNotice() {
    const restartReview = () => {
      this.reviewedRevision = 0;
      this.redraw();
    };
    return notice('warn', 'The request changed while you reviewed it', button('Show the new request', restartReview));
  }

  /** Draws the diff from the stable release to the candidate, or to the live keys if no rollout runs. */
  drawDiff() {
    const { signal } = this.diffLifetime;
    const diffContext = { ...this.context, signal };
    const { policy, stable } = this.channel;
    const candidate = runningRollout(this.channel)?.release;
    const onEnd = () => {
      // The signal has aborted if a newer diff replaced this one. The end of the old diff must not enable Approve.
      if (!signal.aborted) this.diffLoaded = true;
      this.redraw();
    };
    const empty = candidate ? undefined : h('div', { class: 'card' }, nothingToRollOut(stable));
    /** @param {{changes: unknown[]}} page */
    const onPage = ({ changes }) => empty && fill(empty, changes.length > 0
      ? h('p', { class: 'padded muted' }, 'No key differs, but the layers do.')
      : nothingToRollOut(stable));
    // A candidate never changes, and the node may refuse its name once its rollout has ended. So ask only once.
    /** @type {Awaited<ReturnType<typeof readWithdrawn>>} */
    let known;
    const withdrawn = liveView(signal, async () => {
      if (!candidate || !known) known = await readWithdrawn(diffContext, this.channel, { release: candidate });
      return known ?? null;
    }, (found) => withdrawnNotice(found ?? undefined));
    withdrawn.classList.add('optional');
    const keyChanges = releaseChanges(diffContext, { ...keysOf(policy), from: stable, to: candidate }, { onEnd, empty });
    keyChanges.classList.add('key-changes');
    const question = { channel: this.channel.name, prefix: policy.prefix, release: candidate };
    return [
      withdrawn,
      h('h3', {}, candidate ? `Changes in ${candidate}` : 'Changes that are not rolled out'),
      keyChanges,
      policy.layers && h('section', { 'class': 'stack', 'aria-label': 'What readers get' },
        h('h3', {}, 'What readers get after the merge'), previewList(diffContext, question, { onPage })),
    ];
  }

  drawDecision() {
    this.decisionLifetime.abort();
    this.decisionLifetime = childController(this.context.signal);
    const actions = runningRollout(this.channel) ? this.rolloutActions() : this.idleActions();
    return h('section', { 'class': 'card padded stack tight decision', 'aria-label': 'Decision' }, actions);
  }

  /** Returns the actions of a running rollout. @returns {Child} */
  rolloutActions() {
    const { policy, rollout } = this.channel;
    const inReview = rollout?.awaitsApproval;
    const status = inReview
      ? [h('h3', {}, 'Review'), ...this.approval()]
      : [h('h3', {}, 'Rolling out'), hint('The leader withdraws the release if a reader fails.')];
    if (!mayRollOut(this.context.caller, policy)) return [...status, permissionBadge('write')];
    return [
      ...status,
      button('Withdraw', () => endDialog(this.context, this.channel, 'withdraw'), 'danger'),
      h('div', { class: 'row' },
        !inReview && button('Promote now', () => endDialog(this.context, this.channel, 'promote'), 'quiet'),
        button('New rollout', this.start, 'quiet')),
    ];
  }

  // Returns the Approve button with its explanation, or why the caller can't approve.
  approval() {
    const { channel, unseenHint } = this;
    const { cannotApprove, now: skipsSteps } = channel.rollout ?? {};
    if (cannotApprove) return [hint("You can't approve: ", bidiText(cannotApprove), '.')];

    const failure = h('div', { role: 'alert' });
    const approve = approveButton(this.context.namespace, channel, failure);
    approve.ariaDisabled = unseenHint ? 'true' : null;
    const isFirstRelease = !channel.stable;
    const effect = skipsSteps || isFirstRelease
      ? 'Every reader gets these changes at once.'
      : 'Readers get these changes step by step.';
    return [hint(unseenHint || effect), failure, approve];
  }

  /** Returns the actions of a channel without a running rollout. @returns {Child} */
  idleActions() {
    const { policy, stable, previous, rollout } = this.channel;
    const mayWrite = mayRollOut(this.context.caller, policy);
    const canUndo = mayWrite && previous && rollout?.state === 'completed';
    const rolledBack = stable && ['withdrawn', 'undone'].includes(rollout?.state ?? '');
    const explanation = rolledBack
      ? `The channel serves ${stable} again. That didn't change the live keys.`
      : 'A rollout makes a release of the live keys.';
    const startStyle = rolledBack ? '' : 'primary';
    // A withdrawal or undo leaves the unwanted change in the live keys, so offer to restore them too.
    const restore = rolledBack && restoreChangedButtons(this.context, this.channel, this.decisionLifetime.signal);
    return [
      h('h3', {}, 'Next rollout'),
      hint(explanation),
      restore,
      mayWrite ? button([icon('rocket'), 'Start rollout'], this.start, startStyle) : permissionBadge('write'),
      canUndo && this.undoOffer(previous),
    ];
  }

  /** Returns the Undo button, for as long as the release to return to exists. @param {string} previous */
  undoOffer(previous) {
    const { signal } = this.decisionLifetime;
    const scope = { ...this.context, path: this.channel.policy.prefix, signal };
    const exists = async () => (await listReleases(scope)).some(({ name }) => name === previous);
    return liveView(signal, exists, (found) => (found
      ? button([icon('undo'), 'Undo'], () => endDialog(this.context, this.channel, 'undo'))
      : hint(`The last rollout can't be undone, because release ${previous} was deleted.`)));
  }
}

/**
 * Returns the Approve button. The approval is conditional on the revision of `reviewed`, even after later polls.
 * @param {string} namespace
 * @param {Channel} reviewed
 * @param {HTMLElement} failure shows the error of a failed approval
 */
function approveButton(namespace, reviewed, failure) {
  const element = button([icon('check'), 'Approve'], approve, 'primary');
  async function approve() {
    if (element.ariaDisabled) return;
    element.ariaDisabled = 'true';
    try {
      await sendRolloutAction(namespace, reviewed, { action: 'approve' }, ifUnchanged(reviewed));
      toast(`Approved ${reviewed.rollout?.release}`);
    } catch (error) {
      const problem = Problem.from(error);
      if (problem.status === 412) {
        problem.message = 'The channel changed during your review, so this click approved nothing.';
      }
      fill(failure, problemNotice(problem));
      element.ariaDisabled = null;
    }
  }
  return element;
}

/** Explains an empty diff to the live keys. @param {string} [stable] the stable release */
function nothingToRollOut(stable) {
  if (!stable) return emptyState('layers', 'No keys yet', 'Write the keys first, and then start a rollout.');
  return emptyState('check', 'Nothing to roll out', `The live keys are the same as ${stable}.`);
}

/** @param {...Child} content */
const hint = (...content) => h('p', { class: 'muted small' }, ...content);
