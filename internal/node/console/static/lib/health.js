// Turns a node's view of the cluster into findings, the worst first.

/**
 * @typedef {{name: string, role: string, reachable?: boolean, version?: string, appliedIndex?: number,
 *   stale?: boolean, staleCause?: string, forked?: boolean,
 *   memoryBytes?: number, memoryLimitBytes?: number, diskBytes?: number, diskLimitBytes?: number}} Member
 * @typedef {{name: string, namespace?: string, warning?: string, advice?: string}} Limit
 * @typedef {{clusterID: string, name: string, version: string, ready: boolean, notReadyReason?: string,
 *   leader: string, term: number,
 *   revision: number, commitIndex: number, featureLevel: number, members: Member[], limits?: Limit[]}} Cluster
 * @typedef {{tone: 'ok' | 'warn' | 'danger', title: string, advice: string, command?: string}} Finding
 */

/** The share of a limit from which the console warns. */
export const NEARLY_FULL = 0.85;
/** How many of the node's nearly full limits get a finding of their own. */
const MAX_LIMIT_FINDINGS = 5;

/** Returns the cluster's problems, or one finding with the tone 'ok'. @param {Cluster} cluster @returns {Finding[]} */
export function diagnose({ name, ready, notReadyReason, leader, members, limits }) {
  const voters = members.filter(({ role }) => role === 'Voter');
  const majority = Math.floor(voters.length / 2) + 1;
  const quorum = `Writes need ${majority} of ${voters.length} voters.`;
  /** @type {Finding[]} */
  const findings = [];
  if (!leader) {
    findings.push({
      tone: 'danger', title: 'No leader',
      advice: `${quorum} Start the stopped members, and check the network between them.`
    });
  } else if (voters.length > 0
      && voters.filter(({ reachable }) => reachable === false).length > voters.length - majority) {
    findings.push({
      tone: 'danger', title: 'No quorum',
      advice: `${quorum} Start the stopped members, and check the network between them.`
    });
  } else if (!ready) {
    findings.push({
      tone: 'warn', title: `${name} is not ready`, advice: notReadyReason ?? 'Check its log.',
      command: 'conclave status'
    });
  }
  for (const member of members) {
    if (member.reachable === false) {
      findings.push({
        tone: 'warn', title: `${member.name} is unreachable`,
        advice: `It is down, or cut off from ${name}. ${quorum} Check its process and network.`,
        command: 'conclave status'
      });
    } else if (member.forked) {
      findings.push(forkFinding(member));
    } else if (member.stale) {
      findings.push(staleFinding(member));
    }
    if (nearlyFull(member.memoryBytes, member.memoryLimitBytes)) findings.push(memoryFinding(member));
  }
  findings.push(...limitFindings(limits ?? []));
  if (findings.length > 0) return findings;
  if (members.some(({ reachable }) => reachable === undefined)) {
    return [
      { tone: 'ok', title: 'The cluster has a leader', advice: `${quorum} This node has no report from some members.` }
    ];
  }
  const toleratedFailures = voters.length - majority;
  return [
    { tone: 'ok', title: 'The cluster is healthy', advice: toleratedFailures
      ? `${quorum} It keeps working if ${toleratedFailures} of them ${toleratedFailures > 1 ? 'fail' : 'fails'}.`
      : 'It needs three voters to survive a failure.' }
  ];
}

/**
 * Sums up the health in a word or two. It says "Healthy" only if every member has just reported. The connection's
 * `stale` means that the console's last read wasn't confirmed by a leader; a member's `stale` is that member's own
 * report.
 * @param {Cluster | undefined} cluster
 * @param {{offline: boolean, hasLeader: boolean, stale: boolean}} connection
 */
export function summarize(cluster, { offline, hasLeader, stale }) {
  if (offline) return { tone: 'danger', label: 'Offline' };
  if (!hasLeader || cluster?.leader === '') return { tone: 'danger', label: 'No leader' };
  if (!cluster) return { tone: '', label: 'Health unknown' };
  const [{ tone, title }] = diagnose(cluster);
  if (tone === 'danger') return { tone, label: title };
  const down = cluster.members.filter(({ reachable }) => reachable === false).length;
  if (down > 0) return { tone: 'warn', label: `${down} of ${cluster.members.length} down` };
  const staleMembers = cluster.members.filter((member) => member.stale).length;
  if (!stale && staleMembers > 0) {
    return { tone: 'warn', label: `${staleMembers} of ${cluster.members.length} stale` };
  }
  if (stale || tone === 'warn') return { tone: 'warn', label: stale ? 'Stale' : 'Needs attention' };
  return cluster.members.every(({ reachable }) => reachable)
    ? { tone: 'ok', label: 'Healthy' }
    : { tone: '', label: 'Has a leader' };
}

/**
 * Returns a display name such as "cfg at HOST" for the members cfg-0, cfg-1 and so on. It includes the host because
 * staging and production may use the same names.
 * @param {Cluster | undefined} cluster
 * @param {string} host the page's
 */
export function clusterName(cluster, host) {
  const stems = new Set(cluster?.members.map(({ name }) => name.replace(/-?\d+$/, '')));
  const [stem] = stems;
  return stems.size === 1 && stem ? `${stem} at ${host}` : host;
}

/**
 * Describes the limits that are nearly full. The whole store's limits come first, so that full namespaces can't hide
 * them.
 * @param {Limit[]} limits the fullest first
 * @returns {Finding[]}
 */
function limitFindings(limits) {
  const warned = limits.filter(({ warning }) => warning)
    .toSorted((a, b) => Number(Boolean(a.namespace)) - Number(Boolean(b.namespace)));
  /** @type {Finding[]} */
  const findings = warned.slice(0, MAX_LIMIT_FINDINGS).map(({ name, warning = '', advice = '' }) => ({
    // A disk's warning starts with its member's name, which keeps its spelling.
    tone: 'warn', title: name === 'disk' ? warning : capitalized(warning), advice: `${capitalized(advice)}.`
  }));
  if (warned.length > MAX_LIMIT_FINDINGS) {
    findings.push({
      tone: 'warn', title: 'More limits are nearly full', advice: 'The command conclave status lists them.'
    });
  }
  return findings;
}

const capitalized = (/** @type {string} */ text) => text.charAt(0).toUpperCase() + text.slice(1);

const nearlyFull = (bytes = 0, limit = 0) => limit > 0 && bytes >= NEARLY_FULL * limit;

/** @param {Member} member @returns {Finding} */
function memoryFinding({ name }) {
  return {
    tone: 'warn', title: `${name} is short of memory`, advice: 'Raise its memory limit, or keep less history.',
    command: 'conclave settings set --help'
  };
}

/** Describes a member whose data may be behind the leader's. @param {Member} member @returns {Finding} */
function staleFinding({ name, staleCause }) {
  const cause = staleCause ? `Likely cause: ${staleCause}.` : 'Check its disk and network.';
  const advice = `It can't confirm that its data is current. ${cause}`;
  return { tone: 'warn', title: `${name} is stale`, advice, command: 'conclave status' };
}

/** Describes a member whose committed log contradicts the leader's. @param {Member} member @returns {Finding} */
function forkFinding({ name }) {
  const advice = 'It serves nothing. Keep it running while it saves a backup and repairs itself.';
  return { tone: 'warn', title: `${name} has another history than the leader`, advice, command: 'conclave status' };
}
