// One pending change in the tray: its checkbox, its diff, its findings, and the buttons that resolve a conflict.
import { h, refill } from '../lib/dom.js';
import { mergedText } from '../lib/edit-store.js';
import { link } from '../lib/route.js';
import { edits } from '../lib/tray.js';
import { isText } from '../lib/value.js';
import { changeCard } from '../ui/change.js';
import { icon } from '../ui/icons.js';
import { ownerNotice, ownerOf } from '../ui/owner.js';
import { author, bidiText, button, notice } from '../ui/parts.js';
import { pendingCard } from '../ui/tray.js';
/** @import {Finding} from '../lib/publish.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Item} from '../lib/edit-store.js' */

// The tray holds unpublished changes. An item's `base` is the stored entry that the change started from. A finding is
// an error or warning from the node's check of the change.

/** @type {Record<string, string>} */
const TITLES = {
  syntax: 'Invalid syntax', schema: 'Schema violation', render: 'This breaks a render', unchecked: 'Not fully checked',
  field: 'Check this change', harm: 'This would harm readers',
};

/**
 * Returns an item's card, and a function that shows check results on it.
 * @param {Item} item
 * @param {() => void} closeDrawer closes the drawer
 */
export function itemCard(item, closeDrawer) {
  // The drawer has tried to restore the item, so it is stripped only if the node has denied the read.
  const { namespace, key, base, value, kind, note, stripped } = item;
  // A reload drops a value that may be sensitive. A deletion has null instead.
  const valueWasDropped = value === undefined && !stripped;
  const box = h('input', { type: 'checkbox', disabled: stripped || valueWasDropped });
  box.addEventListener('change', () => edits.setTicked(item, box.checked));
  const title = h('span', { class: 'row' }, h('label', { class: 'tick' }, box, h('code', {}, bidiText(key))),
    (note || !['edit', 'delete'].includes(kind)) && h('span', { class: 'muted small' }, kind, note && ' ', note));
  const element = pendingCard(item, title);
  const notes = h('div', { class: 'stack tight notes' });
  const cardHead = element.children[0];
  const editable = valueWasDropped || (value && isText(value));
  cardHead.append(h('span', { class: 'row tools' },
    editable && h('a', {
      'class': 'button quiet', 'href': link('edit', namespace, key), 'aria-label': `Edit ${key}`, 'onclick': closeDrawer
    }, icon('edit')),
    h('button', {
      'type': 'button', 'class': 'quiet', 'aria-label': `Discard ${key}`, 'onclick': () => edits.discard([item])
    }, icon('trash'))));
  cardHead.after(notes);

  let drawnState = '';
  /**
   * Shows the item's findings and conflict. `theirs` is null if the key was deleted, and undefined without a
   * conflict.
   * @param {Finding[]} findings
   * @param {Entry | null | undefined} theirs the current entry, if it isn't the item's base
   */
  function annotate(findings, theirs) {
    box.checked = !item.skipped && !box.disabled;
    element.classList.toggle('skipped', !box.checked);
    const state = JSON.stringify([findings, item.skipped, theirs === undefined, theirs?.revision]);
    if (state === drawnState) return;
    drawnState = state;
    // An owner is a ConfigSet, a Kubernetes resource, that manages the key and overwrites other writes.
    const owner = findings.find((finding) => finding.kind === 'owner');
    const configSet = owner?.configSet ?? ownerOf(base);
    const otherFindings = findings.filter((finding) => !['owner', 'conflict'].includes(finding.kind));
    refill(notes,
      stripped && notice('danger', "This change can't be published", h('p', {}, 'You may no longer read its values.')),
      item.skipped === 'aside' && notice('warn', 'Unticked, so that the way back is published alone',
        h('p', {}, 'It is ticked again afterwards.')),
      valueWasDropped && notice('warn', 'The reload dropped this value',
        h('p', {}, "The browser stores no value that is too large, may be sensitive, or that you couldn't read. Enter it again.")),
      // `overwrites` marks a revert that would also undo a later change. `refusal` says why they can't be separated.
      item.overwrites && notice('warn', 'This key changed again later', h('p', {},
        `The changes can't be separated: ${item.refusal ?? 'they overlap'}. Tick it only if you also want to undo the later one.`)),
      configSet ? ownerNotice(configSet) : owner && notice('warn', owner.message),
      theirs !== undefined && conflict(item, theirs),
      otherFindings.map(findingNotice));
  }
  return { element, annotate, stripped };
}

/** @param {Finding} finding */
function findingNotice({ kind, severity, line, message }) {
  const title = TITLES[kind] ?? 'Warning';
  const place = line ? ` in line ${line}` : '';
  return notice(severity === 'error' ? 'danger' : 'warn', title + place, h('p', {}, message));
}

/** Shows a conflicting write, and the choices that resolve it. @param {Item} item @param {Entry | null} theirs */
function conflict(item, theirs) {
  const { namespace, key, base, value } = item;
  // Repeat a revert or promotion instead of merging it. Both match list items by identity, which a line merge can't
  // do.
  const repeatable = Boolean(item.reverts) || item.kind === 'promotion';
  const text = repeatable ? undefined : mergedText(base, value, theirs);
  // An item that was built on another one may also hold typed text.
  const toRepeat = item.over ? 'each of your changes of this key' : `the ${item.reverts ? 'revert' : item.kind}`;
  return h('section', { 'class': 'stack tight', 'aria-label': `Conflict in ${key}` },
    notice('danger', `Someone else ${theirs ? 'wrote' : 'deleted'} this key first`,
      repeatable && h('p', {}, `To get both changes, keep their version and repeat ${toRepeat}.`),
      h('div', { class: 'row' },
        text !== undefined && button('Merge both', () => edits.rebase(item, theirs, text)),
        button('Keep my version', () => edits.rebase(item, theirs)),
        button('Keep their version', () => edits.discard([item])))),
    changeCard({ namespace, key, before: base, after: theirs },
      h('strong', {}, theirs?.by ? ['Change by ', author(theirs.by)] : 'Their change')));
}
