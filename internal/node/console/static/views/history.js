// The timeline of a key, a prefix or a namespace. New revisions appear as they commit.
import { fill, h } from '../lib/dom.js';
import { childController } from '../lib/events.js';
import { get } from '../lib/http.js';
import { may, scopes } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { readChange, readHistory, valueOf } from '../lib/store.js';
import { setVisitState, visitState } from '../lib/visit.js';
import { changeCard } from '../ui/change.js';
import { icon } from '../ui/icons.js';
import { pagedList } from '../ui/list.js';
import { liveView } from '../ui/live.js';
import {
  avatar, badge, bidiText, button, byline, emptyState, linkButton, noAccess, permissionBadge
} from '../ui/parts.js';
import { changesBetween } from './compare.js';
import { confirmRestore, mayRestore } from './restore.js';
import { revertButton } from './revert.js';
import { valueCard } from './value.js';
/** @import {Context} from './workspace.js' */

/**
 * @typedef {{revision: number, time: string, by?: string, reason?: string, version?: number,
 *   changes: {key: string, deleted?: boolean}[], changed: number}} Revision
 */

const PAGE_SIZE = 50;
const KEYS_SHOWN = 3;

/**
 * Returns the timeline. A caller who may read only parts of a prefix gets links to their histories instead.
 * @param {Context} context
 */
export function historyView(context) {
  const { namespace, path, query, caller, signal, actions } = context;
  if (!may(caller, 'read', path)) {
    const parts = isPrefix(path) ? scopes(caller, 'read', path) : [];
    return parts.length === 0
      ? noAccess('read')
      : emptyState('clock', 'Choose a history', 'You may read these keys and prefixes.',
        parts.map((scope) =>
          h('p', {}, h('a', { class: 'mono', href: link('history', namespace, scope) }, bidiText(scope)))));
  }
  fill(actions, !mayRestore(context) && permissionBadge(isPrefix(path) ? 'rollback' : 'write'),
    linkButton('Compare revisions', link('compare', namespace, path)));
  // If the URL has a revision, the list starts there.
  const start = Number(query.get('revision'));
  // A prefix's cursor is exclusive, and a key's cursor is inclusive.
  const firstCursor = start > 0 ? String(isPrefix(path) ? start + 1 : start) : undefined;
  const hint = start > 0 && h('p', { class: 'muted' },
    `Revision ${start} and earlier. `, h('a', { href: link('history', namespace, path) }, 'Show the latest'));
  // The timeline of a prefix ends where pruning begins, but the store keeps each key's last writes beyond that.
  const olderChanges = isPrefix(path) && h('p', { class: 'muted small' },
    'For older changes, open a key\'s own History. It may still have the key\'s last writes.');
  return [hint, h('div', { class: 'card table' }, pagedList(signal, {
    style: 'rows timeline',
    load: (cursor) => loadPage(context, cursor ?? firstCursor),
    id: ({ revision, time }) => `${revision} ${time}`,
    row: (item, lifetime) => row({ ...context, signal: lifetime }, item),
    empty: emptyState('clock', 'No history', 'Changes appear here as they happen. The store prunes old revisions.'),
  })), olderChanges];
}

/**
 * Loads one page of a prefix's revisions, or of a key's versions in the same form.
 * @param {Context} context
 * @param {string} [cursor]
 * @returns {Promise<{items: Revision[], next?: unknown}>}
 */
async function loadPage({ namespace, path, signal }, cursor) {
  if (isPrefix(path)) {
    const { revisions, next } = await get(`revisions/${namespace}`,
      { prefix: path, before: cursor, limit: PAGE_SIZE }, signal);
    return { items: revisions, next };
  }
  const { entries, next } = await readHistory(namespace, path, PAGE_SIZE, cursor);
  const items = entries.map(({ revision, time, by, reason, version, op }) =>
    ({ revision, time, by, reason, version, changes: [{ key: path, deleted: op === 'delete' }], changed: 1 }));
  return { items, next };
}

/**
 * Draws one revision. Its diff and buttons load when the user expands it.
 * @param {Context} context
 * @param {Revision} item
 */
function row(context, { revision, time, by, reason, version, changes, changed }) {
  const { namespace, path, query, caller, signal } = context;
  const [first] = changes;
  const keys = h('span', { class: 'mono' },
    changes.slice(0, KEYS_SHOWN).flatMap(({ key }, i) => [i > 0 && ', ', bidiText(key.slice(path.length))]),
    changed > KEYS_SHOWN && ` and ${changed - KEYS_SHOWN} more`);
  const subject = isPrefix(path) ? keys : version !== undefined && `Version ${version}`;
  const body = h('div', { class: 'stack revision-body' });
  const linked = query.get('revision') === String(revision);
  // visitState remembers the rows that the user expanded. Until then, only the URL's revision is expanded.
  const details = h('details', { open: visitState('open')?.includes(revision) ?? linked },
    h('summary', {}, icon('chevron'), avatar(by),
      h('span', { class: 'stack' },
        h('span', { class: 'row' }, h('strong', {}, reason ? bidiText(reason) : subject),
          changed === 1 && first.deleted && badge('deleted', 'danger')),
        h('span', { class: 'muted small keys' }, byline(by, time), reason && subject && [' · ', subject])),
      h('span', { class: 'muted small' }, `revision ${revision}`)),
    body);
  // Aborts when the row collapses, so that its diff stops reloading.
  let opened = childController(signal);
  details.addEventListener('toggle', () => {
    if (signal.aborted) return;
    opened.abort();
    opened = childController(signal);
    const others = /** @type {number[]} */ (visitState('open') ?? []).filter((other) => other !== revision);
    setVisitState('open', details.open ? [...others, revision] : others);
    // "Roll back to here" undoes every later revision. Revert undoes only this one.
    const restorable = mayRestore(context) && (isPrefix(path) || !first.deleted);
    const revertible = changes.every(({ key }) => may(caller, 'write', key) || may(caller, 'rollback', key));
    fill(body, details.open && [
      h('div', { class: 'row' },
        revertible && revertButton(namespace, revision),
        restorable && button('Roll back to here', () => confirmRestore(context, revision), 'quiet'),
        linkButton('Compare with current', link('compare', namespace, path, { from: String(revision) }), 'quiet')),
      changesOf({ ...context, signal: opened.signal }, revision),
    ]);
  });
  return h('li', {}, details);
}

/** Shows the changes that one revision made to the key or prefix. @param {Context} context @param {number} revision */
function changesOf(context, revision) {
  const { namespace, path: key, signal } = context;
  if (isPrefix(key)) return changesBetween(context, String(revision - 1), String(revision));
  return liveView(signal, () => readChange(namespace, key, revision), ([version, previous]) => {
    const after = valueOf(version);
    // Version 1 created the key, so its diff needs no predecessor. For any other version, a missing predecessor was
    // pruned.
    if (previous || after?.version === 1) return changeCard({ key, before: valueOf(previous), after });
    return [
      h('p', { class: 'muted' }, 'The store has pruned the earlier versions.'), after && valueCard({ ...after, key })
    ];
  });
}
