// The layout of a namespace's pages: the key tree next to the current page.
import { fill, h } from '../lib/dom.js';
import { childController, keepFresh } from '../lib/events.js';
import { watchChanges } from '../lib/follow.js';
import { closestName, listNamespaces, namespaceExists } from '../lib/namespaces.js';
import { scopes } from '../lib/rights.js';
import { folderOf, isPrefix, link } from '../lib/route.js';
import { icon } from '../ui/icons.js';
import { showPage } from '../ui/page.js';
import { bidiText, button, notice } from '../ui/parts.js';
import { PAGES } from './pages.js';
import { keyTree } from './tree.js';
/** @import {Caller} from '../lib/rights.js' */
/** @import {Route} from '../lib/route.js' */

/**
 * The argument of a view. The view puts its main buttons into `actions`. `signal` aborts when the user leaves the
 * view.
 * @typedef {Route & {caller: Caller, signal: AbortSignal, actions: HTMLElement}} Context
 */

/** Reports whether a route names a page of a namespace, which this layout shows. @param {Route} route */
export const inWorkspace = ({ view, namespace }) => Object.hasOwn(PAGES, view) && namespace !== '';

/**
 * Mounts the layout, and returns the function that shows a route in it.
 * @param {HTMLElement} parent
 * @param {string} namespace
 * @param {Caller} caller
 * @param {AbortSignal} signal
 */
export function workspace(parent, namespace, caller, signal) {
  // The keys and prefixes that the caller may read. The prefix '' is the whole namespace.
  const readable = scopes(caller, 'read');
  // A watch covers one prefix. For any other set of permissions, watchChanges polls the store's revision.
  watchChanges(signal, readable.length === 1 && isPrefix(readable[0]) ? { namespace, prefix: readable[0] } : undefined);
  const tree = keyTree(namespace, readable, signal);
  const treeToggle = button([icon('folder'), 'Tree'],
    () => { treeToggle.ariaExpanded = String(treeToggle.ariaExpanded !== 'true'); }, 'tree-toggle');
  const content = h('div', { id: 'content', class: 'stack', tabindex: -1 });
  const missingNotice = readable.length > 0 && missingNamespaceNotice(namespace, signal);
  fill(parent, h('div', { class: 'workspace' }, h('div', { class: 'sidebar' }, treeToggle, tree.element), content));

  // Aborted at each navigation, which stops the previous page's requests and listeners.
  let lifetime = childController(signal);
  let drawnHash = '';
  return (/** @type {Route} */ route) => {
    // This function also runs after each heartbeat, which must not rebuild the page.
    if (drawnHash === location.hash) return;
    drawnHash = location.hash;
    lifetime.abort();
    lifetime = childController(signal);
    treeToggle.ariaExpanded = 'false';
    tree.select(route.path);
    const actions = h('div', { class: 'row' });
    const nav = tabs(route);
    fill(content, h('div', { class: 'row spread heading' }, heading(route), actions), nav,
      route.view !== 'edit' && missingNotice);
    const current = nav.querySelector('[aria-current]');
    // Centre the current tab if the tabs don't all fit.
    if (current instanceof HTMLElement) nav.scrollLeft = current.offsetLeft - nav.clientWidth / 2;
    if (!PAGES[route.view].keysSuffice) watchChanges(lifetime.signal);
    showPage(content, PAGES[route.view], { ...route, caller, signal: lifetime.signal, actions });
  };
}

/**
 * Returns an element that shows a warning while the namespace doesn't exist.
 * @param {string} namespace
 * @param {AbortSignal} signal
 */
function missingNamespaceNotice(namespace, signal) {
  const element = h('div');
  const lifetime = childController(signal);
  async function check() {
    if (await namespaceExists(namespace, signal)) {
      // The namespace exists, so stop checking and remove the warning.
      lifetime.abort();
      fill(element);
    } else if (!element.firstChild) {
      const suggestion = closestName(namespace, (await listNamespaces(signal)).map((usage) => usage.namespace));
      fill(element, notice('warn', `There is no namespace ${namespace}`,
        h('p', {}, suggestion && ['Did you mean ', h('a', { href: link('keys', suggestion) }, suggestion), '? '],
          'Publishing a key here creates the namespace.')));
    }
  }
  // keepFresh runs the check now and after each change in the store. The result true means that no retry is needed.
  // Ignore errors here, because the page reports its own failed reads.
  keepFresh(lifetime.signal, () => check().then(() => true, () => true));
  return element;
}

/** Returns the path as breadcrumbs, with a link to each parent folder. @param {Route} route */
function heading({ view, namespace, path }) {
  const segments = path.split('/').filter(Boolean);
  const names = [namespace, ...segments];
  const parents = names.slice(0, -1).flatMap((name, depth) => [
    h('a', { href: link(PAGES[view].under ?? view, namespace, folderOf(segments.slice(0, depth + 1).join('/'))) },
      bidiText(name)),
    h('span', { class: 'slash' }, '/'),
  ]);
  return h('h1', { class: path.length > 80 && 'long' }, parents, bidiText(names.at(-1)));
}

/**
 * Returns the tabs. A folder gets all of them, and a key those whose page supports single keys.
 * @param {Route} route
 */
function tabs({ view, namespace, path }) {
  // A page without a tab, such as the editor, appears `under` another page's tab.
  const current = PAGES[view].under ?? view;
  const isKey = !isPrefix(path);
  const links = [];
  for (const [name, { tab, keys: supportsKeys }] of Object.entries(PAGES)) {
    if (!tab) continue;
    if (isKey && !supportsKeys && name !== current) continue;
    const label = isKey && name === 'keys' ? 'Value' : tab;
    links.push(h('a', { 'href': link(name, namespace, path), 'aria-current': name === current && 'page' }, label));
  }
  return h('nav', { 'class': 'tabs', 'aria-label': 'Views' }, links);
}
