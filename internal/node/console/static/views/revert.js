// Reverts one revision. Where possible, the user reviews and publishes the revert in the tray like any other change.
import { h } from '../lib/dom.js';
import { editOnNode } from '../lib/fields.js';
import { count } from '../lib/format.js';
import { get, messageHeader, post, postDryRun } from '../lib/http.js';
import { Problem } from '../lib/problem.js';
import { covers, may } from '../lib/rights.js';
import { currentRoute } from '../lib/route.js';
import { readChange, revealEntry, valueOf } from '../lib/store.js';
import { proposeRevert } from '../lib/transaction.js';
import { edits, startingPoint } from '../lib/tray.js';
import { changeCard } from '../ui/change.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { ownerNotices } from '../ui/owner.js';
import { bidiText, field, notice, problemNotice, warningNotices } from '../ui/parts.js';
import { reviewRollback } from '../ui/tray.js';
import { announceWrite } from './running.js';
/** @import {Revert, RevertedKey} from '../lib/transaction.js' */

/**
 * The dry run of a revert.
 * @typedef {{reason?: string, changed: number, conflicts?: number, changes: RevertedKey[], warnings: string[]}} Preview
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
  const { path } = currentRoute();
  const [preview, caller] = await Promise.all([
    /** @type {Promise<Preview>} */ (postDryRun(`revert/${namespace}`, { revision })),
    get('whoami', { namespace }),
  ]);
  // Don't interrupt a user who has opened another dialog during the requests.
  if (document.querySelector('dialog[open]')) return;
  const { changes, changed, reason } = preview;
  const message = reason ? `Revert "${[...reason].slice(0, MAX_QUOTED).join('')}"` : `Revert revision ${revision}`;
  const warning = otherKeysNotice(preview, path);
  const stage = () => stageRevert(namespace, revision, changes, message);
  // The tray can take the revert only if the preview is complete, and the caller may write each key.
  if (changes.length !== changed || !changes.every(({ key }) => may(caller, 'write', key))) {
    revertWithoutTray(namespace, revision, preview, message, warning);
  } else if (warning) {
    openDialog(`Revert revision ${revision}`, warning, { label: `Revert ${count(changed, 'key')}`, run: stage });
  } else await stage();
}

/** Warns if a revert changes keys that the page of `path` doesn't show. @param {Preview} preview @param {string} path */
function otherKeysNotice({ changes, changed }, path) {
  const others = changes.filter(({ key }) => !covers(path, key)).length;
  const amount = `${changes.length < changed ? 'at least ' : ''}${count(others, 'other key')}`;
  return others > 0 && notice('warn', `This also reverts ${amount}`,
    h('p', {}, 'A revert undoes the whole revision. To change only ', h('code', {}, bidiText(path)),
      ', use "Roll back to here" under its History.'));
}

/** @param {string} namespace @param {number} revision @param {RevertedKey[]} changes @param {string} message */
async function stageRevert(namespace, revision, changes, message) {
  /** @type {Revert} */
  const request = {
    namespace, revision, message,
    readWritten: async (key) => revealEntry(namespace, key, valueOf((await readChange(namespace, key, revision))[0])),
    undo: (key, target, undo) =>
      editOnNode(namespace, key, target, { undo }).then((result) => (typeof result === 'string' ? undefined : result)),
  };
  const proposals = [];
  for (const change of changes) {
    await startingPoint(namespace, change.key); // This fetches what a reload has dropped.
    proposals.push(await proposeRevert(edits, request, change) ?? []);
  }
  await reviewRollback(namespace, proposals.flat());
}

/**
 * Opens a dialog in which the node reverts all keys atomically, without the tray.
 * @param {string} namespace
 * @param {number} revision
 * @param {Preview} preview
 * @param {string} message
 * @param {HTMLElement | false} warning
 */
function revertWithoutTray(namespace, revision, { changes, changed, conflicts = 0, warnings }, message, warning) {
  const input = h('input', { value: message });
  async function run() {
    await post(`revert/${namespace}`, { revision }, { headers: messageHeader(input.value) });
    announceWrite(namespace, changes, `Reverted revision ${revision}`, input.value);
  }
  // The notice that says why the revert is impossible, or false. With a blocker, the dialog has no Revert button.
  const blocker = conflicts > 0 && notice('danger', `${count(conflicts, 'key')} changed again later`,
    h('p', {}, `Revert the later changes first, starting with ${changes[0].key}.`));
  openDialog(`Revert revision ${revision}`, [
    warning,
    blocker || field('Message', input),
    h('p', { class: 'muted' }, `The revert changes ${count(changed, 'key')} in one revision.`,
      changed > MAX_CARDS && ` These are the first ${MAX_CARDS}.`),
    ...ownerNotices(changes),
    ...warningNotices(warnings),
    ...changes.slice(0, MAX_CARDS).map((change) =>
      changeCard({ ...change, namespace }, undefined, { labels: ['Stored', 'After the revert'] })),
  ], blocker ? undefined : { label: 'Revert', run });
}
