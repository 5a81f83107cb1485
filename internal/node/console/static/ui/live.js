// Page regions that load their data and stay current. After a failure, they keep their last content.
import { token } from '../lib/credential.js';
import { fill, h, refill } from '../lib/dom.js';
import { childController, emit, keepFresh } from '../lib/events.js';
import { Problem } from '../lib/problem.js';
import { button, loading, problemNotice } from './parts.js';
import { signInPrompt } from './signin.js';
/** @import {Child} from '../lib/dom.js' */

/**
 * Runs task, and shows its failure in status. Returns false if a retry may help.
 * @param {HTMLElement} status
 * @param {() => Promise<unknown>} task
 */
export async function runWithStatus(status, task) {
  // Only a change of access ends this error, and that replaces the page. Asking again would fill the audit log.
  if (status.dataset.needsToken) return true;
  try {
    await task();
    fill(status);
    return true;
  } catch (error) {
    const problem = Problem.from(error);
    if (problem.status === 401 && !token) status.dataset.needsToken = 'true';
    const advice = problem.retryable ? h('p', {}, 'Retrying…') : button('Retry', () => emit('change'));
    refill(status, problem.status === 401 ? signInPrompt(problem) : problemNotice(problem, advice));
    return !problem.retryable;
  }
}

/**
 * Returns an element that renders the result of load. It reloads after each change, and renders again if the result
 * differs.
 * @template T
 * @param {AbortSignal} signal
 * @param {() => Promise<T>} load
 * @param {(data: T) => Child} render
 * @param {(signal: AbortSignal, refresh: () => unknown) => void} [schedule] asks for loads that no change announces
 */
export function liveView(signal, load, render, schedule) {
  const status = h('div', { role: 'status' }, loading());
  const content = h('div', { class: 'stack' });
  let drawnState = '';
  const refresh = keepFresh(signal, () => runWithStatus(status, async () => {
    const data = await load();
    const current = JSON.stringify(data);
    if (current !== drawnState && !signal.aborted) refill(content, render(data));
    drawnState = current;
  }));
  schedule?.(signal, refresh);
  return h('div', { class: 'stack' }, status, content);
}

/**
 * Is like liveView, but stops after the first result, so that later changes don't replace what the user works in.
 * @template T
 * @param {AbortSignal} signal @param {() => Promise<T>} load @param {(data: T) => Child} render
 */
export function loadOnce(signal, load, render) {
  const opening = childController(signal);
  return liveView(opening.signal, load, (data) => {
    opening.abort();
    return render(data);
  });
}
