// Checks and publishes the tray's items (the user's pending changes) as one transaction.
import { forceHeader, jsonPost, messageHeader, post, request } from './http.js';
import { Problem } from './problem.js';
import { writeKey } from './store.js';
import { storedValue, transaction } from './transaction.js';
/** @import {Syntax} from './outline.js' */
/** @typedef {Parameters<typeof transaction>[0][number]} Item */

/**
 * @typedef {{kind: string, severity: 'error' | 'warning', message: string, key?: string, line?: number,
 *   configSet?: string}} Finding
 */

/**
 * Reports whether items only go back to earlier values. The node never refuses its own reverts as harmful, so the
 * console forces these writes.
 * @param {Item[]} items
 */
const goBack = (items) => items.every(({ kind }) => kind === 'revert' || kind === 'restore');

/** Reports whether a finding is a harm to readers, which the node refuses unless it is forced. @param {Finding} finding */
export const isHarm = ({ kind, severity }) => kind === 'harm' && severity === 'error';

/**
 * Has the node check the items without writing them. `accepted` says that the store would take the items, at least
 * with "Publish anyway".
 * @param {Item[]} items
 * @param {AbortSignal} signal
 */
export async function checkItems(items, signal) {
  const result = await check(items, signal, goBack(items));
  if (result.findings?.some(isHarm)) result.accepted = (await check(items, signal, true)).accepted;
  return result;
}

/**
 * Returns the format in which the node parses a key with a media type, or undefined for plain text or after an error.
 * @param {string} namespace @param {string} key @param {string} type @param {AbortSignal} signal
 */
export const readFormat = (namespace, key, type, signal) =>
  request('check', jsonPost({ namespace, then: [{ op: 'put', key, type, text: '' }] }, { signal }))
    .then(formatIn, () => undefined);

/** @param {{headers: Headers}} reply of a check */
const formatIn = ({ headers }) => /** @type {Syntax | undefined} */ (headers.get('Conclave-Format') ?? undefined);

/**
 * When each item first got a saveAdvice. The tray publishes only if its last check repeats the findings that it has
 * shown, so the time in the advice must not change.
 * @type {WeakMap<Item, string>}
 */
const adviceTimes = new WeakMap();

/**
 * Names the commands that save and restore an item's namespace. The file's name has the time, so that a later export can't
 * overwrite the only copy of deleted keys.
 * @param {Item} item
 */
function saveAdvice(item) {
  const { namespace } = item;
  const time = adviceTimes.get(item) ?? new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  adviceTimes.set(item, time);
  const file = `${namespace}-${time}.jsonl`;
  return `To save the namespace first, run "conclave export ${namespace} > ${file}". `
    + `To write all of its saved keys back, run "conclave import ${namespace} ${file}".`;
}

/**
 * Sends the transaction to the node's check. `accepted` says that the store would take it. Only a single value has a
 * `format`.
 * @param {Item[]} items
 * @param {AbortSignal} signal
 * @param {boolean} force
 * @returns {Promise<{accepted: boolean, findings?: Finding[], more?: boolean, format?: Syntax}>}
 */
async function check(items, signal, force) {
  const headers = { Prefer: 'tolerate-comments', ...forceHeader(force) };
  return request('check', jsonPost(transaction(items), { headers, signal })).then((reply) => {
    const warning = reply.headers.get('Conclave-Undo-Warning');
    if (!warning) return { ...reply.body, format: formatIn(reply) };
    const message = `${warning[0].toUpperCase()}${warning.slice(1)}. ${saveAdvice(items[0])}`;
    return { ...reply.body, findings: [...reply.body.findings, { kind: 'warning', severity: 'warning', message }] };
  }, async (error) => {
    const { key } = items[0];
    const reply = await createSingleKey(items, error, { dryRun: true, force, signal }).catch((refusal) =>
      (refusal.code === 'harmful_change' ? Problem.from(refusal) : Promise.reject(refusal)));
    return reply instanceof Problem
      ? { accepted: false, findings: reply.harms.map(({ message }) => ({ kind: 'harm', severity: 'error', key, message })) }
      : { accepted: true, findings: reply.warnings.map((message) => ({ kind: 'warning', severity: 'warning', key, message })) };
  });
}

/**
 * Writes the items, and returns the new revision.
 * @param {Item[]} items
 * @param {string} message
 * @param {boolean} despiteHarm
 * @returns {Promise<number>}
 */
export async function publishItems(items, message, despiteHarm) {
  const force = despiteHarm || goBack(items);
  const headers = { ...messageHeader(message), ...forceHeader(force) };
  return (await post('txn', transaction(items), { headers })
    .catch((error) => createSingleKey(items, error, { message, force }))).revision;
}

/**
 * Falls back to a plain PUT for a single new key, and otherwise rethrows `error`. This serves callers without the
 * read permission, which a transaction's conditions need.
 * @param {Item[]} items
 * @param {unknown} error why the transaction failed
 * @param {Parameters<typeof writeKey>[4]} options
 */
async function createSingleKey([item, ...others], error, options) {
  const value = storedValue(item);
  if (Problem.from(error).status !== 403 || others.length > 0 || item.base || !value) throw error;
  // Revision 0 makes the write fail if the key exists.
  return writeKey(item.namespace, item.key, value, 0, options);
}
