// Notifications within the tab, and the loop that keeps a view current.

/**
 * change: stored data may differ. session: a heartbeat ended. token: the identity changed.
 * signout: the user signed out, in any tab. access: the token, its permissions or the sensitive prefixes changed.
 * sensitive: a reply named a new sensitive prefix. health: the cluster's health or the staleness of reads may differ.
 * @typedef {'change' | 'session' | 'token' | 'signout' | 'access' | 'drafts' | 'tray' | 'sensitive' | 'health'} Topic
 */

const bus = new EventTarget();
const RETRY_MS = 1500;
const MIN_DELAY_MS = 250;
const POLL_MS = 5000;

/** @param {Topic} topic */
export function emit(topic) {
  bus.dispatchEvent(new Event(topic));
}

/** @param {Topic} topic @param {() => unknown} listener @param {AbortSignal} [signal] */
export function on(topic, listener, signal) {
  bus.addEventListener(topic, listener, { signal });
}

/** @param {number} ms */
export function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Returns a controller that also aborts with parent. @param {AbortSignal} parent */
export function childController(parent) {
  const child = new AbortController();
  if (parent.aborted) child.abort();
  parent.addEventListener('abort', () => child.abort(), { signal: child.signal });
  return child;
}

/**
 * Runs task now and after each notification, never concurrently. The delay between runs
 * grows with their duration, which limits the load on a busy store. Returns a function that asks for another run.
 * @param {AbortSignal} signal
 * @param {() => Promise<boolean>} task returns false to be retried
 * @param {Topic} [topic]
 */
export function keepFresh(signal, task, topic = 'change') {
  let running = false;
  let stale = false;
  async function run() {
    stale = true;
    if (running) return;
    running = true;
    while (stale && !signal.aborted) {
      stale = false;
      const start = performance.now();
      const finished = await task();
      stale ||= !finished;
      await sleep(finished ? Math.max(MIN_DELAY_MS, 2 * (performance.now() - start)) : RETRY_MS);
    }
    running = false;
  }
  on(topic, run, signal);
  run();
  return run;
}

/**
 * Calls refresh periodically while the tab is visible, for data that creates no revision, such as readers' reports.
 * @param {AbortSignal} signal
 * @param {() => unknown} refresh
 */
export function pollWhileVisible(signal, refresh) {
  if (signal.aborted) return;
  const timer = setInterval(() => document.hidden || refresh(), POLL_MS);
  signal.addEventListener('abort', () => clearInterval(timer));
}
