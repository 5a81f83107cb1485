// Shows the diff of a change to an access document, and then saves it. A change is a function, so that it can be
// applied again after a concurrent write.
import { formatRules, keepsAccess, readRules, sameJSON, writeRules } from '../lib/access.js';
import { fill, h } from '../lib/dom.js';
import { emit } from '../lib/events.js';
import { Problem } from '../lib/problem.js';
import { heartbeat } from '../lib/session.js';
import { changeCard } from '../ui/change.js';
import { keepOpen, openDialog } from '../ui/dialog.js';
import { button, notice, toast } from '../ui/parts.js';
/** @import {Rules} from '../lib/access.js' */
/** @import {Child} from '../lib/dom.js' */

/**
 * A change. `apply` modifies a copy of the newest document, and must be idempotent.
 * `effect` describes the consequence for callers. `unmatched` describes the names that match nothing. `saved` runs
 * after the write.
 * @typedef {{apply: (rules: Rules, now: number) => void, effect?: string | false, unmatched?: string[],
 *   saved?: () => void}} Edit
 */

/**
 * Asks for the fields of a change, and then shows its review.
 * @param {string} namespace
 * @param {string} title
 * @param {Child} fields
 * @param {() => Edit | Promise<Edit>} read
 */
export function openForm(namespace, title, fields, read) {
  async function run() {
    const edit = await read();
    const plan = await planEdit(namespace, edit);
    if (!dialog.open) return;
    dialog.close(); // Close first, so that the focus returns to the page after the review.
    review(namespace, title, edit, plan, () => openForm(namespace, title, fields, read));
  }
  const dialog = keepOpen(openDialog(title, fields, { label: 'Review', run }));
  dialog.classList.add('access-form');
}

/**
 * Opens the review of a change that needs no form.
 * @param {string} namespace
 * @param {string} title
 * @param {Edit} edit
 */
export function openReview(namespace, title, edit) {
  planEdit(namespace, edit).then((plan) => review(namespace, title, edit, plan), (error) => {
    const problem = Problem.from(error);
    openDialog(title, notice('danger', problem.title, h('p', {}, problem.message)));
  });
}

/**
 * Applies an edit to the newest document, and checks the result with a dry run. Returns null if nothing changes.
 * @param {string} namespace
 * @param {Edit} edit
 */
async function planEdit(namespace, edit) {
  const { rules: before, etag, now } = await readRules(namespace);
  const after = structuredClone(before);
  edit.apply(after, now);
  if (sameJSON(before, after)) return null;
  // `true` makes the write a dry run. Below, `locksOut` means that the caller would lose the permission `access`.
  await writeRules(namespace, after, etag, true);
  return { before, after, etag, locksOut: !await keepsAccess(namespace, after) };
}

/**
 * Opens the dialog that shows the diff and saves it. After a conflict, it shows the new diff for confirmation.
 * @param {string} namespace
 * @param {string} title
 * @param {Edit} edit
 * @param {Awaited<ReturnType<typeof planEdit>>} initialPlan
 * @param {() => void} [back]
 */
function review(namespace, title, edit, initialPlan, back) {
  if (!initialPlan) return toast('Nothing to change');
  let plan = initialPlan;
  const content = h('div', { class: 'stack' });
  function draw() {
    const [before, after] = [plan.before, plan.after]
      .map((rules) => ({ type: 'application/yaml', text: formatRules(rules) }));
    fill(content,
      changeCard({ namespace: '', key: 'access', before, after }, `Access to ${namespace || 'the cluster'}`,
        { labels: ['Now', 'After saving'] }),
      edit.unmatched?.map((text) => notice('danger', 'This matches nothing', h('p', {}, text))),
      edit.effect && notice('warn', edit.effect),
      plan.locksOut && notice('danger', 'This change locks you out.',
        h('p', {}, 'You lose the right to change these rules. Only another admin can give it back.'),
        h('label', { class: 'row' }, h('input', { type: 'checkbox', required: true }), 'Lock me out')));
  }
  async function run() {
    try {
      await writeRules(namespace, plan.after, plan.etag);
    } catch (error) {
      // 412 means that the document has changed since the review.
      if (Problem.from(error).status !== 412) throw error;
      // null means that the change is already stored, as after a lost response.
      const next = await planEdit(namespace, edit);
      if (next) {
        plan = next;
        draw();
        // Throwing keeps the dialog open, and shows this message in it.
        throw new Problem({
          status: 409, retryable: true, title: 'Somebody else changed the rules meanwhile',
          detail: 'Nothing was saved. The diff now shows your change on top of theirs. Check it, and save again.',
        });
      }
    }
    await heartbeat(); // The change may concern the user's own access.
    emit('change');
    toast('Saved');
    dialog.close();
    edit.saved?.();
  }
  draw();
  const dialog = openDialog(`${title}: review`, content, { label: 'Save', run });
  if (back) {
    dialog.querySelector('.row.end')?.prepend(button('Back', () => {
      dialog.close();
      back();
    }, 'quiet'));
  }
}
