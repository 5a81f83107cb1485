// Shows the user's edit next to a conflicting write. None of the buttons writes to the store.
import { h } from '../lib/dom.js';
import { mergedText } from '../lib/edit-store.js';
import { changeCard } from '../ui/change.js';
import { bidiText, button, notice } from '../ui/parts.js';
/** @import {Draft} from '../lib/edit-store.js' */
/** @import {Entry} from '../lib/store.js' */

/**
 * Returns the panel. `theirs` is null after a deletion. `resolve` gets the draft with which to continue.
 * @param {Draft} mine
 * @param {Entry | null} theirs
 * @param {(draft: Draft) => void} resolve
 * @param {() => void} discard
 */
export function conflictPanel(mine, theirs, resolve, discard) {
  // `base` is the stored entry that the edit started from. Making `theirs` the base resolves the conflict, because
  // the edit is then published on top of their write.
  const { key, base } = mine;
  const text = mergedText(base, mine, theirs);
  const mergedDraft = text !== undefined && { ...mine, text, base: theirs };
  const source = theirs && h('span', { class: 'muted small' },
    ` · revision ${theirs.revision}`, theirs.by && [' by ', bidiText(theirs.by)]);
  return h('section', { 'class': 'stack', 'aria-label': 'Conflict' },
    notice('warn', `Someone else ${theirs ? 'wrote' : 'deleted'} this key first`,
      h('p', {}, mergedDraft
        ? 'You changed different lines. Merge both changes, and review the result.'
        : 'Copy what you need from their change into the editor. Then keep your version.'),
      h('div', { class: 'row' },
        mergedDraft && button('Merge both', () => resolve(mergedDraft), 'primary'),
        button('Keep my version', () => resolve({ ...mine, base: theirs })),
        button('Discard my edit', discard))),
    h('div', { class: 'pair' },
      changeCard({ key, before: base, after: theirs }, [h('strong', {}, 'Their change'), source]),
      changeCard({ key, before: base, after: mine }, h('strong', {}, 'Your change'))));
}
