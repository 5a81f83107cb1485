// Lists the releases within a folder, and makes new ones.
import { fill, h } from '../lib/dom.js';
import { follow } from '../lib/follow.js';
import { count } from '../lib/format.js';
import { get } from '../lib/http.js';
import { RELEASE_PATTERN, releaseWriter } from '../lib/releases.js';
import { may, scopes } from '../lib/rights.js';
import { folderOf, isPrefix, link } from '../lib/route.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { live } from '../ui/live.js';
import { badge, button, emptyState, field, isolated, needs, noAccess, timestamp, toast } from '../ui/parts.js';
/** @import {Release} from '../lib/releases.js' */
/** @import {Context} from './workspace.js' */

/** @param {Context} context */
export function releasesView({ namespace, path, caller, signal, actions }) {
  const folder = folderOf(path);
  const readable = scopes(caller, 'read', folder).filter(isPrefix);
  if (readable.length === 0) return noAccess('read');
  const writable = [...readable, ...scopes(caller, 'write', folder)]
    .find((scope) => isPrefix(scope) && may(caller, 'read', scope) && may(caller, 'write', scope));
  fill(actions, writable === undefined ? needs('write') : button([icon('plus'), 'New release'], () => makeDialog(namespace, writable), 'primary'));
  follow(signal); // The workspace's watch reports only key changes.

  /** @returns {Promise<Release[]>} */
  async function load() {
    const lists = await Promise.all(readable.map((prefix) => get(`releases/${namespace}`, { prefix }, signal)));
    return lists.flatMap((list) => list.releases).sort((a, b) => b.createRevision - a.createRevision);
  }
  return live(signal, load, (releases) => h('div', { class: 'card table paged' }, releases.length === 0
    ? emptyState('layers', 'No releases here', 'A release names what a prefix holds. It never changes, and outlives history.')
    : h('ul', { class: 'rows' }, releases.map((release) => row(namespace, release)))));
}

/** @param {string} namespace @param {Release} release */
function row(namespace, { name, prefix, keys, revision, time, by }) {
  return h('li', {}, h('a', { class: 'key-row', href: link('release', namespace, folderOf(prefix), { name }) },
    h('strong', { class: 'mono' }, name),
    h('span', { class: 'preview muted small' },
      count(keys, 'key'), prefix && [' under ', h('code', {}, isolated(prefix))], ' · ', timestamp(time), by && [' · ', isolated(by)]),
    badge(`revision ${revision}`)));
}

/** @param {string} namespace @param {string} folder */
function makeDialog(namespace, folder) {
  const name = h('input', { class: 'mono', required: true, pattern: RELEASE_PATTERN, placeholder: 'v42', title: 'Letters, digits, ".", "_" and "-"' });
  const prefix = h('input', { class: 'mono', value: folder, placeholder: 'the whole namespace' });
  const revision = h('input', { class: 'mono', inputmode: 'numeric', pattern: '[0-9]+', placeholder: 'current' });
  const write = releaseWriter(namespace);
  openDialog('New release', [
    h('p', { class: 'muted' }, 'A release never changes. It counts towards the quota as a full copy of its keys.'),
    field('Name', name), field('Prefix', prefix), field('Revision', revision),
  ], {
    label: 'Make release',
    async run() {
      const body = JSON.stringify({ prefix: prefix.value, revision: revision.value ? Number(revision.value) : undefined });
      await write(name.value, { method: 'PUT', body });
      toast(`Made release ${name.value}`);
      location.assign(link('release', namespace, folderOf(prefix.value), { name: name.value }));
    },
  });
}
