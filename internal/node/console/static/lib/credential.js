// The token that the tabs of one browser share. They pass it over a BroadcastChannel, and each
// keeps it in session storage. Local storage, which is on disk, says only when it last changed.
import { emit, sleep } from './events.js';
import { readStorage, writeStorage } from './storage.js';

/**
 * @typedef {object} Credential
 * @property {string} token empty if nobody is signed in
 * @property {number} stamp grows with every change
 * @property {number} [since] the stamp of the sign-in, which a renewal keeps
 * @property {boolean} [signedOut] the user signed out, which discards unsaved edits
 * @property {import('./login.js').Renewal} [renewal]
 */

const LAST_CHANGE_KEY = 'conclave.signedIn';
const RESPONSE_TIMEOUT_MS = 400;
const tabs = new BroadcastChannel('conclave.credential');

/** @type {Credential} */
export let credential = readStorage('credential') ?? { token: '', stamp: 0 };
export let token = credential.token;
/** Ends the wait in joinTabs when another tab sends its credential. */
let onResponse = () => {};

/**
 * Returns local storage's record of the last credential change in any tab. `held` is true if that change set a token,
 * and false if it removed one.
 * @returns {{stamp: number, held?: boolean, signedOut?: boolean}}
 */
function readLastChange() {
  try {
    return JSON.parse(localStorage.getItem(LAST_CHANGE_KEY) ?? '');
  } catch {
    return { stamp: 0 };
  }
}

/**
 * Makes a credential the current one of this tab. A renewal keeps the identity, so it doesn't emit 'token', which
 * would restart the views.
 * @param {Credential} next
 */
function adopt(next) {
  const renewed = next.since !== undefined && next.since === credential.since;
  credential = next;
  writeStorage('credential', next);
  token = next.token;
  if (next.signedOut) emit('signout');
  if (!renewed) emit('token');
}

/** Replaces the credential in every tab. @param {Omit<Credential, 'stamp'>} fields */
export function shareCredential(fields) {
  // The highest stamp wins in every tab, so the new one must exceed all earlier ones even if the clock went back.
  const stamp = Math.max(Date.now(), credential.stamp + 1, readLastChange().stamp + 1);
  const next = { since: stamp, ...fields, stamp };
  try {
    localStorage.setItem(LAST_CHANGE_KEY,
      JSON.stringify({ stamp, held: Boolean(next.token), signedOut: next.signedOut }));
  } catch {
    // Without local storage, only the open tabs learn of the change.
  }
  tabs.postMessage(next);
  adopt(next);
}

/** @param {string} value empty to continue as anonymous */
export const setToken = (value) => shareCredential({ token: value });

export const signOut = () => shareCredential({ token: '', signedOut: true });

/** Catches up with sign-ins and sign-outs that happened while this page wasn't running. */
export async function joinTabs() {
  const { stamp, held: hasToken, signedOut } = readLastChange();
  if (stamp <= credential.stamp) return;
  if (hasToken) {
    // A negative stamp asks the other tabs for their credential.
    tabs.postMessage({ stamp: -1 });
    await Promise.race([new Promise((resolve) => { onResponse = () => resolve(true); }), sleep(RESPONSE_TIMEOUT_MS)]);
  }
  // The last change removed the token, or no tab answered in time: continue without a token. In the second case, stay
  // one stamp behind, so that a late answer still replaces this credential.
  if (credential.stamp < stamp) adopt({ token: '', stamp: hasToken ? stamp - 1 : stamp, signedOut });
}

// A message is either another tab's credential, or its request for ours. Answer only if ours is up to date.
tabs.addEventListener('message', ({ data }) => {
  if (data.stamp > credential.stamp) {
    adopt(data);
    onResponse();
  } else if (data.stamp < 0 && token && credential.stamp >= readLastChange().stamp) {
    tabs.postMessage(credential);
  }
});
// A page that returns from the browser's back/forward cache may have missed messages.
addEventListener('pageshow', (event) => event.persisted && joinTabs());
