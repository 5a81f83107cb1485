// The home page: namespaces, what needs attention, the services, and the feed of changes.
import { cluster } from '../lib/cluster.js';
import { h, refill } from '../lib/dom.js';
import { on } from '../lib/events.js';
import { watchChanges } from '../lib/follow.js';
import { diagnose } from '../lib/health.js';
import { notice } from '../ui/parts.js';
import { activityFeed } from './activity.js';
import { namespaceList, welcome } from './namespaces.js';
import { serviceList } from './services.js';
/** @import {StoreContext} from './pages.js' */

/** @param {StoreContext} context */
export function homeView(context) {
  const { caller, signal } = context;
  watchChanges(signal);
  return h('div', { class: 'workspace home' },
    h('div', { class: 'sidebar' }, namespaceList(caller, signal)),
    h('div', { id: 'content', class: 'stack', tabindex: -1 },
      findings(signal), welcome(caller, signal), serviceList(signal), activityFeed(context)));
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
