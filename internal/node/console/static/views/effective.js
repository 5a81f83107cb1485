// Shows the document that an environment's readers get, the key that set each field, and the commands that fetch it.
import { token } from '../lib/credential.js';
import { h, refill } from '../lib/dom.js';
import { readEffective } from '../lib/fields.js';
import { get } from '../lib/http.js';
import { findEnvironments, fitColumns, ownLayer, rootOf, stacksOf } from '../lib/layers.js';
import { orderWarning, readPairs, UNKNOWN_PAIRS } from '../lib/pairs.js';
import { containsPath } from '../lib/releases.js';
import { commandsFor } from '../lib/render.js';
import { scopes } from '../lib/rights.js';
import { folderOf, isPrefix } from '../lib/route.js';
import { isSensitive, touchesSensitive } from '../lib/sensitive.js';
import { layersInUse, usedChannels } from '../lib/usage.js';
import { copyText } from '../ui/copy.js';
import { icon } from '../ui/icons.js';
import { liveView, loadOnce } from '../ui/live.js';
import { revealOnClick } from '../ui/mask.js';
import { bidiText, button, field, warningNotices } from '../ui/parts.js';
import { documentCard, servedDocumentDiffs } from './effective-document.js';
import { layerName, layersButton, layersLink } from './layers.js';
/** @import {Stack} from '../lib/layers.js' */
/** @import {Pair} from '../lib/pairs.js' */
/** @import {RenderRequest} from '../lib/render.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {UsedChannel} from '../lib/usage.js' */
/** @import {Context} from './workspace.js' */

// An environment is a stack of layers (folders) that are merged in order, such as ['base/', 'prod/']. A channel
// serves its readers a release, an immutable copy of the layers, which may differ from the stored keys.

/** Each format, with the extension of its files. @type {Record<string, string>} */
const FORMATS = {
  'yaml': 'yaml', 'json': 'json', 'toml': 'toml', 'properties': 'properties', 'env': 'sh', 'dotenv': 'env',
  'env-file': 'env'
};
/** Matches files without fields, such as keystores. Other dotted names, such as db.pool, are single values. */
const OPAQUE_FILE = /\.(jks|jceks|p12|pfx|keystore|truststore|keytab|der|pem|crt|cer|conf|cfg|ini|xml|txt|sh|sql|html|png|ico|gz|zip|bin)$|(^|\/)cacerts$/i;

/**
 * Chooses the environment to show, lists its keys, and returns its page.
 * @param {Context} context
 */
export function effectiveView(context) {
  return loadOnce(context.signal, () => readEnvironment(context), (environment) => page(context, environment));
}

/**
 * The environment that the page shows.
 * @typedef {object} Environment
 * @property {string} root the folder that holds the environments: for app/prod/db, it is app/
 * @property {Stack[]} stacks all environments in `root`
 * @property {Stack} layers this environment, which is one of `stacks`
 * @property {string[]} optional its layers that may have no keys
 * @property {string[]} names its first keys, relative to their layers, without the paired overlays
 * @property {Map<string, string | undefined>} formats the node's format for those names, and for the URL's
 * @property {Pair[] | undefined} pairs its files that have an overlay with another name, unless they are unknown
 */

/** @param {Context} context @returns {Promise<Environment>} */
async function readEnvironment(context) {
  const { namespace, path, query, caller } = context;
  const found = query.has('env') ? { root: rootOf(path), stacks: stacksOf(query) } : await findEnvironments(context);
  const { root } = found;
  let stacks = fitColumns(found.stacks);
  // The path's own environment is always among the stacks.
  const ownStack = found.stacks.find((stack) => path.startsWith(ownLayer(stack)));
  if (ownStack && !stacks.includes(ownStack)) stacks = [...stacks.slice(0, -1), ownStack];
  if (stacks.length === 0) {
    // Without environments, show one layer: the path's folder, or the first folder in it that the caller may read.
    const folder = scopes(caller, 'read', folderOf(path)).find(isPrefix) ?? folderOf(path);
    stacks = [[folder]];
  }
  const namedInURL = stacks.find((stack) => ownLayer(stack) === query.get('of'));
  const layers = namedInURL ?? ownStack ?? stacks[stacks.length - 1];

  const namesByLayer = await Promise.all(layers.map(async (prefix) => {
    /** @type {{entries: Entry[]}} */
    const { entries } = await get(`keys/${namespace}`, { prefix });
    return entries.map(({ key }) => key.slice(prefix.length));
  }));
  const emptyLayers = layers.filter((_, i) => namesByLayer[i].length === 0);
  const optional = await optionalLayers(context, layers, emptyLayers);
  const pairs = await readPairs(namespace, layers);
  const overlays = new Set(pairs?.flatMap((pair) => pair.names.slice(1)));
  const names = [...new Set(namesByLayer.flat())].filter((name) => !overlays.has(name)).sort();
  const asked = [...names, ...query.getAll('key')];
  const values = await readEffective(namespace, layers, asked.map((name) => ({ name })));
  const formats = new Map(asked.map((name, i) => [name, values[i].format]));
  return { root, stacks, layers, optional, names, formats, pairs };
}

/**
 * Returns the empty layers that a channel declares, which fail no reader of that channel. Any other empty layer may be
 * misspelled, so the page shows the render's error. If all layers are empty, it marks all as optional.
 * @param {Context} context @param {Stack} layers @param {string[]} emptyLayers
 */
async function optionalLayers(context, layers, emptyLayers) {
  if (emptyLayers.length === 0) return [];
  if (emptyLayers.length === layers.length) return ['*'];
  const channels = await coveringChannels(context, layers);
  return emptyLayers.filter((layer) => channels.some(({ policy }) => policy.layers?.includes(layer)));
}

/** Draws the controls, the document and the commands. @param {Context} context @param {Environment} environment */
function page(context, environment) {
  const { namespace, signal, actions } = context;
  const { root, stacks, layers, optional } = environment;
  const chosen = { ...chooseRequest(context, environment), optional };
  // The URL names only the base of a pair, so that it stays valid for another environment.
  const pair = environment.pairs?.find(({ names }) => names[0] === chosen.keys.join());
  const request = pair ? { ...chosen, keys: pair.names, profile: chosen.profile ?? pair.profile } : chosen;
  let pairWarning = pair ? orderWarning(pair, layers) : '';
  if (!environment.pairs) pairWarning = UNKNOWN_PAIRS;
  const file = fileName(request.keys[0] ?? 'config', request.format);
  refill(actions, layersButton('effective', namespace, root, stacks.filter((stack) => ownLayer(stack))));
  queueMicrotask(restoreFocus);

  async function servingChannels() {
    const channels = await coveringChannels(context, layers);
    return channels.filter((channel) => readersUseDocument(channel, request));
  }
  async function offeredChannels() {
    return channelsToOffer(await coveringChannels(context, layers), request, root);
  }
  const drawDocuments = () => h('div', { class: 'stack' }, servedDocumentDiffs(request, signal, servingChannels),
    documentCard(request, signal, { root, stacks, file }));

  return [
    controls(context, environment, chosen),
    ...warningNotices(pairWarning ? [pairWarning] : []),
    readsSensitiveKeys(request)
      ? h('div', { class: 'card' }, revealOnClick('the document', drawDocuments))
      : drawDocuments(),
    liveView(signal, offeredChannels, (names) => commandsCard({ ...request, channel: names[0] }, file, names)),
  ];
}

/**
 * Returns the render that the URL asks for, with defaults for the rest.
 * @param {Context} context @param {Environment} environment
 * @returns {RenderRequest}
 */
function chooseRequest({ namespace, query }, environment) {
  const { layers, formats } = environment;
  const keys = chooseFiles(query, environment);
  const format = formatsFor(keys, environment).find((name) => name === query.get('format'));
  if (keys.length === 0) return { namespace, layers, keys, format: format ?? 'yaml', profile: undefined };
  return { namespace, layers, keys, format: format ?? formats.get(keys[0]), profile: query.get('profile') || undefined };
}

/**
 * Returns the files to merge. An empty list stands for one document of all keys.
 * @param {URLSearchParams} query @param {Environment} environment
 */
function chooseFiles(query, environment) {
  if (query.has('key') || query.has('all')) return query.getAll('key');
  const files = filesIn(environment);
  const mostlyFiles = files.length >= environment.names.length / 2;
  return mostlyFiles ? files.slice(0, 1) : [];
}

/** Returns the files, such as app.yaml or ca.pem, and no values, such as db/url. @param {Environment} environment */
const filesIn = ({ names, formats }) =>
  [...new Set([...names.filter((name) => formats.get(name)), ...names.filter((name) => OPAQUE_FILE.test(name))])];

/** Returns the formats to offer for the chosen files. @param {string[]} keys @param {Environment} environment */
function formatsFor(keys, environment) {
  // An opaque file has no fields. It is served as stored, so there is no format to choose.
  if (keys.some((key) => !environment.formats.get(key) && OPAQUE_FILE.test(key))) return [];
  const formats = Object.keys(FORMATS);
  return keys.length > 0 ? formats : formats.filter((name) => name !== 'toml');
}

/** @param {RenderRequest} request */
function readsSensitiveKeys({ namespace, layers, keys }) {
  // The node names sensitive prefixes in its replies. readEnvironment has listed the layers, so theirs are known.
  if (keys.length === 0) return layers.some((layer) => touchesSensitive(namespace, layer));
  return layers.some((layer) => keys.some((key) => isSensitive(namespace, layer + key)));
}

/**
 * Draws the choices of environment, file, format and profile. Each choice navigates to a new URL.
 * @param {Context} context @param {Environment} environment @param {RenderRequest} request
 */
function controls({ namespace, query }, environment, { keys, format, profile }) {
  const { root, stacks, layers, pairs = [] } = environment;
  /** @type {URLWith} */
  function urlWith(change) {
    const options = { of: ownLayer(layers), key: keys, format: query.get('format') ?? undefined, profile, ...change };
    const all = options.key.length === 0 ? '1' : undefined;
    return layersLink('effective', namespace, root, stacks, { ...options, all });
  }
  const environments = stacks.map((stack) => {
    const layer = ownLayer(stack);
    return { name: layerName(layer, root), href: urlWith({ of: layer }), current: stack === layers };
  });
  const formats = formatsFor(keys, environment)
    .map((name) => ({ name, href: urlWith({ format: name }), current: name === format }));
  const supportsProfiles = keys.some((key) => ['yaml', 'properties'].includes(environment.formats.get(key) ?? ''));
  return h('div', { class: 'row fields recipe' },
    environments.length > 1 && switcher('Environment', environments),
    documentField(filesIn(environment), pairs, keys, urlWith),
    formats.length > 0 && switcher('Format', formats),
    supportsProfiles && profileField(profile, urlWith));
}

/**
 * Returns this page's URL with some parameters changed.
 * @typedef {(change: Record<string, string | string[] | undefined>) => string} URLWith
 */

/** Draws a row of links. @param {string} label @param {{name: string, href: string, current: boolean}[]} options */
function switcher(label, options) {
  const links = options.map(({ name, href, current }, i) => {
    const id = `effective-${label}-${i}`;
    const onclick = () => { idToRefocus = id; };
    return h('a', { href, id, 'aria-current': current && 'true', onclick }, bidiText(name));
  });
  return h('div', { class: 'field' },
    h('span', {}, label),
    h('nav', { 'class': 'switcher', 'aria-label': label }, links));
}

/**
 * Draws the menu of files, unless "All keys" is the only choice.
 * @param {string[]} files @param {Pair[]} pairs @param {string[]} selected @param {URLWith} urlWith
 */
function documentField(files, pairs, selected, urlWith) {
  /** Each choice is a list of files. The empty list is "All keys". @type {string[][]} */
  const choices = [[]];
  const isListedFile = selected.length === 1 && files.includes(selected[0]);
  if (selected.length > 0 && !isListedFile) choices.push(selected);
  for (const file of files) choices.push([file]);
  if (choices.length === 1) return undefined;

  const withOverlays = (/** @type {string[]} */ choice) =>
    pairs.find(({ names }) => names[0] === choice.join())?.names ?? choice;
  const select = h('select', { id: 'effective-file' }, choices.map((choice) =>
    h('option', { selected: choice.join() === selected.join() }, withOverlays(choice).join(' + ') || 'All keys')));
  select.addEventListener('change', () => {
    goTo(urlWith({ key: choices[select.selectedIndex], format: undefined }), select.id);
  });
  return field('Document', select);
}

/** @param {string | undefined} profile @param {URLWith} urlWith */
function profileField(profile, urlWith) {
  const input = h('input', { id: 'effective-profile', value: profile, placeholder: 'None' });
  input.addEventListener('change', () => goTo(urlWith({ profile: input.value }), input.id));
  return field('Spring profiles', input);
}

/**
 * Returns the channels that could serve a document, because their keys include all its layers.
 * @param {Context} context @param {Stack} layers
 */
async function coveringChannels(context, layers) {
  const channels = await usedChannels({ ...context, path: layers[0] });
  return channels.filter(({ policy }) => layers.every((layer) => containsPath(policy, layer)));
}

/**
 * Reports whether a channel's readers merge a document from the same layers.
 * @param {UsedChannel} channel
 * @param {RenderRequest} request
 */
function readersUseDocument({ usages }, { layers, keys }) {
  // For layersInUse, the empty name stands for all keys.
  const names = keys.length > 0 ? keys : [''];
  return names.every((name) => layersInUse(usages, layers, name).length === layers.length);
}

/**
 * Returns the names of the channels through which a new reader could get a document. First come those whose readers
 * already use it, then one named like the environment (prod for prod/), and then the rest.
 * @param {UsedChannel[]} channels that hold its layers
 * @param {RenderRequest} request
 * @param {string} root
 */
function channelsToOffer(channels, request, root) {
  const inUse = channels.filter((channel) => readersUseDocument(channel, request));
  const sameName = channels.filter(({ name }) => name === layerName(ownLayer(request.layers), root));
  return [...new Set([...inUse, ...sameName, ...channels])].map(({ name }) => name);
}

/**
 * Returns the name for a document's file.
 * @param {string} key
 * @param {string} [format] none if the document is served as stored
 */
function fileName(key, format) {
  const name = key.slice(folderOf(key).length);
  return format ? `${name.replace(/\.[^.]*$/, '')}.${FORMATS[format]}` : name;
}

/** The id of the control that caused the navigation. It gets the focus back on the new page. */
let idToRefocus = '';

/** @param {string} address @param {string} id */
function goTo(address, id) {
  idToRefocus = id;
  location.assign(address);
}

function restoreFocus() {
  document.getElementById(idToRefocus)?.focus({ preventScroll: true });
  idToRefocus = '';
}

/**
 * Returns the card with the commands that fetch the document. They use the first channel, if there is one.
 * @param {RenderRequest} request
 * @param {string} file
 * @param {string[]} channels that cover its layers
 */
function commandsCard(request, file, [channel, ...others]) {
  const endpoint = new URL('..', location.href).href.replace(/\/$/, '');
  return h('section', { 'class': 'card padded stack', 'aria-label': 'Commands' }, h('h2', {}, 'Deliver it'),
    channel && h('p', { class: 'small muted' },
      `These commands get what channel ${channel} serves. Without the channel, a reader gets every write at once.`,
      others.length > 0 && ` Other channels of these keys: ${others.join(', ')}.`),
    commandsFor(request, endpoint, Boolean(token), file).map(([purpose, text]) => h('div', { class: 'delivery' },
      h('span', { class: 'small muted' }, purpose), h('pre', { class: 'command' }, text),
      isSecureContext && button([icon('copy'), 'Copy', h('span', { class: 'visually-hidden' }, `: ${purpose}`)],
        () => copyText(text, 'Select the command.'), 'quiet'))),
    token && h('p', { class: 'small muted' },
      'Put a token that may read these layers into ', h('code', {}, 'CONCLAVE_CLIENT_TOKEN'), '.'));
}
