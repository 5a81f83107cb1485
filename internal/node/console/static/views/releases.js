// Lists the releases that hold a key or a part of a folder, and makes new ones.
import { listChannels, runningRollout } from '../lib/channels.js';
import { fill, h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { RELEASE_PATTERN, listReleases, releaseWriter, writablePrefix } from '../lib/releases.js';
import { scopes } from '../lib/rights.js';
import { folderOf, isPrefix, link } from '../lib/route.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { liveView } from '../ui/live.js';
import { badge, bidiText, button, byline, emptyState, field, noAccess, permissionBadge, toast } from '../ui/parts.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Release} from '../lib/releases.js' */
/** @import {Context} from './workspace.js' */

/**
 * Returns the Releases page. A release is a named, immutable copy of the keys under a prefix.
 * @param {Context} context
 */
export function releasesView(context) {
  const { namespace, path, caller, signal, actions } = context;
  if (!scopes(caller, 'read', folderOf(path)).some(isPrefix)) return noAccess('read');
  const writable = writablePrefix(caller, folderOf(path));
  fill(actions, writable === undefined
    ? permissionBadge('write')
    : button([icon('plus'), 'New release'], () => newReleaseDialog(namespace, writable), 'primary'));
  return liveView(signal, () => Promise.all([listReleases(context), listChannels(context)]), ([releases, channels]) =>
    h('div', { class: 'card table paged' }, releases.length === 0
      ? emptyState('layers', 'No releases here',
        'A release names what a prefix holds. It never changes, and outlives history.')
      : h('ul', { class: 'rows' }, releases.map((release) => row(context, release, channels)))));
}

/**
 * Returns badges for the channels that serve a release, or have just withdrawn it.
 * @param {string} release
 * @param {Channel[]} channels
 */
export const channelBadges = (release, channels) => channels.map((channel) => channelBadge(release, channel));

/** @param {string} release @param {Channel} channel */
function channelBadge(release, channel) {
  const { name, stable, rollout } = channel;
  if (stable === release) return badge(`stable in ${name}`, 'ok');
  if (runningRollout(channel)?.release === release) return badge(`candidate in ${name}`, 'accent');
  if (rollout?.release === release && rollout.state === 'withdrawn') return badge(`withdrawn from ${name}`, 'danger');
  return false;
}

/** @param {Context} context @param {Release} release @param {Channel[]} channels */
function row({ namespace, path }, { name, prefix, layers, keys, revision, time, by }, channels) {
  const folders = layers?.join(' + ') ?? prefix;
  // The link keeps the current path if the release contains it. Otherwise it opens the release's own folder.
  return h('li', {},
    h('a', {
      class: 'release-row',
      href: link('release', namespace, path.startsWith(prefix) ? path : folderOf(prefix), { name })
    },
    h('span', { class: 'row' }, icon('layers'), h('strong', { class: 'mono' }, name), channelBadges(name, channels)),
    h('span', { class: 'muted small' },
      count(keys, 'key'), folders && [' under ', h('code', {}, bidiText(folders))], ` · revision ${revision}`),
    h('span', { class: 'muted small' }, byline(by, time))));
}

/** @param {string} namespace @param {string} folder */
function newReleaseDialog(namespace, folder) {
  const name = h('input', {
    class: 'mono', required: true, pattern: RELEASE_PATTERN, placeholder: 'v42',
    title: 'Letters, digits, ".", "_" and "-"'
  });
  const prefix = h('input', { class: 'mono', value: folder, placeholder: 'the whole namespace' });
  const revision = h('input', { class: 'mono', inputmode: 'numeric', pattern: '[0-9]+', placeholder: 'current' });
  const write = releaseWriter(namespace);
  openDialog('New release', [
    h('p', { class: 'muted' }, 'A release never changes. Its keys count towards the quota for as long as it exists.'),
    field('Name', name), field('Prefix', prefix), field('Revision', revision),
  ], {
    label: 'Make release',
    async run() {
      const body = JSON.stringify({
        prefix: prefix.value, revision: revision.value ? Number(revision.value) : undefined
      });
      await write(name.value, { method: 'PUT', body });
      toast(`Made release ${name.value}`);
      location.assign(link('release', namespace, folderOf(prefix.value), { name: name.value }));
    },
  });
}
