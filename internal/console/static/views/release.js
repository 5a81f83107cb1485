// One release: its content, or its difference to the current keys.
import { fill, h } from '../lib/dom.js';
import { childOf } from '../lib/events.js';
import { follow } from '../lib/follow.js';
import { size } from '../lib/format.js';
import { get } from '../lib/http.js';
import { findRelease, releaseWriter } from '../lib/releases.js';
import { may } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { bytesOf, isText } from '../lib/value.js';
import { codeBlock } from '../ui/code.js';
import { openDialog } from '../ui/dialog.js';
import { pagedList } from '../ui/list.js';
import { live } from '../ui/live.js';
import { badge, button, emptyState, facts, isolated, linkButton, needs, noAccess, timestamp, toast } from '../ui/parts.js';
import { changeList } from './compare.js';
/** @import {Release} from '../lib/releases.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Context} from './workspace.js' */

const PAGE_SIZE = 20;

/** @param {Context} context */
export function releaseView(context) {
  const { namespace, path, query, caller, signal, actions } = context;
  if (!may(caller, 'read', path)) return noAccess('read');
  follow(signal); // The workspace's watch reports only key changes.
  let life = childOf(signal);
  return live(signal, () => findRelease(namespace, path, query.get('name'), signal), (release) => {
    life.abort();
    life = childOf(signal);
    fill(actions);
    return release ? details({ ...context, signal: life.signal }, release) : emptyState('layers', 'No such release', 'It may have been deleted.');
  });
}

/** @param {Context} context @param {Release} release */
function details(context, release) {
  const { namespace, path, query, caller, actions } = context;
  const { name, prefix, revision, keys, bytes, time, by } = release;
  const comparing = query.has('compare');
  fill(actions,
    linkButton(comparing ? 'Show content' : 'Compare with current', link('release', namespace, path, comparing ? { name } : { name, compare: '1' })),
    may(caller, 'write', path) ? button('Delete', () => confirmDelete(context, release), 'danger') : needs('write'));
  return [
    h('h2', {}, comparing ? `Changes since release ${name}` : `Release ${name}`),
    facts([['Prefix', prefix ? h('code', {}, isolated(prefix)) : 'the whole namespace'], ['Revision', revision], ['Keys', keys],
      ['Quota used', size(bytes)], ['Made', timestamp(time)], ['By', by && isolated(by)]]),
    comparing ? changeList(context, { prefix, 'from-release': name }) : content(context, release),
  ];
}

/** @param {Context} context @param {Release} release */
function content({ namespace, signal }, { name, prefix }) {
  return pagedList(signal, {
    style: 'stack',
    async load(cursor) {
      /** @type {{entries: Entry[], next?: string}} */
      const page = await get(`keys/${namespace}`, { prefix, release: name, values: 1, cursor, limit: PAGE_SIZE }, signal);
      return { items: page.entries, next: page.next };
    },
    id: ({ key }) => key,
    row: (entry) => h('li', { class: 'card' },
      h('div', { class: 'card-head row spread' }, h('code', {}, isolated(entry.key)), badge(entry.type)),
      isText(entry) ? codeBlock(entry.text ?? '', entry.type) : h('p', { class: 'padded muted' }, `Binary value: ${size(bytesOf(entry).length)}`)),
    empty: null,
  });
}

/** @param {Context} context @param {Release} release */
function confirmDelete({ namespace, path }, { name, prefix }) {
  const write = releaseWriter(namespace);
  openDialog(`Delete release ${name}`, h('p', {}, 'Programs that name this release can no longer read it. The current keys stay as they are.'), {
    label: 'Delete release',
    danger: true,
    async run() {
      await write(name, { method: 'DELETE', query: { prefix } });
      toast(`Deleted release ${name}`);
      location.assign(link('releases', namespace, path));
    },
  });
}
