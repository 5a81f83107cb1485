// The key tree. A folder loads when it opens. The tree is one tab stop; arrow keys move within it.
import { fill, h } from '../lib/dom.js';
import { childController } from '../lib/events.js';
import { get } from '../lib/http.js';
import { isPrefix, link } from '../lib/route.js';
import { icon } from '../ui/icons.js';
import { pagedList } from '../ui/list.js';
import { bidiText } from '../ui/parts.js';

/**
 * Returns the tree's element, and `select`, which marks a path and opens its folders.
 * @param {string} namespace
 * @param {string[]} readable the caller's scopes
 * @param {AbortSignal} signal
 */
export function keyTree(namespace, readable, signal) {
  const selection = new EventTarget();
  let selected = '';

  /**
   * Returns the list of a folder's subfolders and keys.
   * @param {string} prefix
   * @param {AbortSignal} lifetime
   * @returns {HTMLElement}
   */
  function children(prefix, lifetime) {
    return pagedList(lifetime, {
      style: 'branch',
      async load(cursor) {
        // If the caller may not read the whole namespace, the top level lists the readable keys and prefixes.
        if (prefix === '' && readable[0] !== '') return { items: readable };
        /** @type {{prefixes: string[], entries: {key: string}[], next?: string}} */
        const page = await get(`keys/${namespace}`, { prefix, delimiter: '/', cursor }, lifetime);
        return { items: [...page.prefixes, ...page.entries.map(({ key }) => key)], next: page.next };
      },
      id: (path) => path,
      row: (path, rowLifetime) => node(path, path.slice(prefix.length).replace(/\/$/, ''), rowLifetime),
      empty: h('p', { class: 'padded muted small' }, readable.length > 0 ? 'No keys' : 'No access'),
    });
  }

  /**
   * Returns the item of a key or folder. A folder opens when the selected path is within it.
   * @param {string} path
   * @param {string} name
   * @param {AbortSignal} lifetime
   */
  function node(path, name, lifetime) {
    const anchor = h('a', { href: link('keys', namespace, path), tabindex: -1, title: name },
      icon(isPrefix(path) ? 'chevron' : 'file'), bidiText(name));
    const branch = h('div');
    const setOpen = isPrefix(path)
      ? makeExpandable(anchor, branch, lifetime, (open) => children(path, open))
      : undefined;
    function update() {
      anchor.ariaCurrent = selected === path ? 'page' : null;
      if (selected.startsWith(path)) setOpen?.(true);
    }
    selection.addEventListener('select', update, { signal: lifetime });
    update();
    return h('li', {}, anchor, branch);
  }

  const root = h('a', { href: link('keys', namespace), class: 'root' },
    icon('layers'), bidiText(namespace), h('kbd', { 'aria-hidden': 'true' }, '↑↓←→'));
  const element = h('nav', { 'class': 'tree', 'aria-label': 'Key tree; use the arrow keys' },
    root, children('', signal));
  element.addEventListener('keydown', (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    const anchors = [...element.querySelectorAll('a')];
    anchors[anchors.findIndex((anchor) => anchor === event.target) + step]?.focus();
  });

  /** @param {string} path */
  function select(path) {
    selected = path;
    root.ariaCurrent = path === '' ? 'page' : null;
    selection.dispatchEvent(new Event('select'));
  }

  return { element, select };
}

/**
 * Lets a folder's link open and close its branch.
 * @param {HTMLElement} anchor
 * @param {HTMLElement} branch
 * @param {AbortSignal} lifetime
 * @param {(open: AbortSignal) => HTMLElement} load
 */
function makeExpandable(anchor, branch, lifetime, load) {
  /**
   * Is set while the folder is open. Aborting it stops the branch's requests.
   * @type {AbortController | undefined}
   */
  let opened;
  /** @param {boolean} open */
  function setOpen(open) {
    anchor.ariaExpanded = String(open);
    if (open === Boolean(opened)) return;
    opened?.abort();
    opened = open ? childController(lifetime) : undefined;
    fill(branch, opened && load(opened.signal));
  }
  anchor.addEventListener('click', (event) => {
    // A click on the chevron or on the selected folder toggles it. Any other click follows the link.
    if (!anchor.ariaCurrent && !(event.target instanceof SVGElement)) return;
    event.preventDefault();
    setOpen(!opened);
  });
  anchor.addEventListener('keydown',
    ({ key }) => ['ArrowLeft', 'ArrowRight'].includes(key) && setOpen(key === 'ArrowRight'));
  setOpen(false);
  return setOpen;
}
