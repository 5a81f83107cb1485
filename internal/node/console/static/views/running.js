// Shows where a channel serves values that differ from the stored ones. After a revert or restore, it offers the
// rollout action that gets the change to the readers.
import { diffFromRelease, mayRollOut, roleOf, runningRollout, servedReleases } from '../lib/channels.js';
import { h } from '../lib/dom.js';
import { emit } from '../lib/events.js';
import { watchChanges } from '../lib/follow.js';
import { get } from '../lib/http.js';
import { containsPath } from '../lib/releases.js';
import { commonFolder } from '../lib/route.js';
import { mayUse, readersGetReleasedValue, usedChannels } from '../lib/usage.js';
import { changeCard } from '../ui/change.js';
import { openDialog } from '../ui/dialog.js';
import { liveView } from '../ui/live.js';
import { ownerNotices } from '../ui/owner.js';
import { notice, toast } from '../ui/parts.js';
import { endDialog, startDialog } from './rollout-dialogs.js';
import { channelLink } from './rollout-summary.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {ViewScope} from '../lib/releases.js' */
/** @import {Change} from '../lib/store.js' */

// A channel serves its readers a stable release, an immutable copy of some keys, so a write doesn't reach them. For
// example, after db/pool is changed from 10 to 20, the stored value is 20, but the served value is still 10.
//
// A rollout replaces the stable release. While it is in progress (runningRollout), some readers get its candidate
// release. Withdrawing it drops the candidate. Undoing a completed rollout returns to the previous release.
//
// The file's name and the CSS class "running" refer to the values that readers run, and not to a rollout.

/**
 * Shows the diff between a served value and the stored value.
 * @param {string} namespace
 * @param {Channel} channel
 * @param {string} release
 * @param {Change} change
 */
export function servedDiffCard(namespace, channel, release, change) {
  const card = changeCard({ ...change, namespace },
    h('strong', {}, release === channel.stable && !runningRollout(channel) ? 'Readers of ' : 'Some readers of ',
      h('a', { href: channelLink(namespace, channel) }, `channel ${channel.name}`), " don't get what is stored"),
    { labels: [`${roleOf(channel, release)}: ${release}`, 'Stored'] });
  card.classList.add('running');
  return card;
}

/**
 * Shows a release's value that readers may not run, because a layer overrides it or their layers are unknown.
 * @param {string} namespace
 * @param {Channel} channel
 * @param {string} release
 * @param {Change} change
 */
function releaseDiffCard(namespace, channel, release, change) {
  const title = h('strong', {}, 'A release of ',
    h('a', { href: channelLink(namespace, channel) }, `channel ${channel.name}`), ' differs from what is stored');
  return changeCard({ ...change, namespace }, title, { labels: [`Release ${release}`, 'Stored'] });
}

/**
 * Returns an element with a diff for each served release in which the key differs from the store.
 * @param {ViewScope} viewScope
 */
export function servedValueDiffs(viewScope) {
  const { namespace, path, signal } = viewScope;
  watchChanges(signal); // The workspace's watch reports only key changes.
  async function load() {
    const found = [];
    const channels = (await usedChannels(viewScope)).filter((channel) => mayUse(channel, path));
    for (const channel of channels) {
      for (const release of servedReleases(channel)) {
        const [change] = (await diffFromRelease(viewScope, channel, release, path)).items;
        if (change) {
          found.push({
            channel, release, change, readersGetIt: await readersGetReleasedValue(viewScope, channel, release, change)
          });
        }
      }
    }
    return found;
  }
  const element = liveView(signal, load, (found) => found.map(({ channel, release, change, readersGetIt }) => {
    const card = readersGetIt ? servedDiffCard : releaseDiffCard;
    return card(namespace, channel, release, change);
  }));
  element.classList.add('optional');
  return element;
}

/**
 * Returns the channels whose readers may use any of the keys. They get a write only through a rollout.
 * @param {string} namespace
 * @param {string[]} keys
 * @param {AbortSignal} signal
 */
export async function affectedChannels(namespace, keys, signal) {
  const viewScope = { namespace, path: commonFolder(keys), signal, caller: await get('whoami', { namespace }, signal) };
  const channels = (await usedChannels(viewScope))
    .filter((channel) => keys.some((key) => containsPath(channel.policy, key) && mayUse(channel, key)));
  return { viewScope, channels };
}

/**
 * Shows `successMessage`, such as "Reverted revision 41", after a write, and names the channels that don't serve the
 * write yet. Pass `reason`, the user's message for the write, only for a revert or restore: a dialog may then
 * offer to withdraw, undo or start a rollout. If the write repairs one channel, `origin` names it.
 * @param {string} namespace
 * @param {Change[]} changes
 * @param {string} successMessage
 * @param {string} [reason]
 * @param {string} [origin]
 */
export function announceWrite(namespace, changes, successMessage, reason, origin) {
  emit('change');
  toast(successMessage);
  offerRolloutAction(namespace, changes, successMessage, reason, origin)
    .catch(() => toast(`${successMessage}. Readers of a channel get it only in a rollout.`));
}

/**
 * Names the channels that lack a write. With `reason`, it also opens a dialog for the first of them, if that channel
 * has a stable release. The first case that applies chooses the dialog:
 * - The caller may not roll out: advice to ask a user who may.
 * - The stable release has the written values, as after reverting the candidate's change: Withdraw.
 * - The previous release has them, as after reverting the change of a completed rollout: Undo.
 * - A ConfigSet manages a written key: advice to make the change in git.
 * - Otherwise: start a new rollout.
 * @param {string} namespace
 * @param {Change[]} changes
 * @param {string} successMessage
 * @param {string} [reason]
 * @param {string} [origin]
 */
async function offerRolloutAction(namespace, changes, successMessage, reason, origin) {
  const hashAtStart = location.hash;
  const { viewScope, channels } = await affectedChannels(namespace, changes.map(({ key }) => key),
    new AbortController().signal);
  const behind = await channelsBehind(viewScope, channels, changes);
  if (behind.length === 0) return;
  const names = behind.map(({ channel }) => channel.name).join(', ');
  toast(`${successMessage}. Readers of channel ${names} don't have it yet.`);
  // Another channel may run a good change of the restored keys, so only the repaired one gets an offer.
  const offered = behind.find(({ channel }) => !origin || channel.name === origin);
  if (reason === undefined || !offered) return;

  const { channel, stableHasWrite } = offered;
  // An undo isn't offered for a held channel, which serves no release at all.
  const canUndo = channel.rollout?.state === 'completed' && !channel.held;
  const undoDeliversWrite = !stableHasWrite && canUndo && await hasWrite(viewScope, channel, channel.previous, changes);
  if (!channel.stable) return;
  // The requests above took time. Don't interrupt a user who has since left the page or opened another dialog.
  if (hashAtStart !== location.hash || document.querySelector('dialog[open]')) return;

  // The notice at the top of each dialog.
  const lead = notice('warn', `Readers of channel ${names} don't have this yet`,
    h('p', {}, `${successMessage}, but that changed only the stored keys.`));
  // A warning for each ConfigSet, a Kubernetes resource, that manages a written key and will overwrite the write.
  const owners = ownerNotices(changes);
  if (!mayRollOut(viewScope.caller, channel.policy)) {
    openDialog('The way back',
      [lead, h('p', {}, 'Ask somebody with the write right to undo the rollout, or to start one.')]);
  } else if (stableHasWrite || undoDeliversWrite) {
    endDialog(viewScope, channel, stableHasWrite ? 'withdraw' : 'undo', { lead: [lead, ...owners], reason });
  } else if (owners.length > 0) {
    openDialog('The way back is in git', [lead, ...owners]);
  } else {
    await startDialog(viewScope, channel, undefined, { lead, reason });
  }
  // Focus Cancel, so that the Enter key that published can't also confirm this dialog.
  const cancel = document.querySelector('dialog[open] .row.end > button');
  if (cancel instanceof HTMLElement) cancel.focus({ preventScroll: true });
}

/**
 * Returns the channels whose stable or candidate release lacks a write.
 * @param {ViewScope} viewScope @param {Channel[]} channels @param {Change[]} changes
 */
async function channelsBehind(viewScope, channels, changes) {
  const behind = [];
  for (const channel of channels) {
    const rollout = runningRollout(channel);
    const stableHasWrite = await hasWrite(viewScope, channel, channel.stable, changes);
    const candidateLacksWrite = rollout && !await hasWrite(viewScope, channel, rollout.release, changes);
    if (!stableHasWrite || candidateLacksWrite) behind.push({ channel, stableHasWrite });
  }
  return behind;
}

/**
 * Reports whether a release is known to have the values that a write stored.
 * @param {ViewScope} viewScope @param {Channel} channel @param {string | undefined} release @param {Change[]} changes
 */
async function hasWrite(viewScope, channel, release, changes) {
  if (!release) return false;
  const writtenKeys = changes.map(({ key }) => key);
  const onlyKey = writtenKeys.length === 1 ? writtenKeys[0] : undefined;
  const diff = await diffFromRelease(viewScope, channel, release, onlyKey).catch(() => undefined);
  // The store has the write, so a release has it if none of the written keys differ. A failed or incomplete diff can't
  // show that.
  if (!diff || diff.more) return false;
  return !diff.items.some(({ key }) => writtenKeys.includes(key));
}
