// The start page: namespaces and their use of the quota.
import { h } from '../lib/dom.js';
import { follow } from '../lib/follow.js';
import { count, size } from '../lib/format.js';
import { get } from '../lib/http.js';
import { may, scopes } from '../lib/rights.js';
import { NAMESPACE_PATTERN, link } from '../lib/route.js';
import { session } from '../lib/session.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { pagedList } from '../ui/list.js';
import { badge, button, command, emptyState, field, linkButton, meter } from '../ui/parts.js';
/** @import {Caller} from '../lib/rights.js' */

/** The figures need the read right on all keys. @typedef {{namespace: string, keys?: number, bytes?: number, quotaBytes?: number, schemas?: number}} Usage */

/** @param {Caller} caller @param {AbortSignal} signal */
export function namespacesView(caller, signal) {
  follow(signal);
  const mayCreate = scopes(caller, 'write').length > 0;
  const create = () => button([icon('plus'), 'New namespace'], askForName);
  const actions = h('div', {}, mayCreate && create());
  if (!mayCreate && !session.problem) openByDefault(signal).then((open) => open && actions.append(create()));
  return h('div', { class: 'stack' },
    h('div', { class: 'row spread intro' },
      h('div', { class: 'stack tight' }, h('h1', {}, 'Namespaces'), h('p', { class: 'muted' }, 'A namespace holds the keys of one team or application.')),
      actions),
    pagedList(signal, {
      style: 'cards',
      async load(cursor) {
        const [page, store] = await Promise.all([
          get('namespaces', { cursor }, signal),
          // The list is useful without the store's quota.
          may(caller, 'read', '') ? get('usage', {}, signal).catch(() => undefined) : undefined,
        ]);
        const items = /** @type {Usage[]} */ (page.namespaces).map((usage) => ({ ...usage, sharedQuota: store?.quotaBytes }));
        return { items, next: page.next };
      },
      id: (usage) => JSON.stringify(usage),
      row: card,
      empty: h('div', { class: 'card' }, mayCreate ? welcome() : emptyState('lock', 'No namespaces for you', 'Ask an admin for the read right, or sign in with another token.')),
    }));
}

/**
 * The store's mode is enforced as soon as one namespace's is. An unused name has the default mode, as a new namespace would.
 * @param {AbortSignal} signal
 */
function openByDefault(signal) {
  return get('whoami', { namespace: `unused-${Date.now()}` }, signal).then(({ mode }) => mode !== 'enforced', () => false);
}

/** @param {Usage & {sharedQuota?: number}} usage */
function card({ namespace, keys, bytes = 0, quotaBytes, schemas, sharedQuota }) {
  const limit = quotaBytes ?? sharedQuota;
  return h('li', {}, h('a', { class: 'card padded stack namespace', href: link('keys', namespace) },
    h('div', { class: 'named' }, h('span', { class: 'emblem' }, icon('layers')),
      h('div', {}, h('h2', {}, namespace),
        keys === undefined
          ? badge([icon('lock'), 'Limited access'])
          : h('p', { class: 'muted small' }, count(keys, 'key'), schemas ? ` · ${count(schemas, 'schema')}` : '', !limit && ` · ${size(bytes)}`))),
    limit && meter(quotaBytes ? 'Own quota' : 'Shared quota', bytes, limit)));
}

function welcome() {
  return emptyState('layers', 'The store is empty', 'The first key creates its namespace. Write one here, or from a shell and watch it appear.',
    command(`curl -X PUT -H 'Content-Type: text/plain' -d hello ${new URL('../v1/kv/demo/greeting', location.href)}`),
    h('div', { class: 'row' }, button('Create the first key', askForName, 'primary'), linkButton('See how Raft works', '#/tour')));
}

function askForName() {
  const rule = 'Use up to 63 lowercase letters, digits and inner hyphens.';
  const name = h('input', { class: 'mono', required: true, pattern: NAMESPACE_PATTERN, title: rule, autocapitalize: 'off' });
  openDialog('New namespace', [field('Name', name), h('p', { class: 'muted small' }, `${rule} Saving the first key creates the namespace.`)],
    { label: 'Continue', run: () => location.assign(link('edit', name.value)) });
}
