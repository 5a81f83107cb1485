// The timeline of a key, a prefix or a namespace. New revisions appear as they commit.
import { fill, h } from '../lib/dom.js';
import { childOf } from '../lib/events.js';
import { get } from '../lib/http.js';
import { may, scopes } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { readChange, readHistory, valueOf } from '../lib/store.js';
import { changeCard } from '../ui/change.js';
import { icon } from '../ui/icons.js';
import { pagedList } from '../ui/list.js';
import { live } from '../ui/live.js';
import { badge, button, emptyState, isolated, linkButton, needs, noAccess, timestamp } from '../ui/parts.js';
import { changesBetween } from './compare.js';
import { confirmRestore, mayRestore } from './restore.js';
import { valueCard } from './value.js';
/** @import {Context} from './workspace.js' */

/**
 * @typedef {{revision: number, time: string, by?: string, reason?: string, version?: number,
 *   changes: {key: string, deleted?: boolean}[], changed: number}} Revision
 */

const PAGE_SIZE = 50;

/** @param {Context} context */
export function historyView(context) {
  const { namespace, path, caller, signal, actions } = context;
  if (!may(caller, 'read', path)) {
    const parts = isPrefix(path) ? scopes(caller, 'read', path) : [];
    return parts.length === 0 ? noAccess('read') : emptyState('clock', 'Choose a history', 'You may read these keys and prefixes.',
      parts.map((scope) => h('p', {}, h('a', { class: 'mono', href: link('history', namespace, scope) }, isolated(scope)))));
  }
  fill(actions, !mayRestore(context) && needs(isPrefix(path) ? 'rollback' : 'write'), linkButton('Compare revisions', link('compare', namespace, path)));
  return h('div', { class: 'card table' }, pagedList(signal, {
    style: 'rows timeline',
    load: (cursor) => loadPage(context, cursor),
    id: ({ revision }) => revision,
    row: (item, life) => row({ ...context, signal: life }, item),
    empty: emptyState('clock', 'No history', 'Changes appear here as they happen. The store prunes old revisions.'),
  }));
}

/** @param {Context} context @param {string} [cursor] @returns {Promise<{items: Revision[], next?: unknown}>} */
async function loadPage({ namespace, path, signal }, cursor) {
  if (isPrefix(path)) {
    const { revisions, next } = await get(`revisions/${namespace}`, { prefix: path, before: cursor, limit: PAGE_SIZE }, signal);
    return { items: revisions, next };
  }
  const { entries, next } = await readHistory(namespace, path, PAGE_SIZE, cursor);
  const items = entries.map(({ revision, time, by, reason, version, op }) =>
    ({ revision, time, by, reason, version, changes: [{ key: path, deleted: op === 'delete' }], changed: 1 }));
  return { items, next };
}

/** @param {Context} context @param {Revision} item */
function row(context, { revision, time, by, reason, version, changes: [first], changed }) {
  const { namespace, path, signal } = context;
  const body = h('div', { class: 'stack revision-body' });
  const details = h('details', {},
    h('summary', {}, icon('chevron'),
      h('span', { class: 'stack' },
        h('span', { class: 'row' },
          version ? h('strong', {}, `Version ${version}`) : h('strong', { class: 'mono' }, isolated(first.key)),
          first.deleted && badge('deleted', 'danger'), changed > 1 && badge(`and ${changed - 1} more`),
          reason && h('q', {}, isolated(reason))),
        h('span', { class: 'muted small' }, timestamp(time), by && [' · ', isolated(by)])),
      badge(`revision ${revision}`)),
    body);
  let opened = childOf(signal);
  details.addEventListener('toggle', () => {
    opened.abort();
    opened = childOf(signal);
    const restorable = mayRestore(context) && (isPrefix(path) || !first.deleted);
    fill(body, details.open && [
      h('div', { class: 'row' },
        restorable && button([icon('undo'), 'Restore this revision'], () => confirmRestore(context, revision)),
        linkButton('Compare with current', link('compare', namespace, path, { from: String(revision) }))),
      changesOf({ ...context, signal: opened.signal }, revision),
    ]);
  });
  return h('li', {}, details);
}

/** @param {Context} context @param {number} revision */
function changesOf(context, revision) {
  const { namespace, path: key, signal } = context;
  if (isPrefix(key)) return changesBetween(context, String(revision - 1), String(revision));
  return live(signal, () => readChange(namespace, key, revision), ([version, previous]) => {
    const after = valueOf(version);
    if (previous || after?.version === 1) return changeCard({ key, before: valueOf(previous), after });
    return [h('p', { class: 'muted' }, 'The store has pruned the earlier versions.'), after && valueCard({ ...after, key })];
  });
}
