// Says why a rollout was withdrawn, and when it is tried again.
import { h } from '../lib/dom.js';
import { timestamp } from '../ui/parts.js';
/** @import {Channel, Rollout} from '../lib/channels.js' */
/** @import {Child} from '../lib/dom.js' */

// A withdrawal returns a channel's readers to the stable release. The operator may retry a rollout that it started
// for a ConfigChannel, the Kubernetes resource of a channel.

/**
 * The text for each recorded cause. A trial pod is an extra pod that tries the new release.
 * @type {Record<string, string>}
 */
const CAUSES = {
  'never-worked': 'the trial pod never worked, and may lack something that arrives later',
  'inconclusive': 'the failure may have nothing to do with the change',
  'evidence': 'a reader, a check or a render failed with the change',
  'person': 'somebody took the change back',
};

/** The operator's delays from a withdrawal to each scheduled retry. The store doesn't record them. */
const RETRY_DELAY_MINUTES = [1, 3, 9];

/**
 * Shows the cause and the next retry. Returns undefined if the store has recorded no cause.
 * @param {Channel} channel
 * @param {Rollout} rollout
 * @returns {Child}
 */
export function withdrawalDetails(channel, rollout) {
  const { cause } = rollout;
  if (!cause) return undefined;
  return h('div', {},
    h('p', {}, `Cause: ${CAUSES[cause] ?? cause}.`),
    h('p', {}, 'Next retry: ', nextRetry(channel, rollout)));
}

/**
 * Returns the rest of the sentence "Next retry: ".
 * @param {Channel} channel
 * @param {Rollout} rollout
 * @returns {Child}
 */
function nextRetry({ policy }, { cause, by = '', ended = '', scheduledRetries = 0 }) {
  if (cause === 'person') return 'none. Start a rollout to try again.';
  if (!by.startsWith('configchannel:')) {
    return 'none, unless a ConfigChannel manages this channel. Start a rollout to try again.';
  }
  // The operator schedules a retry only if the change may not be at fault, and the channel needs no approval.
  const mayPassLater = cause === 'never-worked' || cause === 'inconclusive';
  if (!mayPassLater || policy.approvers.length > 0) {
    return "none is scheduled. The ConfigChannel's status says what would cause one.";
  }

  const minutes = RETRY_DELAY_MINUTES[Math.min(scheduledRetries, RETRY_DELAY_MINUTES.length - 1)];
  const due = timestamp(new Date(Date.parse(ended) + minutes * 60_000).toISOString());
  if (scheduledRetries >= RETRY_DELAY_MINUTES.length) {
    return [`none, unless the ConfigChannel's spec.retries is above ${scheduledRetries}. Then it is due at `, due, '.'];
  }
  return ['due at ', due, ', unless the keys have changed, or the ConfigChannel is paused or has no retries left.'];
}
