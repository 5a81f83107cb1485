// A channel's rollout in one row, and the home page's list of those that need attention.
import { listChannels, running } from '../lib/channels.js';
import { h, refill } from '../lib/dom.js';
import { keepFresh } from '../lib/events.js';
import { get } from '../lib/http.js';
import { folderOf, link } from '../lib/route.js';
import { useStyle } from '../lib/style.js';
import { icon } from '../ui/icons.js';
import { badge, byline, isolated } from '../ui/parts.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Caller} from '../lib/rights.js' */

const MAX_NAMESPACES = 30;
const WITHDRAWAL_SHOWN_MS = 3_600_000;

/** @param {string} namespace @param {{name: string, policy: {prefix: string}}} channel */
export const channelLink = (namespace, { name, policy }) => link('rollouts', namespace, folderOf(policy.prefix), { channel: name });

/** @param {Channel} channel */
export function stateBadge({ rollout, policy }) {
  if (!rollout) return badge('No release yet');
  if (rollout.awaitsApproval) return badge('Needs approval', 'warn dot');
  if (rollout.halted) return badge('Halted', 'danger');
  if (rollout.state === 'running') return badge(rollout.step ? `Step ${rollout.step} of ${Math.max(rollout.step, (rollout.steps ?? policy.steps).length)}` : 'Starting', 'accent dot');
  const [label, tone] = { completed: ['Completed', 'ok'], withdrawn: ['Withdrawn', 'danger'], undone: ['Undone', 'warn'] }[rollout.state] ?? [rollout.state, ''];
  return badge(label, `${tone} dot`);
}

/** @param {string} namespace @param {Channel} channel @param {string} [title] */
export function channelRow(namespace, channel, title = channel.name) {
  const { policy, stable, rollout } = channel;
  const comment = rollout?.state === 'withdrawn' ? rollout.reason : rollout?.message;
  return h('li', {}, h('a', { class: 'release-row', href: channelLink(namespace, channel) },
    h('span', { class: 'row' }, icon('rocket'), h('strong', {}, title), stateBadge(channel)),
    h('span', { class: 'muted small' }, policy.prefix && [h('code', {}, isolated(policy.prefix)), ' · '],
      [stable, running(channel)?.release].filter(Boolean).join(' → ') || 'no release', comment && [' · ', isolated(comment)]),
    h('span', { class: 'muted small' }, rollout && byline(rollout.by, rollout.ended ?? rollout.started))));
}

/** @param {Channel} channel */
const needsAttention = ({ rollout }) => rollout?.state === 'running'
  || (rollout?.state === 'withdrawn' && Date.now() - Date.parse(rollout.ended ?? '') < WITHDRAWAL_SHOWN_MS);

/**
 * Lists running, waiting and recently withdrawn rollouts. It is empty without any, and omits namespaces that it can't read.
 * @param {{namespaces: string[], signal: AbortSignal}} options
 */
export function runningRollouts({ namespaces, signal }) {
  const element = h('div', { class: 'stack tight' });
  /** Asking first keeps refusals out of the audit log. @type {Map<string, Caller>} */
  const callers = new Map();
  /** @param {string} namespace */
  async function read(namespace) {
    const caller = callers.get(namespace) ?? await get('whoami', { namespace }, signal);
    callers.set(namespace, caller);
    return (await listChannels({ namespace, path: '', caller, signal })).filter(needsAttention).map((channel) => ({ namespace, channel }));
  }
  let shown = '[]';
  keepFresh(signal, async () => {
    const results = await Promise.allSettled(namespaces.slice(0, MAX_NAMESPACES).map(read));
    const found = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    if (JSON.stringify(found) !== shown) {
      shown = JSON.stringify(found);
      await useStyle('rollouts');
      refill(element, found.length > 0 && [
        h('h2', {}, 'Rollouts'),
        h('div', { class: 'card table paged' }, h('ul', { class: 'rows' }, found.map(({ namespace, channel }) => channelRow(namespace, channel, `${namespace} / ${channel.name}`)))),
        namespaces.length > MAX_NAMESPACES && h('p', { class: 'muted small' }, `This list covers the first ${MAX_NAMESPACES} namespaces.`),
      ]);
    }
    return !results.some((result) => result.status === 'rejected' && result.reason.retryable);
  });
  return element;
}
