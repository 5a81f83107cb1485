// Builds and parses URLs of the form #/VIEW/NAMESPACE/PATH?QUERY. A path is a key, or a prefix if it is empty or ends
// in "/".

/** @typedef {{view: string, namespace: string, path: string, query: URLSearchParams}} Route */

export const NAMESPACE_PATTERN = '[a-z0-9]([a-z0-9\\-]{0,61}[a-z0-9])?';

/** @param {string} path */
export const isPrefix = (path) => path === '' || path.endsWith('/');

/** Returns the prefix that holds a key, or the prefix itself. @param {string} path */
export const folderOf = (path) => path.slice(0, path.lastIndexOf('/') + 1);

/** @param {string} path */
export const encodePath = (path) => path.split('/').map(encodeURIComponent).join('/');

/** @param {string} view @param {string} namespace @param {string} [path] @param {Record<string, string>} [query] */
export function link(view, namespace, path = '', query = {}) {
  const parameters = String(new URLSearchParams(query));
  return `#/${view}/${namespace}/${encodePath(path)}${parameters && `?${parameters}`}`;
}

/** Parses the current URL. A malformed URL has the view "invalid". @returns {Route} */
export function currentRoute() {
  const [address, ...parameters] = location.hash.split('?');
  const [, view = '', namespace = '', ...segments] = address.split('/');
  const query = new URLSearchParams(parameters.join('?'));
  const invalid = { view: 'invalid', namespace: '', path: '', query };
  if (namespace && !new RegExp(`^${NAMESPACE_PATTERN}$`).test(namespace)) return invalid;
  try {
    return { view, namespace, path: decodeURIComponent(segments.join('/')), query };
  } catch {
    return invalid;
  }
}

/** Returns the deepest folder that holds all paths. @param {string[]} paths */
export function commonFolder(paths) {
  let folder = folderOf(paths[0]);
  while (!paths.every((path) => path.startsWith(folder))) folder = folderOf(folder.slice(0, -1));
  return folder;
}
