// One release: its content, or its difference to the live keys or to another release.
import { h } from '../lib/dom.js';
import { listChannels, mayRollOut, runningRollout } from '../lib/channels.js';
import { childController } from '../lib/events.js';
import { size } from '../lib/format.js';
import { containsPath, intersect, listReleases, prefixesOf, readChanges, releaseWriter } from '../lib/releases.js';
import { may, scopes } from '../lib/rights.js';
import { folderOf, isPrefix, link } from '../lib/route.js';
import { bytesOf, isText } from '../lib/value.js';
import { codeBlock } from '../ui/code.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { pagedList } from '../ui/list.js';
import { liveView } from '../ui/live.js';
import { maskIfSensitive } from '../ui/mask.js';
import {
  badge, bidiText, button, detailList, emptyState, field, linkButton, noAccess, notice, permissionBadge, timestamp,
  toast
} from '../ui/parts.js';
import { releaseChanges } from './release-changes.js';
import { restoreButtons } from './release-restore.js';
import { channelBadges } from './releases.js';
import { startDialog } from './rollout-dialogs.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Release, Sides} from '../lib/releases.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Context} from './workspace.js' */

/**
 * Returns the page of the release that the URL's `name` gives. A release is an immutable copy of some keys.
 * @param {Context} context
 */
export function releaseView(context) {
  const { path, query, caller, signal } = context;
  if (scopes(caller, 'read', path).length === 0) return noAccess('read');
  let lifetime = childController(signal);
  return liveView(signal, () => Promise.all([listReleases(context), listChannels(context)]), ([releases, channels]) => {
    // Stop the requests of the list that this redraw replaces.
    lifetime.abort();
    lifetime = childController(signal);
    const release = releases.find(({ name }) => name === query.get('name'));
    if (!release) return emptyState('layers', 'No such release', 'It may have been deleted.');
    const inner = { ...context, signal: lifetime.signal };
    return [
      summary(context, release, channels),
      query.has('compare') ? comparison(inner, release, releases) : content(inner, release)
    ];
  });
}

/**
 * Returns the diff parameters for the keys that the path and all the releases cover.
 * @param {string} path
 * @param {...Release} releases
 * @returns {Sides}
 */
function commonKeys(path, ...releases) {
  // Overlapping prefixes are nested, so the longest one selects the keys that they have in common.
  const [prefix] = [path, ...releases.map((release) => release.prefix)].sort((a, b) => b.length - a.length);
  const hasLayers = releases.some((release) => release.layers);
  const layers = hasLayers ? releases.map(prefixesOf).reduce(intersect, [path]) : undefined;
  return { prefix, layers, key: isPrefix(path) ? undefined : path };
}

/**
 * Reports whether the caller can roll a release out to a channel.
 * @param {Context} context
 * @param {Channel} channel
 * @param {Release} release
 */
function mayStart({ caller }, channel, release) {
  const coversChannel = prefixesOf(channel.policy).every((prefix) => containsPath(release, prefix));
  const isPermitted = release.layers ? mayRollOut(caller, channel.policy) : may(caller, 'write', release.prefix);
  const isNew = channel.stable !== release.name && runningRollout(channel)?.release !== release.name;
  return coversChannel && isPermitted && isNew;
}

/**
 * Returns the card with a release's details and actions.
 * @param {Context} context
 * @param {Release} release
 * @param {Channel[]} channels
 */
function summary(context, release, channels) {
  const { namespace, path, query, caller } = context;
  const { name, prefix, layers, revision, keys, bytes, time, by } = release;
  const comparing = query.has('compare');
  const part = commonKeys(path, release);
  // Whether the page's path narrows the view to a part of the release.
  const partial = part.prefix !== prefix;
  const targets = channels.filter((channel) => mayStart(context, channel, release));
  return h('section', { class: 'card padded stack' },
    h('div', { class: 'row spread' },
      h('div', { class: 'row' }, h('h2', {}, `Release ${name}`), channelBadges(name, channels)),
      h('div', { class: 'row' },
        linkButton(comparing ? 'Show content' : 'Compare with current',
          link('release', namespace, path, comparing ? { name } : { name, compare: '1' })),
        ...restoreButtons(context, name, part,
          [icon('undo'), `Restore${partial ? ` this ${part.key ? 'key' : 'folder'}` : ''}`]),
        ...targets.map((channel) =>
          button([icon('rocket'), `Roll out to ${channel.name}`], () => startDialog(context, channel, release))),
        may(caller, 'write', prefix)
          ? button('Delete this release', () => confirmDelete(context, release, channels), 'danger')
          : permissionBadge('write'))),
    detailList([['Prefix', prefix ? h('code', {}, bidiText(prefix)) : 'the whole namespace'],
      ['Layers', layers && h('code', {}, bidiText(layers.join(' + ')))], ['Revision', revision], ['Keys', keys],
      ['Quota used', size(bytes)], ['Made', timestamp(time)], ['By', by && bidiText(by)]]),
    partial && h('p', { class: 'muted small' }, 'This page shows only ', h('code', {}, bidiText(path)), '. ',
      h('a', { href: link('release', namespace, folderOf(prefix), Object.fromEntries(query)) },
        'Show the whole release')));
}

/**
 * Returns the diff to the release that the URL's `to` names, or else to the live (currently stored) keys.
 * @param {Context} context
 * @param {Release} release
 * @param {Release[]} releases
 */
function comparison(context, release, releases) {
  const { namespace, path, query } = context;
  const others = releases.filter((one) => intersect(prefixesOf(one), prefixesOf(release)).length > 0);
  const other = others.find(({ name }) => name === query.get('to'));
  const options = (/** @type {Release | undefined} */ chosen) =>
    others.map((one) => h('option', { selected: one === chosen }, one.name));
  const from = h('select', {}, options(release));
  const to = h('select', {}, h('option', { value: '' }, 'Live keys'), options(other));
  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    location.assign(link('release', namespace, path,
      { name: from.value, compare: '1', ...(to.value && { to: to.value }) }));
  }
  return h('div', { class: 'stack' },
    h('form', { class: 'row fields sides', onsubmit },
      field('From', from), field('To', to), h('button', {}, 'Compare')),
    other && prefixesOf(other).join() !== prefixesOf(release).join()
      && h('p', { class: 'muted small' }, 'This compares only the folders that both releases hold.'),
    query.has('to') && !other
      ? emptyState('layers', 'Nothing to compare', 'The other release was deleted, or holds other keys.')
      : releaseChanges(context,
        { ...commonKeys(path, release, other ?? release), from: release.name, to: other?.name }));
}

/** Lists the release's keys under the path, with their values. @param {Context} context @param {Release} release */
function content({ namespace, path, signal }, release) {
  return pagedList(signal, {
    style: 'stack',
    async load(cursor) {
      // A diff without `from` starts from nothing, so it lists every key of the release as `after`.
      const { items, next } = await readChanges(namespace, { ...commonKeys(path, release), to: release.name },
        cursor, signal);
      return { items: items.map(({ after }) => /** @type {Entry} */ (after)), next };
    },
    id: ({ key }) => key,
    row: (entry) => h('li', { class: 'card' },
      h('div', { class: 'card-head row spread' }, h('code', {}, bidiText(entry.key)), badge(entry.type)),
      maskIfSensitive(namespace, entry, (value) => (isText(value) ? codeBlock(value.text ?? '', value.type)
        : h('p', { class: 'padded muted' }, `Binary value: ${size(bytesOf(value).length)}`)))),
    empty: emptyState('layers', 'Not in this release', 'Nothing was stored here at its revision.'),
  });
}

/** @param {Context} context @param {Release} release @param {Channel[]} channels */
function confirmDelete({ namespace, path }, { name, prefix }, channels) {
  const write = releaseWriter(namespace);
  openDialog(`Delete release ${name}`, [
    h('p', {}, 'Programs that name this release can no longer read it. The current keys stay as they are.'),
    ...channels.filter(({ previous }) => previous === name).map((channel) =>
      notice('danger', `Channel ${channel.name} could no longer undo its last rollout`,
        h('p', {}, 'An undo returns its readers to this release.'))),
  ], {
    label: 'Delete release',
    danger: true,
    async run() {
      await write(name, { method: 'DELETE', query: { prefix } });
      toast(`Deleted release ${name}`);
      location.assign(link('releases', namespace, path));
    },
  });
}
