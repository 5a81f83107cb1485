// Adds changes to the tray, which holds the user's unpublished changes, and opens its drawer.
import { h } from '../lib/dom.js';
import { Problem } from '../lib/problem.js';
import { useStyle } from '../lib/style.js';
import { edits } from '../lib/tray.js';
import { changeCard } from './change.js';
import { openDialog } from './dialog.js';
import { bidiText, problemNotice, toast } from './parts.js';
/** @import {Child} from '../lib/dom.js' */
/** @import {Item, Proposal} from '../lib/edit-store.js' */

const MAX_CARDS = 5;

// Load the drawer at startup, so that it can still open while the node is down.
const loaded = Promise.all([import('../views/tray.js').catch(() => undefined), useStyle('tray')]);

/** @param {string} namespace */
export async function openTray(namespace) {
  const [drawer] = await loaded;
  if (drawer) drawer.showTray(namespace);
  else toast("The tray didn't load. Check the connection, and reload the page.");
}

/** Returns an item's card, with a diff if the item has its contents. @param {Item} item @param {Child} title */
export function pendingCard(item, title) {
  if (item.stripped || item.value === undefined) {
    return h('div', { class: 'card change' }, h('div', { class: 'card-head row spread' }, title));
  }
  return changeCard({ ...item, before: item.base, after: item.value }, title,
    { labels: ['Stored', 'After publishing'], sensitive: edits.hasSensitiveValue(item) });
}

/**
 * Adds changes to the tray, and returns whether it did. It asks before it replaces a pending change.
 * @param {Proposal[]} proposals
 * @returns {Promise<boolean>}
 */
export async function stageOrAsk(proposals) {
  const replaced = edits.replacedBy(proposals);
  if (replaced.length === 0) {
    try {
      edits.stage(proposals);
      return true;
    } catch (error) {
      openDialog('Nothing was added', problemNotice(Problem.from(error)));
      return false;
    }
  }
  let isStaged = false;
  const dialog = openDialog('Replace your pending change?', [
    h('p', {}, `This would replace your unpublished change of ${replaced.map(({ key }) => key).join(', ')}.`),
    ...replaced.slice(0, MAX_CARDS).map((item) => pendingCard(item, h('code', {}, bidiText(item.key)))),
  ], {
    label: 'Replace',
    danger: true,
    run() {
      edits.stage(proposals, replaced);
      isStaged = true;
    },
  });
  // The Enter key that made the change must not also answer the question.
  /** @type {HTMLElement} */ (dialog.querySelector('.row.end > button')).focus();
  return new Promise((resolve) => dialog.addEventListener('close', () => resolve(isStaged)));
}

/**
 * Stages a rollback, and opens the drawer with only such changes ticked. A revert that would undo a later change stays
 * unticked.
 * @param {string} namespace @param {Proposal[]} proposals
 */
export async function reviewRollback(namespace, proposals) {
  if (!await stageOrAsk(proposals)) return;
  // The tray drops a change that equals the stored value, so it may have dropped all proposals.
  if (edits.items(namespace).some(({ messages }) => messages)) {
    edits.setOthersAside(namespace);
    openTray(namespace);
  } else toast('Nothing to take back: the keys have those values already');
}
