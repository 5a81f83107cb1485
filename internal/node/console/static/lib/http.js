// Sends requests to the node that served the page, with the tab's token.
import { token } from './credential.js';
import { emit } from './events.js';
import { renewIfDue } from './login.js';
import { Problem } from './problem.js';
import { learnSensitive } from './sensitive.js';

/**
 * @typedef {object} Options
 * @property {string} [method]
 * @property {Record<string, string | number | undefined>} [query] empty parameters are omitted
 * @property {Record<string, string>} [headers]
 * @property {BodyInit} [body]
 * @property {AbortSignal} [signal]
 * @property {boolean} [raw] makes `request` return the body's bytes
 * @property {boolean} [reveal] asks for sensitive values too; otherwise their entries are `hidden`
 */

const TIMEOUT_MS = 30_000;
/** The routes that read stored data, and so take `consistency`. */
const STORE_READS = /^(access|activity|channels|diff|history|keys|kv|namespaces|pairs|releases|render|revision-at|revisions|schemas|settings|usage)(\/|$)/;
/** The routes that are sent with POST, but only read. */
const POSTED_READS = /^(batch|edit|fields|preview)(\/|$)/;

/**
 * The state of the connection. `stale` means that the latest read used the member's local data, unconfirmed by a
 * leader. `proxyFor` is the cluster's name as `conclave console` gives it, or empty without that proxy. `epoch` counts
 * the changes of access, so that a reply from before one can be told apart.
 */
export const connection = { hasLeader: true, stale: false, proxyFor: '', epoch: 0 };

/** Reports whether a request reads stored data. @param {string} path @param {Options} options */
const isRead = (path, { method = 'GET' }) => POSTED_READS.test(path) || (STORE_READS.test(path) && method === 'GET');

/** Throws the Problem for a request that got no complete response. @returns {never} */
function noReply() {
  throw new Problem({
    status: 0, title: 'No reply from the node', outcome: 'unknown', retryable: true,
    detail: `Check your connection to ${location.host}.`,
  });
}

/** Returns a successful reply with its body unread. It has no timeout. @param {string} path @param {Options} options */
export async function stream(path, { query = {}, reveal, ...options }) {
  const url = new URL(`../v1/${path}`, location.href);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== '') url.searchParams.set(name, String(value));
  }
  await renewIfDue();
  // Prefer: hide-sensitive asks the node to leave out sensitive values. A listing or a diff mixes them with other
  // values, so if only the page hid them, they would reach the browser although the user never asked to see them.
  // With allow-anonymous, whoami also reports the permissions of a caller without a token.
  const Prefer = reveal ? 'allow-anonymous' : 'allow-anonymous, hide-sensitive';
  const headers = { ...(token && { Authorization: `Bearer ${token}` }), Prefer, ...options.headers };
  for (const [name, value] of Object.entries(headers)) {
    if (/[^\t -~]/.test(value)) {
      throw new Problem({
        status: name === 'Authorization' ? 401 : 400, title: `Invalid ${name}`,
        detail: 'Use printable ASCII characters only.'
      });
    }
  }
  const { epoch } = connection;
  const reply = await fetch(url, { ...options, headers, cache: 'no-store', redirect: 'error' }).catch(noReply);
  if (epoch === connection.epoch) learnSensitive(reply.headers.get('Conclave-Sensitive'));
  connection.proxyFor = decodeURIComponent(reply.headers.get('Conclave-Cluster-Name') ?? '');
  if (reply.headers.has('Conclave-Leader')) connection.hasLeader = reply.headers.get('Conclave-Leader') !== 'unknown';
  if (reply.headers.get('Content-Type') === 'application/problem+json') {
    throw new Problem(await reply.json().catch(noReply));
  }
  if (reply.status === 413) {
    throw new Problem({
      status: 413, title: 'A proxy refused the request',
      detail: `It is too large for ${location.host}. Raise the proxy's limit, such as client_max_body_size in nginx.`
    });
  }
  // Anything else without this header is a proxy's error or login page.
  return reply.ok && reply.headers.has('Conclave-Revision') ? reply : noReply();
}

/**
 * Like stream, but a read falls back to the member's local data if the member has no leader or isn't caught up.
 * @param {string} path
 * @param {Options} options
 */
export async function streamOrStale(path, options) {
  if (!isRead(path, options) || options.query?.consistency) return stream(path, options);
  // The reply of a linearizable read, or a falsy value if only a local read can succeed.
  const current = connection.hasLeader && await stream(path, options).catch((error) => {
    if (!['no_leader', 'not_caught_up'].includes(error.code)) throw error;
  });
  const reply = current || await stream(path, { ...options, query: { ...options.query, consistency: 'local' } });
  // Notify the views when reads become stale or current. Once reads are current again, the views must also reload.
  const stale = !current;
  if (connection.stale !== stale) {
    connection.stale = stale;
    emit('health');
    if (!stale) emit('change');
  }
  return reply;
}

/**
 * Returns a reply's JSON body and what its headers say about the store.
 * @param {string} path
 * @param {Options} [options]
 * @returns {Promise<{body: any, revision: number, hasLeader: boolean, headers: Headers, warnings: string[]}>}
 */
export async function request(path, options = {}) {
  const signal = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(options.signal ? [options.signal] : [])]);
  const { epoch } = connection;
  const reply = await streamOrStale(path, { ...options, signal });
  const content = await (options.raw ? reply.arrayBuffer() : reply.text()).catch(noReply);
  // A reply from before a change of access may have values that the caller must no longer see.
  if (epoch !== connection.epoch && (isRead(path, options) || options.query?.['dry-run'])) return request(path, options);
  return {
    body: typeof content === 'string' ? content && JSON.parse(content) : new Uint8Array(content),
    revision: Number(reply.headers.get('Conclave-Revision')),
    hasLeader: reply.headers.get('Conclave-Leader') !== 'unknown',
    headers: reply.headers,
    // The browser joins repeated headers with commas, and a warning may contain commas too. So split only before the
    // words that start a warning, such as `key "` or `3 more warnings`.
    warnings: reply.headers.get('Conclave-Warning')
      ?.split(/(?<!with this overlay), (?=(?:key|prefix|overlay) "|\d+ more warnings)/) ?? [],
  };
}

/**
 * Returns the header that records a user's message in the history of a write. Control characters become spaces.
 * @returns {Record<string, string>}
 */
export function messageHeader(message = '') {
  const line = message.replace(/\p{Cc}/gu, ' ').trim();
  return line ? { 'Conclave-Reason': encodeURIComponent(line) } : {};
}

/** @param {string} path @param {Options['query']} [query] @param {AbortSignal} [signal] */
export async function get(path, query, signal) {
  return (await request(path, { query, signal })).body;
}

/** @param {string} path @param {object} body @param {Options} [options] */
export async function post(path, body, options = {}) {
  return (await request(path, jsonPost(body, options))).body;
}

/** Returns the options of a POST with a JSON body. @param {object} body @param {Options} [options] @returns {Options} */
export const jsonPost = (body, options = {}) => ({
  ...options, method: 'POST', headers: { 'Content-Type': 'application/json', ...options.headers },
  body: JSON.stringify(body),
});

/**
 * Returns the header that overrides the node's rejection of a harmful change.
 * @param {string | boolean} [force] the rejection's digest, or true for any rejection
 * @returns {Record<string, string>}
 */
export const forceHeader = (force) => (force ? { 'Conclave-Force': String(force) } : {});

/**
 * Posts a dry run, and returns its body with the node's `warnings`.
 * @param {string} path
 * @param {object} body
 */
export async function postDryRun(path, body) {
  const reply = await request(path, jsonPost(body, { query: { 'dry-run': 1 } }));
  return { ...reply.body, warnings: reply.warnings };
}
