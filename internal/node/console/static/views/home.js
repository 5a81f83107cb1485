// The home page: namespaces, what needs attention, running rollouts, and the feed of changes.
import { cluster } from '../lib/cluster.js';
import { fill, h, refill } from '../lib/dom.js';
import { childController, keepFresh, on } from '../lib/events.js';
import { watchChanges } from '../lib/follow.js';
import { diagnose } from '../lib/health.js';
import { listNamespaces } from '../lib/namespaces.js';
import { notice } from '../ui/parts.js';
import { activityFeed } from './activity.js';
import { namespaceList } from './namespaces.js';
import { channelsNeedingAttention } from './rollout-summary.js';
/** @import {StoreContext} from './pages.js' */

/** @param {StoreContext} context */
export function homeView(context) {
  const { caller, signal } = context;
  watchChanges(signal);
  return h('div', { class: 'workspace home' },
    h('div', { class: 'sidebar' }, namespaceList(caller, signal)),
    h('div', { id: 'content', class: 'stack', tabindex: -1 },
      findings(signal), rollouts(signal), activityFeed(context)));
}

/** Returns an element that shows the cluster's health problems. @param {AbortSignal} signal */
function findings(signal) {
  const element = h('div', { class: 'stack tight' });
  let drawnState = '';
  function draw() {
    // The banner reports a missing leader.
    const problems = cluster.current?.leader ? diagnose(cluster.current).filter(({ tone }) => tone !== 'ok') : [];
    if (drawnState !== JSON.stringify(problems)) {
      refill(element, problems.map(({ tone, title, advice }) => notice(tone, title, h('p', {}, advice))));
    }
    drawnState = JSON.stringify(problems);
  }
  on('health', draw, signal);
  draw();
  return element;
}

/** Returns the list of rollouts, which is rebuilt when the set of namespaces changes. @param {AbortSignal} signal */
function rollouts(signal) {
  const element = h('div', { class: 'home-rollouts' });
  let lifetime = childController(signal);
  let drawnState = '';
  async function update() {
    const namespaces = (await listNamespaces(signal)).map(({ namespace }) => namespace);
    if (drawnState === namespaces.join()) return;
    drawnState = namespaces.join();
    lifetime.abort();
    lifetime = childController(signal);
    fill(element, channelsNeedingAttention({ namespaces, signal: lifetime.signal }));
  }
  // Show no error here, because the namespace list shows the same one.
  // keepFresh runs update after each change in the store, and retries it if the result is false.
  keepFresh(signal, () => update().then(() => true, (error) => !error.retryable));
  return element;
}
