// The difference of a key or prefix between any two revisions.
import { h } from '../lib/dom.js';
import { get } from '../lib/http.js';
import { may } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { valueAt } from '../lib/store.js';
import { changeCard } from '../ui/change.js';
import { pagedList } from '../ui/list.js';
import { live } from '../ui/live.js';
import { emptyState, field, isolated, noAccess } from '../ui/parts.js';
/** @import {Entry} from '../lib/store.js' */
/** @import {Context} from './workspace.js' */

const PAGE_SIZE = 20;

/** @param {Context} context */
export function compareView(context) {
  const { namespace, path, query, caller } = context;
  if (!may(caller, 'read', path)) return noAccess('read');
  const digits = { class: 'mono', inputmode: 'numeric', pattern: '[0-9]+' };
  const from = h('input', { ...digits, value: query.get('from'), required: true });
  const to = h('input', { ...digits, value: query.get('to'), placeholder: 'current' });
  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    location.assign(link('compare', namespace, path, { from: from.value, to: to.value }));
  }
  return [
    h('form', { class: 'row fields', onsubmit }, field('From revision', from), field('To revision', to), h('button', {}, 'Compare')),
    from.value ? changesBetween(context, from.value, to.value) : emptyState('clock', 'Choose two revisions', 'The History tab lists their numbers.'),
  ];
}

/** @param {Context} context @param {string} from @param {string} to empty for the current revision */
export function changesBetween(context, from, to) {
  const { namespace, path, signal } = context;
  if (!isPrefix(path)) {
    return live(signal, () => Promise.all([from, to].map((revision) => valueAt(namespace, path, revision))),
      ([before, after]) => changeCard({ key: path, before, after }));
  }
  return changeList(context, { prefix: path, from, to });
}

/** @param {Context} context @param {Record<string, string>} query the parameters of the diff */
export function changeList({ namespace, signal }, query) {
  return pagedList(signal, {
    style: 'stack',
    async load(cursor) {
      /** @type {{changes: {key: string, before?: Entry, after?: Entry}[], next?: string}} */
      const page = await get(`diff/${namespace}`, { ...query, cursor, limit: PAGE_SIZE }, signal);
      return { items: page.changes, next: page.next };
    },
    id: ({ key, after }) => `${after?.revision} ${key}`,
    row: (change) => h('li', {}, changeCard(change, h('a', { class: 'mono', href: link('keys', namespace, change.key) }, isolated(change.key)))),
    empty: emptyState('clock', 'No differences', 'The keys have the same values at both revisions.'),
  });
}
