// Lists the channels that overlap a folder. With the URL parameter `channel`, it shows that channel's page.
import { fill, h } from '../lib/dom.js';
import { pollWhileVisible } from '../lib/events.js';
import { writablePrefix } from '../lib/releases.js';
import { scopes } from '../lib/rights.js';
import { folderOf, isPrefix, link } from '../lib/route.js';
import { icon } from '../ui/icons.js';
import { liveView } from '../ui/live.js';
import { button, emptyState, linkButton, noAccess, permissionBadge } from '../ui/parts.js';
import { channelDialog } from './channel-dialog.js';
import { channelRow, listWithFailures, withDrift } from './rollout-summary.js';
import { channelView } from './rollout.js';
/** @import {Summary} from './rollout-summary.js' */
/** @import {Context} from './workspace.js' */

/** @param {Context} context */
export function rolloutsView(context) {
  const { namespace, path, query, caller, signal, actions } = context;
  if (!scopes(caller, 'read', folderOf(path)).some(isPrefix)) return noAccess('read');
  if (query.has('channel')) return channelView(context);
  const writable = writablePrefix(caller, folderOf(path));
  fill(actions, linkButton([icon('pulse'), 'Readers'], link('readers', namespace, path)),
    writable === undefined
      ? permissionBadge('write')
      : button([icon('plus'), 'New channel'], () => channelDialog(context, writable), 'primary'));

  // Loads each channel with its failing readers and its drift: the stored keys that differ from its stable release.
  async function load() {
    const channels = await listWithFailures(context);
    return Promise.all(channels.map((channel) => withDrift(context, channel)));
  }
  // Readers' reports create no revision, so pollWhileVisible refreshes the list too.
  return liveView(signal, load, (channels) => channelList(namespace, channels), pollWhileVisible);
}

/** @param {string} namespace @param {Summary[]} channels */
function channelList(namespace, channels) {
  const content = channels.length === 0
    ? emptyState('rocket', 'No channels here',
      'A channel gives a change to one reader first, and withdraws it if that reader fails.')
    : h('ul', { class: 'rows' }, channels.map((channel) => channelRow(namespace, channel)));
  return h('div', { class: 'card table paged' }, content);
}
