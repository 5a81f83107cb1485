// The cluster's health and members, as the serving node sees them.
import { h, patch } from '../lib/dom.js';
import { keepFresh } from '../lib/events.js';
import { diagnose } from '../lib/health.js';
import { get } from '../lib/http.js';
import { may } from '../lib/rights.js';
import { attempt } from '../ui/live.js';
import { badge, command, facts, isolated, linkButton, loading, meter, notice } from '../ui/parts.js';
/** @import {Cluster, Member} from '../lib/health.js' */
/** @import {Caller} from '../lib/rights.js' */

/** The tour's chapters that show each state. */
const CHAPTERS = { healthy: 13, election: 15, partition: 20 };

/** @param {Caller} caller @param {AbortSignal} signal */
export function clusterView(caller, signal) {
  const load = () => Promise.all([
    /** @type {Promise<Cluster>} */ (get('cluster', {}, signal)),
    // A node that can't serve reads must still show its members.
    may(caller, 'read', '') ? get('usage', { consistency: 'local' }, signal).catch(() => undefined) : undefined,
  ]);
  const status = h('div', { role: 'status' }, loading());
  const element = h('div', { class: 'stack' }, status, h('div'));
  keepFresh(signal, () => attempt(status, async () => patch(element.children[1], overview(...await load()))), 'session');
  return element;
}

/** @param {Cluster} cluster @param {{bytes: number, quotaBytes: number, historyBytes: number, historyQuotaBytes: number}} [usage] */
function overview(cluster, usage) {
  return h('div', { class: 'stack' },
    h('div', { class: 'row spread intro' },
      h('div', { class: 'stack tight' }, h('h1', {}, 'Cluster'), h('p', { class: 'muted' }, 'As seen by member ', isolated(cluster.name), '.')),
      linkButton('See this state in the tour', `#/tour/${chapterOf(cluster)}`)),
    h('div', { class: 'stack tight' }, diagnose(cluster).map((finding) =>
      notice(finding.tone, finding.title, h('p', {}, finding.advice), finding.command && command(finding.command)))),
    h('div', { class: 'card padded figures' }, facts([
      ['Leader', cluster.leader || 'none'], ['Term', cluster.term], ['Revision', cluster.revision], ['Commit index', cluster.commitIndex],
      ['Cluster ID', h('code', {}, cluster.clusterID)],
    ])),
    h('h2', { class: 'section' }, 'Members'),
    h('div', { class: 'cards' }, cluster.members.toSorted((a, b) => a.name.localeCompare(b.name)).map((member) => memberCard(member, cluster))),
    usage && h('h2', { class: 'section' }, 'Store'),
    usage && h('div', { class: 'card padded pair' }, meter('Keys and values', usage.bytes, usage.quotaBytes), meter('History', usage.historyBytes, usage.historyQuotaBytes)),
  );
}

/** @param {Cluster} cluster */
function chapterOf({ leader, members }) {
  if (!leader) return CHAPTERS.election;
  return members.some(({ reachable }) => reachable === false) ? CHAPTERS.partition : CHAPTERS.healthy;
}

/** @param {Member} member @param {Cluster} cluster */
function memberCard(member, { leader }) {
  const [state, tone] = (member.reachable === false && ['Unreachable', 'danger']) || (member.name === leader && ['Leader', 'accent']) ||
    [member.role === 'Voter' && leader ? 'Follower' : member.role, ''];
  return h('section', { 'class': `card padded stack member ${tone}`, 'aria-label': member.name },
    h('div', { class: 'row spread' }, h('div', { class: 'named' }, h('span', { class: 'seat' }), h('h3', {}, isolated(member.name))), badge(state, tone)),
    facts([['Role', member.role], ['Applied index', member.appliedIndex], ['Version', member.version]]),
    member.memoryBytes !== undefined && meter('Memory', member.memoryBytes, member.memoryLimitBytes),
    member.diskBytes !== undefined && meter('Disk', member.diskBytes, member.diskLimitBytes));
}
