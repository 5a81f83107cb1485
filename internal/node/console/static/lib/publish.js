// Checks and publishes the tray's items as one transaction.
import { takesMessages } from './cluster.js';
import { Problem, messageHeader, request } from './http.js';
import { writeKey } from './store.js';
/** @import {Item} from './tray.js' */

/** @typedef {{kind: string, severity: 'error' | 'warning', message: string, key?: string, line?: number, configSet?: string}} Finding */

/** Each key's condition is the revision that the user saw, so a repeat can't apply twice. @param {Item[]} items of one namespace */
const transaction = (items) => ({
  namespace: items[0].namespace,
  if: items.map(({ key, base }) => (base ? { key, revision: base.revision } : { key, exists: false })),
  then: items.map(({ key, value }) => (value ? { op: 'put', key, ...value } : { op: 'delete', key })),
});

/** Returns a message as the store accepts it. */
const storable = (message = '') => (takesMessages() ? message.replace(/\p{Cc}/gu, ' ').trim() : '');

/** @param {string} [message] */
export const reasonHeader = (message) => messageHeader(storable(message));

/** Posts a JSON body with a message for the history. @param {string} path @param {object} body @param {string} [message] @param {AbortSignal} [signal] */
export async function postWithMessage(path, body, message, signal) {
  const headers = { 'Content-Type': 'application/json', ...reasonHeader(message) };
  return (await request(path, { method: 'POST', headers, body: JSON.stringify(body), signal })).body;
}

/** @param {Item[]} items @param {AbortSignal} signal @returns {Promise<{accepted: boolean, findings?: Finding[], more?: boolean}>} */
export function checkItems(items, signal) {
  return postWithMessage('check', transaction(items), '', signal).catch(async (error) => {
    const { warnings } = await createAlone(items, error, { dryRun: true, signal });
    return { accepted: true, findings: warnings.map((message) => ({ kind: 'warning', severity: 'warning', key: items[0].key, message })) };
  });
}

/** Returns the new revision. @param {Item[]} items @param {string} message @returns {Promise<number>} */
export async function publishItems(items, message) {
  return (await postWithMessage('txn', transaction(items), message).catch((error) => createAlone(items, error, { message: storable(message) }))).revision;
}

/**
 * A transaction's conditions need the read right. Without it, a caller can still create one key at a time.
 * @param {Item[]} items @param {unknown} error why the transaction failed @param {Parameters<typeof writeKey>[4]} options
 */
function createAlone([{ namespace, key, base, value }, ...others], error, options) {
  if (Problem.from(error).status !== 403 || others.length > 0 || base || !value) throw error;
  return writeKey(namespace, key, value, 0, options);
}
