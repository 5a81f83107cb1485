// Shows the readers of a folder, and whether each reader has accepted its document.
import { h } from '../lib/dom.js';
import { scopes } from '../lib/rights.js';
import { folderOf, isPrefix } from '../lib/route.js';
import { bidiText, noAccess } from '../ui/parts.js';
import { readerList } from './reader-list.js';
/** @import {Context} from './workspace.js' */

/**
 * Returns a list of readers for each prefix of the folder that the caller may read.
 * @param {Context} context
 */
export function readersView(context) {
  const readable = scopes(context.caller, 'read', folderOf(context.path)).filter(isPrefix);
  if (readable.length === 0) return noAccess('read');
  return [
    h('div', { class: 'stack tight' }, h('h2', {}, 'Readers'),
      h('p', { class: 'muted' },
        "Agents, Go programs, importers and exports with a rollout report what they run. Plain reads and watches aren't listed.")),
    ...readable.map((prefix) => h('section', { class: 'card table' },
      readable.length > 1 && h('h3', { class: 'card-head row mono' }, bidiText(prefix)),
      readerList(context, { prefix }))),
  ];
}
