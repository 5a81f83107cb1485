// The home page's list of namespaces, and the welcome message for an empty store.
import { h } from '../lib/dom.js';
import { childController, keepFresh } from '../lib/events.js';
import { count, size } from '../lib/format.js';
import { NEARLY_FULL } from '../lib/health.js';
import { get } from '../lib/http.js';
import { scopes } from '../lib/rights.js';
import { NAMESPACE_PATTERN, link } from '../lib/route.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { pagedList } from '../ui/list.js';
import { badge, button, command, emptyState, field, linkButton } from '../ui/parts.js';
/** @import {Usage} from '../lib/namespaces.js' */
/** @import {Caller} from '../lib/rights.js' */

/**
 * Returns the list, with a New button if the caller may create a namespace.
 * @param {Caller} caller
 * @param {AbortSignal} signal
 */
export function namespaceList(caller, signal) {
  const mayCreate = scopes(caller, 'write').length > 0;
  const create = () =>
    h('button', { 'type': 'button', 'class': 'quiet', 'aria-label': 'New namespace', 'onclick': askForName },
      icon('plus'), 'New');
  const head = h('div', { class: 'row spread' }, h('h2', {}, 'Namespaces'), mayCreate && create());
  if (!mayCreate) openByDefault(signal).then((open) => open && head.append(create()));
  return [head, h('nav', { 'class': 'tree', 'aria-label': 'Namespaces' }, pagedList(signal, {
    style: 'namespaces',
    async load(cursor) {
      const page = await get('namespaces', { cursor }, signal);
      return { items: /** @type {Usage[]} */ (page.namespaces), next: page.next };
    },
    id: (usage) => JSON.stringify(usage),
    row,
    empty: h('p', { class: 'padded muted small' },
      mayCreate ? 'None yet' : 'No namespaces for you. Ask an admin for the read right.'),
  }))];
}

/**
 * Reports whether a new namespace would be writable without a rule. It asks about an unused name, because the store's
 * own mode is enforced as soon as any namespace is enforced.
 * @param {AbortSignal} signal
 */
function openByDefault(signal) {
  return get('whoami', { namespace: `unused-${Date.now()}` }, signal)
    .then(({ mode }) => mode !== 'enforced', () => false);
}

/**
 * Draws a namespace's link. `keys` is undefined unless the caller may read all of the namespace.
 * @param {Usage} usage
 */
function row({ namespace, keys, bytes = 0, quotaBytes }) {
  const share = quotaBytes ? bytes / quotaBytes : 0;
  return h('li', {},
    h('a', {
      href: link('keys', namespace),
      title: keys !== undefined && `${size(bytes)}${quotaBytes ? ` of ${size(quotaBytes)}` : ''}`
    },
    icon(keys === undefined ? 'lock' : 'layers'), h('bdi', {}, namespace),
    share >= NEARLY_FULL
      ? badge(`${Math.floor(100 * share)}% of quota`, 'warn')
      : h('span', { class: 'muted small' }, keys === undefined ? 'Limited access' : count(keys, 'key'))));
}

/**
 * Returns an element that says how to write the first key, until the store has one. The feed can't show that, because
 * a closed store starts with a change of its access rules.
 * @param {Caller} caller
 * @param {AbortSignal} signal
 */
export function welcome(caller, signal) {
  if (scopes(caller, 'write').length === 0) return undefined;
  const element = h('div', { class: 'card', hidden: true }, emptyState('layers', 'The store is empty',
    'The first key creates its namespace. Write one here, or from a shell and watch it appear.',
    // A closed store refuses a request without credentials.
    command(caller.mode === 'enforced'
      ? 'conclave put demo greeting --value hello'
      : `printf hello | curl -T - -H 'Content-Type: text/plain' ${new URL('../v1/kv/demo/greeting', location.href)}`),
    h('div', { class: 'row' },
      button('Create the first key', askForName, 'primary'), linkButton('See how Raft works', '#/tour'))));
  const whileEmpty = childController(signal);
  keepFresh(whileEmpty.signal, () => get('namespaces', { limit: 1 }, signal).then(({ namespaces }) => {
    element.hidden = namespaces.length > 0;
    if (element.hidden) {
      whileEmpty.abort();
      element.remove();
    }
    return true;
  }, (error) => !error.retryable));
  return element;
}

// Asks for a new namespace's name, and opens the editor there. The namespace exists once it has a key.
function askForName() {
  const rule = 'Use up to 63 lowercase letters, digits and inner hyphens.';
  const name = h('input', {
    class: 'mono', required: true, pattern: NAMESPACE_PATTERN, title: rule, autocapitalize: 'off'
  });
  openDialog('New namespace',
    [field('Name', name), h('p', { class: 'muted small' }, `${rule} Publishing the first key creates the namespace.`)],
    { label: 'Continue', run: () => location.assign(link('edit', name.value)) });
}
