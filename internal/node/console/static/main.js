// Starts the console and shows the view that the URL names.
import { watchCluster } from './lib/cluster.js';
import { joinTabs, setToken } from './lib/credential.js';
import { byID, fill, h, refill } from './lib/dom.js';
import { emit, on } from './lib/events.js';
import { connection } from './lib/http.js';
import { currentRoute } from './lib/route.js';
import { forgetSensitive } from './lib/sensitive.js';
import { heartbeat, restartHeartbeat, restartSession, session } from './lib/session.js';
import { edits, uncoverEdits } from './lib/tray.js';
import { restoreScroll, trackScroll } from './lib/visit.js';
import { showPage } from './ui/page.js';
import { emptyState, linkButton, loading } from './ui/parts.js';
import { finishSignIn, signInPrompt } from './ui/signin.js';
import { STORE_PAGES } from './views/pages.js';
import { focusContent, showRouteInBar, startShell } from './views/shell.js';
import { inWorkspace, workspace } from './views/workspace.js';
/** @import {Caller} from './lib/rights.js' */
/** @import {Route} from './lib/route.js' */

/**
 * The mounted page. It is replaced only when its id changes, which aborts `lifetime`. A namespace's page (the
 * workspace) stays mounted across its routes, and `show` passes it each route.
 * @type {{id: string, lifetime: AbortController, show?: (route: Route) => void}}
 */
let page = { id: '', lifetime: new AbortController() };

const TOUR = { load: () => import('./tour/tour.js').then((m) => m.tourView), css: ['../tour/tour'] };

/** Signs in with the token of a #token= URL, and removes the token from the URL. */
function takeTokenFromURL() {
  const token = new URLSearchParams(location.hash.slice(1)).get('token');
  if (!location.hash.startsWith('#token=')) return;
  history.replaceState(null, '', '#/');
  // URLSearchParams has decoded each + of the token as a space.
  setToken(token?.replaceAll(' ', '+') ?? '');
}

/** Returns the namespace that a route shows, or '' for a page outside any namespace. @param {Route} route */
const namespaceOf = (route) => (inWorkspace(route) ? route.namespace : '');

/** Handles a change of the URL. */
function navigate() {
  takeTokenFromURL();
  const route = currentRoute();
  if (namespaceOf(route) !== session.namespace) restartHeartbeat(namespaceOf(route));
  // The tour reads the URL only when it mounts, so force a new mount.
  if (route.view === 'tour') page.id = '';
  render();
  restoreScroll();
  if (!document.activeElement?.closest('main, #search')) focusContent();
}

/** Shows the current route. It mounts a new page if the route or the caller needs one. */
function render() {
  const route = currentRoute();
  const { namespace, problem } = session;
  // An editor that opened while the edits are covered would miss its draft.
  const caller = edits.isCovered ? undefined : session.caller;
  if (namespaceOf(route) !== namespace) return; // A hashchange event follows.
  showRouteInBar(route, namespace);
  const section = route.view === 'tour' ? 'How Raft works' : STORE_PAGES[route.view]?.nav ?? 'Console';
  document.title = `${namespace ? `${namespace}/${route.path}` : section} · Conclave`;
  // The id omits the token's expiry and ID, so that renewing the token doesn't remount the page.
  const id = route.view === 'tour'
    ? 'tour'
    : JSON.stringify([namespace || location.hash, caller ? { ...caller, expires: 0, tokenID: 0 } : problem?.status]);
  if (id !== page.id) {
    page.lifetime.abort();
    page = { id, lifetime: new AbortController() };
    const { signal } = page.lifetime;
    if (namespace && isShutOut(caller)) refill(byID('main'), h('div', { class: 'page stack' }, signInPrompt()));
    else if (namespace && caller) page.show = workspace(byID('main'), namespace, caller, signal);
    else refill(byID('main'), storePage(route, caller, signal));
  }
  page.show?.(route);
}

/** Reports whether a caller has no token, and no rule grants it anything. @param {Caller} [caller] */
const isShutOut = (caller) => caller?.who === 'anonymous' && caller.mode === 'enforced' && caller.grants.length === 0;

/**
 * Handles a change of access: it drops every loaded value, and loads the page again. So no view needs a rule of its
 * own for that. Only what the user typed survives.
 */
function reloadValues() {
  connection.epoch++;
  if (page.id !== 'tour') {
    page.lifetime.abort(); // An editor saves its draft.
    page = { id: '', lifetime: page.lifetime };
    fill(byID('main'));
  }
  for (const dialog of document.querySelectorAll('dialog')) if (!dialog.matches('.keeps-open')) dialog.close();
  fill(byID('toast'));
  edits.cover();
  forgetSensitive();
  emit('tray');
  render();
  restoreScroll();
  uncoverEdits();
}

/**
 * Returns a page that belongs to no namespace, such as the home page or the tour.
 * @param {Route} route
 * @param {Caller | undefined} caller
 * @param {AbortSignal} signal
 */
function storePage({ view, query }, caller, signal) {
  const element = h('div', { class: 'page stack' });
  if (view === 'tour') {
    showPage(element, TOUR, { signal });
    return element;
  }
  if (!caller) return fill(element, session.problem?.status === 401 ? signInPrompt() : loading());
  if (!Object.hasOwn(STORE_PAGES, view)) {
    return fill(element,
      emptyState('search', 'No such page', 'Check the address.', linkButton('Go to the home page', '#/')));
  }
  showPage(element, STORE_PAGES[view], { caller, signal, query });
  return element;
}

// Fetches the caller's identity afresh, at startup and when the token changes.
const restart = () => restartSession(namespaceOf(currentRoute()));

takeTokenFromURL();
await finishSignIn();
await joinTabs();
startShell();
trackScroll();
watchCluster();
on('session', render);
on('access', reloadValues);
on('token', restart);
// A hidden tab sends no heartbeats, so its access may have changed.
document.addEventListener('visibilitychange', heartbeat);
addEventListener('hashchange', navigate);
restart();
