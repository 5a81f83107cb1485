// Previews a rollback, then applies exactly what the preview showed.
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { post, postDryRun } from '../lib/http.js';
import { Problem } from '../lib/problem.js';
import { may } from '../lib/rights.js';
import { folderOf, isPrefix, link } from '../lib/route.js';
import { readKey, valueAt, writeKey } from '../lib/store.js';
import { sameValue } from '../lib/value.js';
import { changeCard } from '../ui/change.js';
import { openDialog } from '../ui/dialog.js';
import { ownerNotices } from '../ui/owner.js';
import { field, problemNotice, warningNotices } from '../ui/parts.js';
import { announceWrite } from './running.js';
/** @import {Change} from '../lib/store.js' */
/** @import {Context} from './workspace.js' */

/**
 * A previewed rollback. `all` is the URL of the full comparison, if `changes` is only its first page.
 * @typedef {{changes: Change[], all?: string, takesReason: boolean, warnings: string[],
 *   apply: (reason: string) => Promise<unknown>}} Plan
 */

/** Reports whether the caller may use the rollback API on the path's folder. @param {Context} context */
const mayRollBack = ({ caller, path }) => ['rollback', 'read'].every((right) => may(caller, right, folderOf(path)));

/** Like mayRollBack, but for a single key the write permission is enough. @param {Context} context */
export const mayRestore = (context) =>
  mayRollBack(context) || (!isPrefix(context.path) && may(context.caller, 'write', context.path));

/**
 * Plans a prefix's rollback with a dry run. Applying it sends the previewed revision as the condition `from`.
 * @param {Context} context
 * @param {number} to
 * @returns {Promise<Plan>}
 */
async function planRollback({ namespace, path: prefix }, to) {
  const { from, changes, next, warnings } = await postDryRun(`rollback/${namespace}`, { to, prefix });
  return {
    changes, warnings, takesReason: true, all: next && link('compare', namespace, prefix, { from, to: String(to) }),
    apply: (reason) => post(`rollback/${namespace}`, { from, to, prefix, reason }),
  };
}

/**
 * Plans the rollback of one key. The rollback API records a reason, but takes a prefix: db/url also matches db/url2.
 * So the plan is a plain write if the API's dry run changes another key, or fails.
 * @param {Context} context
 * @param {number} to
 * @returns {Promise<Plan>}
 */
async function planKey(context, to) {
  const { namespace, path: key } = context;
  const rollback = mayRollBack(context) && await planRollback(context, to).catch(() => undefined);
  if (rollback && !rollback.all && rollback.changes.every((change) => change.key === key)) return rollback;
  const [before, after] = await Promise.all([readKey(namespace, key), valueAt(namespace, key, String(to))]);
  // Writes the old value, on condition that the key is still at the previewed revision (0 if it doesn't exist).
  // Like a rollback, it is never refused as harmful.
  const write = async (/** @type {{dryRun: boolean}} */ { dryRun }) =>
    after && writeKey(namespace, key, after, before?.revision ?? 0, { dryRun, force: true });
  // A dry run, so that an error or a warning appears before the user confirms.
  const tried = await write({ dryRun: true });
  return {
    changes: sameValue(before, after) ? [] : [{ key, before, after }], takesReason: false,
    warnings: tried?.warnings ?? [], apply: () => write({ dryRun: false })
  };
}

/**
 * Opens the dialog that previews and confirms a rollback to the revision `to`.
 * @param {Context} context
 * @param {number} to
 */
export async function confirmRestore(context, to) {
  const title = `Roll back to revision ${to}`;
  const planning = isPrefix(context.path) ? planRollback(context, to) : planKey(context, to);
  const plan = await planning.catch(Problem.from);
  // Planning took time. Don't interrupt a user who has since left the page or opened another dialog.
  if (context.signal.aborted || document.querySelector('dialog[open]')) return undefined;
  if (plan instanceof Problem) return openDialog(title, problemNotice(plan));
  if (plan.changes.length === 0) {
    return openDialog(title, h('p', {}, 'Nothing to roll back: the current values are the same.'));
  }
  const reason = h('input', { required: true, placeholder: 'Shown in the history' });
  return openDialog(title, [
    h('p', { class: 'muted' },
      `This keeps revision ${to} and undoes every later change. To undo revision ${to} itself, use Revert.`),
    h('p', { class: 'muted' },
      `It changes ${plan.all ? 'more than ' : ''}${count(plan.changes.length, 'key')} in one new revision, and keeps the history.`),
    plan.takesReason && field('Message', reason),
    ...ownerNotices(plan.changes),
    ...warningNotices(plan.warnings),
    ...plan.changes.map((change) => changeCard(change, undefined, { labels: ['Stored', 'After the rollback'] })),
    plan.all && h('a', { href: plan.all }, 'See all changes'),
  ], {
    label: 'Roll back',
    async run() {
      await plan.apply(reason.value);
      announceWrite(context.namespace, plan.changes, `Rolled back to revision ${to}`, reason.value);
    },
  });
}
