// The console's pages. Each loads when it is first shown.
/** @import {Child} from '../lib/dom.js' */
/** @import {Caller} from '../lib/rights.js' */
/** @import {Context} from './workspace.js' */

/**
 * A page of a namespace has a `tab`, or appears `under` another page's tab. A tab shows for prefixes, and with `keys`
 * also for keys. A page reloads after each revision of the store, or with `keysSuffice` only after a change of a key.
 * @typedef {{load: () => Promise<(context: Context) => Child>, css?: string[], tab?: string, keys?: boolean,
 *   under?: string, keysSuffice?: boolean}} Page
 */

/** The pages at #/NAME/NAMESPACE/PATH, in the order of their tabs. @type {Record<string, Page>} */
export const PAGES = {
  // Keys
  keys: { load: () => import('./keys.js').then((m) => m.keysView), tab: 'Keys', keys: true, keysSuffice: true },

  // The editor and layers
  edit: { load: () => import('./edit.js').then((m) => m.editView), under: 'keys', css: ['editor'], keysSuffice: true },
  environments: {
    load: () => import('./environments.js').then((m) => m.environmentsView), tab: 'Environments', css: ['layers']
  },
  effective: { load: () => import('./effective.js').then((m) => m.effectiveView), tab: 'Effective', css: ['layers'] },

  // History
  history: {
    load: () => import('./history.js').then((m) => m.historyView), tab: 'History', keys: true, keysSuffice: true
  },
  compare: { load: () => import('./compare.js').then((m) => m.compareView), under: 'history', keysSuffice: true },

  // Releases and rollouts
  releases: {
    load: () => import('./releases.js').then((m) => m.releasesView), tab: 'Releases', keys: true, css: ['rollouts']
  },
  release: { load: () => import('./release.js').then((m) => m.releaseView), under: 'releases', css: ['rollouts'] },
  rollouts: { load: () => import('./rollouts.js').then((m) => m.rolloutsView), tab: 'Rollouts', css: ['rollouts'] },
  readers: {
    load: () => import('./readers.js').then((m) => m.readersView), under: 'rollouts', css: ['rollouts'],
    keysSuffice: true
  },

  // Schemas
  schemas: { load: () => import('./schemas.js').then((m) => m.schemasView), tab: 'Schemas', css: ['editor'] },

  // Access
  access: { load: () => import('./access.js').then((m) => m.accessView), tab: 'Access', keys: true, css: ['access'] },
};

/**
 * @typedef {{caller: Caller, signal: AbortSignal, query: URLSearchParams}} StoreContext
 * @typedef {{load: () => Promise<(context: StoreContext) => Child>, css?: string[], nav?: string}} StorePage
 */

/** The pages at #/NAME. Those with `nav` are in the top bar. @type {Record<string, StorePage>} */
export const STORE_PAGES = {
  '': { load: () => import('./home.js').then((m) => m.homeView), nav: 'Home', css: ['home'] },
  search: { load: () => import('./search.js').then((m) => m.searchView) },
  cluster: { load: () => import('./cluster.js').then((m) => m.clusterView), nav: 'Cluster' },

  // Access
  access: { load: () => import('./access.js').then((m) => m.storeAccessView), nav: 'Access', css: ['access'] },
};
