// Lets the user choose the layers (folders) of the Environments and Effective pages. The choice is stored in the URL.
import { fill, h } from '../lib/dom.js';
import { Problem } from '../lib/problem.js';
import { MAX_COLUMNS, asFolder, candidateLayers, ownLayer } from '../lib/layers.js';
import { link } from '../lib/route.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { button, field } from '../ui/parts.js';
/** @import {Stack} from '../lib/layers.js' */

// A stack is one environment's layers in merge order, such as ['base/', 'prod/']. Its own layer is the last.

/**
 * Returns the URL of a view with an `env` parameter for each stack, such as env=base/,prod/.
 * @param {string} view
 * @param {string} namespace
 * @param {string} root
 * @param {Stack[]} stacks
 * @param {Record<string, string | string[] | undefined>} [options] empty ones are omitted
 */
export function layersLink(view, namespace, root, stacks, options = {}) {
  const pairs = Object.entries({ env: stacks.map((stack) => stack.join()), ...options })
    .flatMap(([name, values]) => [values ?? []].flat().filter(Boolean).map((value) => [name, value]));
  // Leave slashes and commas unescaped, so that the URL stays readable.
  const query = String(new URLSearchParams(pairs)).replaceAll('%2F', '/').replaceAll('%2C', ',');
  return link(view, namespace, root) + (query && `?${query}`);
}

/** Returns a layer's display name: its path relative to root. @param {string} layer @param {string} root */
export const layerName = (layer, root) =>
  (layer.startsWith(root) && layer !== root ? layer.slice(root.length) : layer).replace(/\/$/, '') || 'All keys';

/** @param {string} view @param {string} namespace @param {string} root @param {Stack[]} stacks */
export function layersButton(view, namespace, root, stacks) {
  return button([icon('layers'), 'Layers'],
    () => chooseLayers(root, stacks, candidateLayers(namespace, root).catch(() => []),
      (chosen) => location.assign(layersLink(view, namespace, root, chosen))));
}

/**
 * Opens the dialog. `folders` are its suggestions, and `onChosen` gets the chosen stacks.
 * @param {string} root
 * @param {Stack[]} stacks
 * @param {Promise<string[]>} folders
 * @param {(stacks: Stack[]) => void} onChosen
 */
function chooseLayers(root, stacks, folders, onChosen) {
  const input = (/** @type {string} */ value, /** @type {string} */ placeholder) =>
    h('input', {
      class: 'mono', value, placeholder, list: 'layer-folders', spellcheck: 'false', autocapitalize: 'off'
    });
  /** @type {{layer: HTMLInputElement, parent: HTMLInputElement}[]} */
  const rows = [];
  const list = h('div', { class: 'stack tight' });
  const add = button([icon('plus'), 'Add a layer'], () => addRow([]).focus(), 'quiet');
  /**
   * Adds two inputs, for a stack's own layer and for the layers that it inherits from. Returns the first.
   * @param {Stack} stack
   */
  function addRow(stack) {
    const layer = input(ownLayer(stack) ?? '', `${root}prod/`);
    const parent = input(stack.slice(0, -1).join(', '), 'Nothing');
    rows.push({ layer, parent });
    add.hidden = rows.length >= MAX_COLUMNS;
    list.append(h('div', { class: 'row fields' },
      field(`Layer ${rows.length}`, layer), field(`Layer ${rows.length} inherits from`, parent)));
    return layer;
  }
  stacks.forEach(addRow);
  while (rows.length < 2) addRow([]);
  const suggestions = h('datalist', { id: 'layer-folders' });
  folders.then((all) => fill(suggestions, all.map((value) => h('option', { value }))));
  const help = h('p', { class: 'muted' },
    'A layer is a folder. Values are promoted from each layer to the next. It may inherit from several, as in base/, eu/. Empty a layer to remove it.');
  openDialog('Choose layers', [help, list, suggestions, h('div', {}, add)], {
    label: 'Show',
    run() {
      onChosen(rows.filter(({ layer }) => layer.value).map(({ layer, parent }) => stackOf(layer.value, parent.value)));
    },
  });
}

/**
 * Returns a layer after the layers that it inherits from. A folder's name may have a comma, but no space after it.
 * @param {string} layer
 * @param {string} parents
 */
function stackOf(layer, parents) {
  const stack = [...parents.split(/(?<=\/),\s*|, +/), layer].filter(Boolean).map(asFolder);
  if (new Set(stack).size < stack.length) {
    throw new Problem({
      status: 400, title: 'A layer inherits from itself', detail: `Change what ${ownLayer(stack)} inherits from.`
    });
  }
  return stack;
}
