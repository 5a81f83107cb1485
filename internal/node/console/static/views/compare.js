// The difference of a key or prefix between any two revisions.
import { fill, h } from '../lib/dom.js';
import { parseTime } from '../lib/format.js';
import { get } from '../lib/http.js';
import { Problem } from '../lib/problem.js';
import { may } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { valueAt } from '../lib/store.js';
import { changeCard } from '../ui/change.js';
import { pagedList } from '../ui/list.js';
import { liveView } from '../ui/live.js';
import { bidiText, emptyState, field, noAccess, problemNotice } from '../ui/parts.js';
/** @import {Entry} from '../lib/store.js' */
/** @import {Context} from './workspace.js' */

const PAGE_SIZE = 20;

/**
 * Returns the form for two revisions, and the diff between the URL's `from` and `to`.
 * @param {Context} context
 */
export function compareView(context) {
  const { namespace, path, query, caller } = context;
  if (!may(caller, 'read', path)) return noAccess('read');
  const from = h('input', { class: 'mono', value: query.get('from'), required: true, placeholder: '41, 10:30 or 1h' });
  const to = h('input', { class: 'mono', value: query.get('to'), placeholder: 'current' });
  const failure = h('div', { role: 'alert' });
  /** @param {SubmitEvent} event */
  async function onsubmit(event) {
    event.preventDefault();
    const revisions = await Promise.all([from, to].map(({ value }) => revisionFor(context, value.trim())))
      .catch(Problem.from);
    if (revisions instanceof Problem) fill(failure, problemNotice(revisions));
    else if (!context.signal.aborted) {
      location.assign(link('compare', namespace, path, { from: revisions[0], to: revisions[1] }));
    }
  }
  return [
    h('form', { class: 'row fields', onsubmit }, field('From', from), field('To', to), h('button', {}, 'Compare')),
    failure,
    from.value
      ? changesBetween(context, from.value, to.value)
      : emptyState('clock', 'Choose two points',
        'Enter a revision, a time of day such as 10:30, an age such as 1h, or a date and time.'),
  ];
}

/**
 * Resolves the user's input to a revision.
 * @param {Context} context
 * @param {string} text a revision, a time, or empty
 */
async function revisionFor({ namespace, signal }, text) {
  if (/^\d*$/.test(text)) return text;
  const time = parseTime(text);
  if (!time) {
    throw new Problem({
      status: 400, title: `${text} is not a revision or a time`,
      detail: 'Use a form such as 41, 10:30, 1h or 2026-03-01T10:30.'
    });
  }
  return String((await get(`revision-at/${namespace}`, { time: time.toISOString() }, signal)).revision);
}

/**
 * Shows the diff of the context's key or prefix. Sensitive values stay hidden.
 * @param {Context} context
 * @param {string} from
 * @param {string} to empty for the current revision
 */
export function changesBetween(context, from, to) {
  const { namespace, path, signal } = context;
  if (!isPrefix(path)) {
    // `false` keeps valueAt from fetching a sensitive value.
    return liveView(signal, () => Promise.all([from, to].map((revision) => valueAt(namespace, path, revision, false))),
      ([before, after]) => changeCard({ key: path, before, after }));
  }
  return pagedList(signal, {
    style: 'stack',
    async load(cursor) {
      /** @type {{changes: {key: string, before?: Entry, after?: Entry}[], next?: string}} */
      const page = await get(`diff/${namespace}`, { prefix: path, from, to, cursor, limit: PAGE_SIZE }, signal);
      return { items: page.changes, next: page.next };
    },
    id: ({ key, after }) => `${after?.revision} ${key}`,
    row: (change) => h('li', {},
      changeCard(change, h('a', { class: 'mono', href: link('keys', namespace, change.key) }, bidiText(change.key)))),
    empty: emptyState('clock', 'No differences', 'The keys have the same values at both revisions.'),
  });
}
