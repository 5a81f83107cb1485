// Checks and publishes the tray's items (the user's pending changes) as one transaction.
import { Problem, messageHeader, request } from './http.js';
import { syntaxOf } from './outline.js';
import { writeKey } from './store.js';
import { toEditor } from './value.js';
/** @import {Item} from './tray.js' */

/**
 * @typedef {{kind: string, severity: 'error' | 'warning', message: string, key?: string, line?: number,
 *   configSet?: string}} Finding
 */

/**
 * Builds a transaction. Each write is conditional on the revision that the user saw, so a retry can't apply twice.
 * @param {Item[]} items of one namespace
 */
const transaction = (items) => ({
  namespace: items[0].namespace,
  if: items.map(({ key, base }) => (base ? { key, revision: base.revision } : { key, exists: false })),
  then: items.map(({ key, value }) => (value ? { op: 'put', key, ...value } : { op: 'delete', key })),
});

/** Replaces a message's control characters with spaces. */
const sanitizeMessage = (message = '') => message.replace(/\p{Cc}/gu, ' ').trim();

/** Returns the header that records a user's message in the history of a write. @param {string} [message] */
export const reasonHeader = (message) => messageHeader(sanitizeMessage(message));

/**
 * Posts a JSON body with a message for the history.
 * @param {string} path
 * @param {object} body
 * @param {string} [message]
 * @param {AbortSignal} [signal]
 */
function post(path, body, message, signal) {
  const headers = { 'Content-Type': 'application/json', ...reasonHeader(message) };
  return request(path, { method: 'POST', headers, body: JSON.stringify(body), signal });
}

/** Is like post, but returns only the reply's body. @param {Parameters<typeof post>} args */
export const postWithMessage = async (...args) => (await post(...args)).body;

/** @param {Finding} finding */
export const isSyntaxError = ({ kind, severity }) => kind === 'syntax' && severity === 'error';

/**
 * Has the node check the items without writing them. Comments in a JSON file that already had some are only a
 * warning.
 * @param {Item[]} items
 * @param {AbortSignal} signal
 */
export async function checkItems(items, signal) {
  const result = await check(items, signal);
  for (const finding of result.findings?.filter(isSyntaxError) ?? []) {
    const item = items.find(({ key }) => key === finding.key);
    if (!item || !await keepsRelaxedJSON(item, signal)) continue;
    Object.assign(finding,
      { kind: 'warning', severity: 'warning', message: 'This file has comments or trailing commas, which a strict JSON reader refuses.' });
  }
  return result;
}

/**
 * Reports whether a JSON file already had comments or trailing commas before its change (`base`), and whether both
 * that version and the new one (`value`) parse once those are allowed.
 * @param {Item} item
 * @param {AbortSignal} signal
 */
async function keepsRelaxedJSON(item, signal) {
  const { key, base, value } = item;
  if (syntaxOf(key) !== 'json' || !base?.text || !value?.text || isStrictJSON(base.text)) return false;
  // Without a JSON media type, the node reads a file by its name, which allows comments.
  const results = await Promise.all([base, value]
    .map(({ text }) => check([{ ...item, value: { type: 'text/plain', text } }], signal)));
  return !results.some(({ findings }) => findings?.some(isSyntaxError));
}

/** @param {string} text */
function isStrictJSON(text) {
  try {
    JSON.parse(toEditor(text));
    return true;
  } catch {
    return false;
  }
}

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
 * Sends the transaction to the node's check. `accepted` says that the store would take it.
 * @param {Item[]} items
 * @param {AbortSignal} signal
 * @returns {Promise<{accepted: boolean, findings?: Finding[], more?: boolean}>}
 */
function check(items, signal) {
  return post('check', transaction(items), '', signal).then(({ body, headers }) => {
    const warning = headers.get('Conclave-Undo-Warning');
    if (!warning) return body;
    const message = `${warning[0].toUpperCase()}${warning.slice(1)}. ${saveAdvice(items[0])}`;
    return { ...body, findings: [...body.findings, { kind: 'warning', severity: 'warning', message }] };
  }, async (error) => {
    const { warnings } = await createSingleKey(items, error, { dryRun: true, signal });
    return {
      accepted: true,
      findings: warnings.map((message) => ({ kind: 'warning', severity: 'warning', key: items[0].key, message }))
    };
  });
}

/**
 * Writes the items, and returns the new revision.
 * @param {Item[]} items
 * @param {string} message
 * @returns {Promise<number>}
 */
export async function publishItems(items, message) {
  return (await postWithMessage('txn', transaction(items), message)
    .catch((error) => createSingleKey(items, error, { message: sanitizeMessage(message) }))).revision;
}

/**
 * Falls back to a plain PUT for a single new key, and otherwise rethrows `error`. This serves callers without the
 * read permission, which a transaction's conditions need.
 * @param {Item[]} items
 * @param {unknown} error why the transaction failed
 * @param {Parameters<typeof writeKey>[4]} options
 */
function createSingleKey([{ namespace, key, base, value }, ...others], error, options) {
  if (Problem.from(error).status !== 403 || others.length > 0 || base || !value) throw error;
  // Revision 0 makes the write fail if the key exists.
  return writeKey(namespace, key, value, 0, options);
}
