// The serving node's latest view of the cluster. It is renewed with each heartbeat, and dropped when the node doesn't answer.
import { emit, keepFresh } from './events.js';
import { clusterName } from './health.js';
import { connection, get } from './http.js';
import { session } from './session.js';
/** @import {Cluster} from './health.js' */

const TIMEOUT_MS = 5000;
const MESSAGE_LEVEL = 5;

/** `last` outlasts a failure. @type {{current?: Cluster, last?: Cluster}} */
export const cluster = {};

export function watchCluster() {
  const { signal } = new AbortController();
  keepFresh(signal, async () => {
    if (!session.caller && !session.problem) return true;
    cluster.current = session.problem ? undefined : await get('cluster', {}, AbortSignal.timeout(TIMEOUT_MS)).catch(() => undefined);
    cluster.last = cluster.current ?? cluster.last;
    emit('health');
    return true;
  }, 'session');
  // Only a confirmed read ends the staleness, and the open page may make none.
  keepFresh(signal, async () => {
    if (connection.stale && connection.hasLeader && !session.problem) await get('namespaces', { limit: 1 }).catch(() => undefined);
    return true;
  }, 'session');
}

/** Reports whether the store's feature level has messages. */
export const takesMessages = () => (cluster.last?.featureLevel ?? MESSAGE_LEVEL) >= MESSAGE_LEVEL;

/** Names the cluster that this page changes. */
export const thisCluster = () => connection.proxyFor || clusterName(cluster.last, location.host);
