// Fetches merged documents and their fields' sources, and builds the equivalent shell commands.
import { request } from './http.js';

/**
 * The parameters of a render. `keys` names files; if it is empty, the document has all keys. `optional`
 * names the layers that may have no keys, or has '*' for all.
 * @typedef {{namespace: string, layers: string[], keys: string[], format?: string, profile?: string,
 *   channel?: string, release?: string, optional?: string[]}} RenderRequest
 */
/** @typedef {{field: string, key: string, revision: number, by?: string, deleted?: boolean}} Source */

/**
 * Returns a render's query parameters. The command's flags have the same names.
 * @param {RenderRequest} renderRequest
 */
export function parametersOf({ layers: [prefix, ...overlays], keys, format, profile, channel, release }) {
  const all = [['prefix', prefix], ...overlays.map((layer) => ['overlay', layer]), ...keys.map((key) => ['key', key]),
    ['format', format], ['profile', profile],
    ['channel', channel], ['release', release]];
  return /** @type {[string, string][]} */ (all.filter(([, value]) => value));
}

/** Returns a render's API path, such as render/shop?prefix=base/&overlay=prod/. @param {RenderRequest} renderRequest */
function pathOf(renderRequest) {
  const path = `render/${renderRequest.namespace}`;
  const query = String(new URLSearchParams(parametersOf(renderRequest))).replaceAll('%2F', '/');
  return query ? `${path}?${query}` : path;
}

/** Returns a render's request headers. @param {RenderRequest} renderRequest @returns {Record<string, string>} */
function headersOf({ optional = [] }) {
  return optional.length > 0 ? { 'Conclave-Optional': optional.map(encodeURIComponent).join(',') } : {};
}

/**
 * Fetches a merged document. `keyCounts` has the number of keys from each layer, such as "3,0".
 * @param {RenderRequest} renderRequest
 */
export async function readDocument(renderRequest) {
  const { body, revision, headers, warnings } = await request(pathOf(renderRequest),
    { raw: true, headers: headersOf(renderRequest) });
  return {
    bytes: /** @type {Uint8Array<ArrayBuffer>} */ (body), revision, warnings,
    etag: headers.get('ETag'), type: headers.get('Content-Type') ?? '', keyCounts: headers.get('Conclave-Keys') ?? '',
  };
}

/**
 * Returns a document's warnings, except for layers that merely lack the chosen files. An environment may inherit a
 * file or add one.
 * @param {RenderRequest} renderRequest
 * @param {{warnings: string[], keyCounts: string}} rendered
 */
export async function relevantWarnings(renderRequest, { warnings, keyCounts }) {
  const counts = keyCounts.split(',');
  const layers = renderRequest.layers.filter((_, i) => counts[i] !== '0');
  const someLackTheFiles = renderRequest.keys.length > 0 && layers.length > 0
    && layers.length < renderRequest.layers.length;
  // Render again without the layers that lack the files, so that only the other warnings remain.
  return someLackTheFiles ? (await readDocument({ ...renderRequest, layers })).warnings : warnings;
}

/**
 * Returns, for each field of a document, the key that set or deleted it.
 * @param {RenderRequest} renderRequest
 * @param {number} revision the document's
 * @returns {Promise<Source[]>}
 */
export async function readSources(renderRequest, revision) {
  // Ask at the document's revision, so that the sources match it. A release never changes, and needs no revision.
  const query = { explain: 'true', revision: (!renderRequest.release && revision) || undefined };
  return (await request(pathOf(renderRequest), { query, headers: headersOf(renderRequest) })).body.fields;
}

/** Quotes a word for a POSIX shell. @param {string} word */
export const shellWord = (word) => (/^[\w@%+:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/**
 * Returns the shell commands that fetch the same document.
 * @param {RenderRequest} renderRequest
 * @param {string} endpoint
 * @param {boolean} signedIn
 * @param {string} file the name to keep the document under
 * @returns {[string, string][]} what each command is for, and the command
 */
export function commandsFor(renderRequest, endpoint, signedIn, file) {
  const words = [
    renderRequest.namespace, ...parametersOf(renderRequest).flatMap(([name, value]) => [`--${name}`, value]),
    '--endpoint', endpoint
  ].map(shellWord).join(' ');
  const authorization = signedIn ? '-H "Authorization: Bearer $CONCLAVE_CLIENT_TOKEN" ' : '';
  return [
    ['Print it', `conclave render ${words}`],
    ['Keep a file up to date', `conclave agent ${words} --to ${shellWord(file)}`],
    ['Fetch it over HTTP', `curl -fsS ${authorization}${shellWord(`${endpoint}/v1/${pathOf(renderRequest)}`)}`],
  ];
}
