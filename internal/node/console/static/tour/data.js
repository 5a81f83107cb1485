// Fetches the tour's recordings. The node runs Raft; the page only draws the result.

// A recording is a list of moments. Each is one step of a simulated cluster, with its caption in `text`.
// - A moment's `actors` are the members that its caption is about. `dropped` has writes removed from their logs.
// - Members with the same `side` are on the same side of a network partition.
// - A member's `leftMillis` is the time until its election timeout.
// - An entry has a `command` if a client wrote it, and is `saved` once it is on disk.
// - `detail` and `hidden` mark what the page shows only while its Details switch is on.

/**
 * @typedef {{index: number, term: number, command?: string, saved?: boolean, committed?: boolean,
 *   hidden?: boolean}} Entry
 * @typedef {{name: string, role: string, term: number, vote?: string, value?: string, side: number,
 *   slowDisk?: boolean, timeoutMillis: number, leftMillis: number, log: Entry[]}} Member
 * @typedef {{id: number, from: string, to: string, kind: string, label: string, lost?: boolean,
 *   detail?: boolean}} Message
 * @typedef {{name: string, command: string, state: string}} Client
 * @typedef {{text: string, millis: number, members: Member[], actors?: string[], messages?: Message[],
 *   clients?: Client[], dropped?: (Entry & {member: string})[], quietHeartbeats?: boolean, detail?: boolean}} Moment
 * @typedef {{title?: string, summary?: string, start: number, moments: Moment[]}} Recording
 * @typedef {{chapters: {part: string, title: string}[], playground: boolean, maxActions: number}} Contents
 */

const TIMEOUT_MILLIS = 30_000;

/** @param {string} path */
async function get(path) {
  const reply = await fetch(`tour-api/${path}`, { signal: AbortSignal.timeout(TIMEOUT_MILLIS) }).catch(() => {
    throw new Error("The node doesn't answer. Check that it is running, then try again.");
  });
  if (!reply.ok) throw new Error(await reply.text());
  return reply.json();
}

/** @returns {Promise<Contents>} */
export const getContents = () => get('scenes');

/** @returns {Promise<Recording[]>} */
export const getStory = () => get('story');

/** @param {number} number @returns {Promise<Recording>} */
export const getScene = (number) => get(`scenes/${number}`);

/**
 * Returns the last moment of the actions in `past`, followed by the moments of those in `next`.
 * @param {string[]} past
 * @param {string[]} next
 * @returns {Promise<Recording>}
 */
export const getPlay = (past, next) =>
  get(`play?seen=${past.length}&${new URLSearchParams([...past, ...next].map((action) => ['do', action]))}`);
