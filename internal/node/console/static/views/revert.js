// Reverts one revision. Where possible, the user reviews and publishes the revert in the tray like any other change.
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { Problem, get, postDryRun } from '../lib/http.js';
import { postWithMessage } from '../lib/publish.js';
import { may } from '../lib/rights.js';
import { stage, staged } from '../lib/tray.js';
import { changeCard } from '../ui/change.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { ownerNotices } from '../ui/owner.js';
import { field, notice, problemNotice, toast, warningNotices } from '../ui/parts.js';
import { openTray } from '../ui/tray.js';
import { announceWrite } from './running.js';
/** @import {Entry} from '../lib/store.js' */

/**
 * The dry run of a revert. `before` is the current entry, and `after` the entry to restore. After a conflict, `merged`
 * undoes the revision and keeps the later changes. If that merge is impossible, `refusal` gives the reason.
 * @typedef {{reason?: string, changed: number, conflicts?: number, changes: {key: string, conflict?: boolean,
 *   refusal?: string, before?: Entry, after?: Entry, merged?: Entry}[], warnings: string[]}} Preview
 */

/** How many characters of the original message a revert's message quotes. */
const MAX_QUOTED = 200;
const MAX_CARDS = 20;

/** @param {string} namespace @param {number} revision @param {string} [style] */
export function revertButton(namespace, revision, style) {
  const onclick = () => revert(namespace, revision).catch((error) =>
    openDialog(`Revert revision ${revision}`, problemNotice(Problem.from(error),
      error.status === 403 && h('p', {},
        'A revert needs rights on every key of the revision. To undo one key, roll it back under its History.'))));
  return h('button', { 'type': 'button', 'class': style, 'aria-label': `Revert revision ${revision}`, onclick },
    icon('undo'), 'Revert');
}

/**
 * Previews the revert, and stages it in the tray of unpublished changes if it fits there.
 * @param {string} namespace
 * @param {number} revision
 */
async function revert(namespace, revision) {
  const [preview, caller] = await Promise.all([
    /** @type {Promise<Preview>} */ (postDryRun(`revert/${namespace}`, { revision })),
    get('whoami', { namespace }),
  ]);
  // Don't interrupt a user who has opened another dialog during the requests.
  if (document.querySelector('dialog[open]')) return;
  const { changes, changed, reason } = preview;
  const message = reason ? `Revert "${[...reason].slice(0, MAX_QUOTED).join('')}"` : `Revert revision ${revision}`;
  // The tray can take the revert only if the preview is complete, the caller may write each key, and no key has
  // another kind of pending change.
  const fitsTray = changes.length === changed
    && changes.every(({ key }) => may(caller, 'write', key) && (staged(namespace, key)?.kind ?? 'revert') === 'revert');
  if (!fitsTray) {
    revertWithoutTray(namespace, revision, preview, message);
    return;
  }
  // `source` tells the tray where to fetch the value again after a reload: the key just before the reverted revision.
  // A merged value was never stored, so it has no source.
  stage(...changes.map(({ key, before, after, merged, conflict, refusal }) => ({
    namespace, key, base: before ?? null, value: merged ?? after ?? null, kind: /** @type {const} */ ('revert'),
    note: `of revision ${revision}${merged ? ', keeping later changes' : ''}`,
    source: after && !merged ? { key, revision: revision - 1 } : undefined, overwrites: conflict && !merged, refusal,
  })));
  // Preselect only the keys whose revert loses no later change.
  const only = changes.filter(({ conflict, merged }) => !conflict || merged).map(({ key }) => key);
  // stage drops changes that equal the stored value, so the tray may have none of them.
  if (changes.some(({ key }) => staged(namespace, key))) openTray(namespace, { message, only });
  else toast(`Nothing to revert: the keys have their values from before revision ${revision}`);
}

/**
 * Opens a dialog in which the node reverts all keys atomically, without the tray.
 * @param {string} namespace
 * @param {number} revision
 * @param {Preview} preview
 * @param {string} message
 */
function revertWithoutTray(namespace, revision, { changes, changed, conflicts = 0, warnings }, message) {
  const input = h('input', { value: message });
  async function run() {
    await postWithMessage(`revert/${namespace}`, { revision }, input.value);
    announceWrite(namespace, changes, `Reverted revision ${revision}`, input.value);
  }
  // The notice that says why the revert is impossible, or false. With a blocker, the dialog has no Revert button.
  const blocker = conflicts > 0 && notice('danger', `${count(conflicts, 'key')} changed again later`,
    h('p', {}, `Revert the later changes first, starting with ${changes[0].key}.`));
  openDialog(`Revert revision ${revision}`, [
    blocker || field('Message', input),
    h('p', { class: 'muted' }, `The revert changes ${count(changed, 'key')} in one revision.`,
      changed > MAX_CARDS && ` These are the first ${MAX_CARDS}.`),
    ...ownerNotices(changes),
    ...warningNotices(warnings),
    ...changes.slice(0, MAX_CARDS).map((change) =>
      changeCard({ ...change, namespace }, undefined, { labels: ['Stored', 'After the revert'] })),
  ], blocker ? undefined : { label: 'Revert', run });
}
