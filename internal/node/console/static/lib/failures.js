// Reports a channel's failing readers. The rollout's state isn't enough: readers may crash after it has completed.
import { get } from './http.js';
/** @import {Channel} from './channels.js' */

/**
 * A page of a channel's readers (agents and other clients). `counts` is by state, and `readers` names some that
 * rejected.
 * @typedef {{counts: Record<string, number>, readers: {name: string, reason?: string, exitStatus?: number}[],
 *   documents?: {failing: number}[]}} Rejections
 */
/**
 * The readers of a channel that haven't left.
 * @typedef {{total: number, rejected: number, silent: number, failOnStable: number,
 *   rejections?: Rejections['readers']}} ReaderCounts
 */

const MAX_NAMED_READERS = 3;

/** Describes the failing readers, or returns '' if there are none. @param {ReaderCounts} counts */
export function describeFailures({ total, rejected, silent, failOnStable, rejections = [] }) {
  const names = rejections.map((reader) => [reader.name, rejectionReason(reader)].filter(Boolean).join(': '));
  if (rejected > names.length) names.push('…');
  return [
    rejected > 0 && `${rejected} of ${total} rejected (${names.join(', ')})`,
    silent > 0 && `${silent} of ${total} silent`,
    failOnStable > 0 && `${failOnStable} of ${total} failed on the stable release`,
  ].filter(Boolean).join(', ');
}

/** Sums up a page of readers. @param {Rejections} page @returns {ReaderCounts} */
export function countReaders({ counts, readers, documents = [] }) {
  const total = Object.entries(counts).reduce((sum, [state, count]) => (state === 'leaving' ? sum : sum + count), 0);
  // Each document counts its readers that fail on the stable release, as opposed to a rollout's candidate.
  const failOnStable = documents.reduce((sum, { failing }) => sum + failing, 0);
  return { total, rejected: counts.rejected, silent: counts.silent, failOnStable, rejections: readers };
}

/**
 * Fetches and describes a channel's failing readers. Returns undefined if the request fails.
 * @param {{namespace: string, signal: AbortSignal}} viewScope
 * @param {Channel} channel
 */
export function readFailures({ namespace, signal }, { name, policy }) {
  const query = { prefix: policy.prefix, channel: name, state: 'rejected', limit: MAX_NAMED_READERS };
  return get(`readers/${namespace}`, query, signal)
    .then((page) => describeFailures(countReaders(page)), () => undefined);
}

/** Returns the reason why a reader rejected its document. @param {{reason?: string, exitStatus?: number}} reader */
export function rejectionReason({ reason = '', exitStatus }) {
  return exitStatus ? `${reason} with exit status ${exitStatus}` : reason;
}
