// Restores the live keys to a release.
import { keysOf } from '../lib/channels.js';
import { h } from '../lib/dom.js';
import { MAX_ITEMS } from '../lib/edit-store.js';
import { count } from '../lib/format.js';
import { post, postDryRun } from '../lib/http.js';
import { Problem } from '../lib/problem.js';
import { readChanges } from '../lib/releases.js';
import { may } from '../lib/rights.js';
import { revealEntry } from '../lib/store.js';
import { changeCard } from '../ui/change.js';
import { openDialog } from '../ui/dialog.js';
import { liveView } from '../ui/live.js';
import { button, field, notice, problemNotice, warningNotices } from '../ui/parts.js';
import { reviewRollback } from '../ui/tray.js';
import { affectedChannels, announceWrite } from './running.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {Sides} from '../lib/releases.js' */
/** @import {Change} from '../lib/store.js' */
/** On a channel's page, `origin` names that channel. @typedef {import('../lib/releases.js').ViewScope & {origin?: string}} ViewScope */

// A release is an immutable copy of some keys. The live keys are the keys as they are stored now. The tray holds the
// user's unpublished changes.

/**
 * Reports whether to use the rollback API. That takes a prefix, so for the key db/url it would also restore db/url2.
 * @param {ViewScope} viewScope
 * @param {Sides} part
 */
const usesRollback = ({ caller }, { prefix, key }) => !key && may(caller, 'rollback', prefix);

/**
 * Reports whether the caller may restore a prefix or key, either by a rollback or by ordinary writes.
 * @param {ViewScope} viewScope
 * @param {Sides} part
 */
const mayRestore = (viewScope, part) =>
  usesRollback(viewScope, part) || may(viewScope.caller, 'write', part.key ?? part.prefix);

/**
 * Returns a button for a prefix or key, or one for each layer, as far as the caller may restore them.
 * Layers are restored one by one, because other environments may share them.
 * @param {ViewScope} viewScope
 * @param {string} release
 * @param {Sides} sides
 * @param {Child} label for a prefix or key
 * @param {string[]} [offeredLayers] the layers that get a button, in this order
 */
export function restoreButtons(viewScope, release, sides, label, offeredLayers = sides.layers) {
  const layers = sides.key ? undefined : offeredLayers;
  const parts = layers?.map((prefix) => ({ prefix })) ?? [sides];
  return parts.filter((part) => mayRestore(viewScope, part)).map((part) => {
    // The last layer, such as prod/, is the environment's own. Earlier layers, such as base/, are labelled as shared.
    const sharing = part.prefix === sides.layers?.at(-1) ? '' : ' for every environment';
    return button(layers ? `Restore ${part.prefix}${sharing}` : label, () => restoreRelease(viewScope, release, part));
  });
}

/**
 * Returns the buttons that restore a channel's stable release after a withdrawal or an undo. Only a layer that still
 * differs gets one. The layers that the rollout changed come first, and an environment's own before a shared one.
 * @param {ViewScope} viewScope
 * @param {Channel} channel
 * @param {AbortSignal} signal ends the buttons' updates
 */
export function restoreChangedButtons(viewScope, { name, policy, stable = '', rollout }, signal) {
  /** @param {string} prefix @param {string} [to] a release, instead of the live keys */
  async function differs(prefix, to) {
    const { items, next } = await readChanges(viewScope.namespace, { prefix, from: stable, to }, undefined, signal);
    return items.length > 0 || Boolean(next);
  }
  async function changedLayers() {
    const byRollout = [];
    const afterwards = [];
    for (const layer of policy.layers ?? []) {
      // The node refuses a layer that the stable release lacks. There is nothing to restore it to.
      const isChanged = await differs(layer).catch((error) => (error.status === 400 ? false : Promise.reject(error)));
      if (!isChanged) continue;
      // The rollout's release may have been deleted.
      const wasRolledOut = await differs(layer, rollout?.release).catch(() => false);
      if (wasRolledOut) byRollout.unshift(layer);
      else afterwards.unshift(layer);
    }
    return [...byRollout, ...afterwards];
  }
  const draw = (/** @type {string[] | undefined} */ layers) =>
    h('div', { class: 'stack tight' },
      restoreButtons({ ...viewScope, origin: name }, stable, keysOf(policy), 'Restore the live keys', layers));
  if (!policy.layers) return draw(undefined);
  return liveView(signal, changedLayers, draw);
}

/**
 * Previews a rollback. For a single key, or without the rollback permission, it stages the changes in the tray
 * instead.
 * @param {ViewScope} viewScope
 * @param {string} release
 * @param {Sides} part the prefix or key to restore
 */
async function restoreRelease(viewScope, release, part) {
  const title = `Restore release ${release}`;
  try {
    const changed = usesRollback(viewScope, part)
      ? await confirmRollback(viewScope, release, part, title)
      : await stageRestore(viewScope, release, part);
    if (!changed) openDialog(title, h('p', {}, 'Nothing to restore: the live keys have the same values.'));
  } catch (error) {
    if (!viewScope.signal.aborted) openDialog(title, problemNotice(Problem.from(error)));
  }
}

/**
 * Opens the rollback dialog. Returns false if there is nothing to restore.
 * @param {ViewScope} viewScope
 * @param {string} toRelease
 * @param {Sides} part
 * @param {string} title
 */
async function confirmRollback({ namespace, signal, origin }, toRelease, { prefix }, title) {
  /** @type {{from: number, changes: Change[], next?: string, warnings: string[]}} */
  const { from, changes, next, warnings } = await postDryRun(`rollback/${namespace}`, { toRelease, prefix });
  const keys = changes.map(({ key }) => key);
  const { channels } = keys.length > 0 ? await affectedChannels(namespace, keys, signal) : { channels: [] };
  const others = channels.map(({ name }) => name).filter((name) => origin && name !== origin);
  // The user has left the page or opened another dialog. Returning true keeps the caller from opening one too.
  if (signal.aborted || document.querySelector('dialog[open]')) return true;
  if (changes.length === 0 && !next) return false;
  const reason = h('input', { required: true, value: `restore release ${toRelease}` });
  return openDialog(title, [
    h('p', { class: 'muted' },
      `This changes ${next ? 'more than these ' : ''}${count(changes.length, 'live key')} in one new revision. It moves no channel.`),
    others.length > 0 && notice('warn', `This also changes the stored keys of channel ${others.join(', ')}`,
      h('p', {}, 'Its readers keep what they have until its next rollout, which takes these values along.')),
    field('Reason', reason),
    ...warningNotices(warnings),
    ...changes.map((change) => changeCard({ ...change, after: change.after && { ...change.after, release: toRelease } },
      undefined, { labels: ['Live keys', toRelease] })),
  ], {
    label: 'Restore',
    async run() {
      // `from` is the previewed revision. It is the condition that keeps the rollback from undoing a change that the
      // user hasn't seen.
      await post(`rollback/${namespace}`, { from, toRelease, prefix, reason: reason.value });
      announceWrite(namespace, changes, `Restored release ${toRelease}`, reason.value, origin);
    },
  });
}

/**
 * Stages the release's values, and opens the tray. Returns false if there is nothing to restore.
 * @param {ViewScope} viewScope
 * @param {string} release
 * @param {Sides} part
 */
async function stageRestore({ namespace, signal, origin }, release, part) {
  const changes = [];
  let cursor;
  do {
    const page = await readChanges(namespace, { ...part, from: release }, cursor, signal);
    for (const { key, before, after } of page.items) {
      changes.push({
        key, before: await revealEntry(namespace, key, before), after: await revealEntry(namespace, key, after)
      });
    }
    cursor = page.next;
  // Above the limit, stage rejects all changes, so no restore is partial.
  } while (cursor && changes.length <= MAX_ITEMS);
  if (changes.length === 0) return false;
  // The diff leads from the release (`before`) to the live keys (`after`), so the restore reverses it.
  await reviewRollback(namespace, changes.map(({ key, before, after }) => ({
    namespace, key, base: after ?? null, value: before ?? null, kind: 'restore', note: `from release ${release}`,
    messages: [`restore release ${release}`], origin,
  })));
  return true;
}
