// A heartbeat that tracks the caller's permissions, the connection and the store's revision.
import { credential, token } from './credential.js';
import { emit, sleep } from './events.js';
import { request } from './http.js';
import { Problem } from './problem.js';
/** @import {Caller} from './rights.js' */

const HEARTBEAT_MS = 2000;
const TIMEOUT_MS = 8000;

/**
 * The permissions assumed for an anonymous caller. An enforcing store doesn't report them, but may allow reads.
 * @type {Caller}
 */
const ANONYMOUS = { who: 'anonymous', mode: 'enforced', grants: [{ may: ['read'], keys: [''] }] };

export const session = {
  // The namespace that `caller` describes, or '' for the store.
  namespace: '',
  /**
   * The last known identity. It is retained after a failure, so that open views stay mounted.
   * @type {Caller | undefined}
   */
  caller: undefined,
  /** Why the last heartbeat failed. @type {Problem | undefined} */
  problem: undefined,
  hasLeader: true,
  revision: 0,
};

/** Reports whether the node has refused the tab's token, so that pages must hide their values. */
export const tokenHasEnded = () => Boolean(token) && session.problem?.status === 401 && !session.problem.retryable;

let pending = new AbortController();

/** Restarts the heartbeat for another namespace or token. @param {string} namespace */
export async function restartHeartbeat(namespace) {
  pending.abort();
  pending = new AbortController();
  const { signal } = pending;
  Object.assign(session, { namespace, caller: undefined, problem: undefined });
  while (!signal.aborted) {
    if (!document.hidden || !session.caller) await sendHeartbeat(signal);
    // Repeating refused credentials would only fill the audit log. An ID token may still be renewed.
    const renewable = session.problem?.cause === 'expired' && credential.renewal;
    if (session.problem?.status === 401 && !session.problem.retryable && !renewable) return;
    await sleep(HEARTBEAT_MS);
  }
}

/** Asks the node who the caller is, and records the answer or the failure in `session`. @param {AbortSignal} signal */
async function sendHeartbeat(signal) {
  const reply = await request('whoami', {
    query: { namespace: session.namespace }, signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
  }).catch(Problem.from);
  if (signal.aborted) return;
  if (reply instanceof Problem) {
    session.problem = reply;
    if (reply.status === 401 && !token) session.caller = ANONYMOUS;
  } else {
    // Changes may have been missed while heartbeats failed, so make the views reload.
    if (session.problem) emit('change');
    Object.assign(session,
      { caller: reply.body, problem: undefined, hasLeader: reply.hasLeader, revision: reply.revision });
  }
  emit('session');
}
