// The part of the tray that shows what each environment gets from the ticked changes.
import { fill, h } from '../lib/dom.js';
import { findEnvironments, MAX_COLUMNS, ownLayer, rootOf } from '../lib/layers.js';
import { may } from '../lib/rights.js';
import { writeOf } from '../lib/transaction.js';
import { edits } from '../lib/tray.js';
import { bidiText } from '../ui/parts.js';
import { previewList } from './preview.js';
/** @import {Item} from '../lib/edit-store.js' */
/** @import {ViewScope} from '../lib/releases.js' */
/** @import {UsedChannel} from '../lib/usage.js' */

/** The environments are searched around this many folders of the changed keys. */
const MAX_ROOTS = 3;

/**
 * Returns an element that lists the merged changes of each environment with one of the keys. Without such an
 * environment, it stays empty.
 * @param {ViewScope} viewScope @param {Item[]} items @param {UsedChannel[]} channels that use the keys
 */
export function environmentPreviews(viewScope, items, channels) {
  const element = h('div', { class: 'stack optional-notices' });
  const itemsIn = (/** @type {string[]} */ layers) =>
    items.filter(({ key }) => layers.some((layer) => key.startsWith(layer)));

  async function draw() {
    const pathsByRoot = new Map(items.map(({ key }) => [rootOf(key), key]));
    const guesses = await Promise.all([...pathsByRoot.values()].slice(0, MAX_ROOTS)
      .map((path) => findEnvironments({ ...viewScope, path }).then(({ stacks }) => stacks, () => [])));
    const all = [...channels.flatMap(({ usages }) => usages.map(({ layers }) => layers)), ...guesses.flat()];
    // The diff of a key already shows what the readers of a single layer get.
    const stacks = [...new Map(all.map((layers) => [layers.join(), layers])).values()]
      .filter((layers) => layers.length > 1 && itemsIn(layers).length > 0);
    fill(element, stacks.slice(0, MAX_COLUMNS).map(section), stacks.length > MAX_COLUMNS && h('p', { class: 'muted' },
      'The change also reaches ', bidiText(stacks.slice(MAX_COLUMNS).map(ownLayer).join(', ')), '.'));
  }

  /** @param {string[]} layers */
  function section(layers) {
    const title = `What ${ownLayer(layers).replace(/\/$/, '')} gets`;
    const written = itemsIn(layers);
    const isSensitive = written.some((item) => edits.hasSensitiveValue(item));
    return h('section', { 'class': 'stack tight', 'aria-label': title },
      h('h3', {}, bidiText(title), ' ', h('span', { class: 'muted small' }, bidiText(layers.join(' + ')))),
      layers.every((layer) => may(viewScope.caller, 'read', layer))
        ? previewList(viewScope, { layers, writes: written.map(writeOf) }, { isSensitive })
        : h('p', { class: 'muted' }, 'You may not read all of these layers.'));
  }
  draw();
  return element;
}
