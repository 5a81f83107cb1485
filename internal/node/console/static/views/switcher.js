// The top bar's namespace switcher. Switching stays on the same kind of page, such as History.
import { fill, h } from '../lib/dom.js';
import { Problem } from '../lib/problem.js';
import { findNamespaces, listNamespaces } from '../lib/namespaces.js';
import { link } from '../lib/route.js';
import { icon } from '../ui/icons.js';
import { menu } from '../ui/menu.js';
import { loading } from '../ui/parts.js';
import { PAGES } from './pages.js';

const MAX_SHOWN = 50;

/** Returns the switcher's element, and `show`, which the top bar calls with each route. */
export function namespaceSwitcher() {
  const label = h('bdi');
  const trigger = h('button', { type: 'button' },
    icon('layers'), h('span', { class: 'visually-hidden' }, 'Namespace: '), label, icon('selector'));
  let tab = 'keys';

  // Returns the menu's contents: a filter and the matching namespaces. Enter opens the first match.
  function choices() {
    const filter = h('input', {
      'placeholder': 'Find a namespace', 'aria-label': 'Find a namespace', 'spellcheck': 'false',
      'autocapitalize': 'off'
    });
    const list = h('div', {}, loading());
    const loaded = listNamespaces().catch(Problem.from);
    async function draw() {
      const all = await loaded;
      if (all instanceof Problem) {
        fill(list, h('p', { class: 'muted small' }, all.title));
        return;
      }
      const typed = filter.value;
      const found = await findNamespaces(typed.trim().toLowerCase(), all);
      if (filter.value !== typed) return; // A later call draws the newer text's matches.
      const links = found.slice(0, MAX_SHOWN).map((namespace) =>
        h('a', { href: link(tab, namespace) }, namespace, namespace === label.textContent && icon('check')));
      fill(list, links,
        found.length > MAX_SHOWN && h('p', { class: 'muted small' }, 'Type to find the others.'),
        found.length === 0 && h('p', { class: 'muted small' }, 'No such namespace'));
    }
    filter.addEventListener('input', draw);
    filter.addEventListener('keydown', ({ key }) => {
      if (key === 'Enter') loaded.then(draw).then(() => list.querySelector('a')?.click());
    });
    draw();
    return [filter, list];
  }

  /** @param {string} namespace @param {string} view */
  function show(namespace, view) {
    label.textContent = namespace || 'All namespaces';
    // A page without a tab of its own switches to the tab that it appears under: the editor, for example, to Keys.
    tab = namespace ? PAGES[view].under ?? view : 'keys';
  }
  return { element: menu(trigger, choices), show };
}
