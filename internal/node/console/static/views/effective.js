// Shows the document that an environment's readers get, the key that set each field, and the commands that fetch it.
import { servedReleases } from '../lib/channels.js';
import { token } from '../lib/credential.js';
import { h, refill } from '../lib/dom.js';
import { childController } from '../lib/events.js';
import { watchChanges } from '../lib/follow.js';
import { count, size } from '../lib/format.js';
import { Problem, get } from '../lib/http.js';
import { discoverEnvironments, ownLayer, rootOf, stacksOf } from '../lib/layers.js';
import { syntaxOf } from '../lib/outline.js';
import { containsPath } from '../lib/releases.js';
import { commandsFor, readDocument, readSources, relevantWarnings } from '../lib/render.js';
import { scopes } from '../lib/rights.js';
import { folderOf, isPrefix } from '../lib/route.js';
import { isSensitive, touchesSensitive } from '../lib/sensitive.js';
import { layersInUse, usedChannels } from '../lib/usage.js';
import { base64Of, sameValue, valueFrom } from '../lib/value.js';
import { copyButtons, copyText } from '../ui/copy.js';
import { icon } from '../ui/icons.js';
import { liveView } from '../ui/live.js';
import { revealOnClick } from '../ui/mask.js';
import { bidiText, button, emptyState, field, notice, problemNotice } from '../ui/parts.js';
import { annotatedDocument } from './annotated.js';
import { layerName, layersButton, layersLink } from './layers.js';
import { servedDiffCard } from './running.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Stack} from '../lib/layers.js' */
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
/** A larger document is only offered for download. */
const MAX_SHOWN_BYTES = 1 << 20;
/** Sources aren't fetched for a larger document, because their list is several times its size. */
const MAX_EXPLAINED_BYTES = 128 * 1024;

/**
 * Chooses the environment to show, lists its keys, and returns its page.
 * @param {Context} context
 */
export function effectiveView(context) {
  const { namespace, path, query, signal } = context;
  // The folder that holds the environments: for app/prod/db, it is app/.
  const root = rootOf(path);
  const opening = childController(signal);
  async function load() {
    const knownStacks = query.has('env') ? stacksOf(query) : (await discoverEnvironments(context, root)).stacks;
    // Without environments, show one layer: the path's folder, or the first folder in it that the caller may read.
    const stacks = knownStacks.length > 0
      ? knownStacks
      : [[scopes(context.caller, 'read', folderOf(path)).find(isPrefix) ?? folderOf(path)]];
    // The environment to show: the one that the URL's `of` names, or else the one with the path, or else the last.
    const layers = stacks.find((stack) => ownLayer(stack) === query.get('of'))
      ?? stacks.find((stack) => path.startsWith(ownLayer(stack))) ?? stacks[stacks.length - 1];
    const names = await Promise.all(layers.map(async (prefix) =>
      /** @type {Entry[]} */ ((await get(`keys/${namespace}`, { prefix })).entries)
        .map(({ key }) => key.slice(prefix.length))));
    const emptyLayers = layers.filter((_, i) => names[i].length === 0);
    return { stacks, layers, emptyLayers, names: [...new Set(names.flat())].sort() };
  }
  return liveView(opening.signal, load, ({ stacks, layers, ...contents }) => {
    // Load only once, so that later changes don't replace the page's controls.
    opening.abort();
    return page(context, root, stacks, layers, contents);
  });
}

/**
 * Draws the page for the environment `layers`: the controls, the document and the commands.
 * @param {Context} context
 * @param {string} root
 * @param {Stack[]} stacks
 * @param {Stack} layers
 * @param {{names: string[], emptyLayers: string[]}} contents the layers' first keys, and the layers without any
 */
function page(context, root, stacks, layers, { names, emptyLayers }) {
  const { namespace, query, signal, actions } = context;
  // `names` are relative to their layers. A file is a key such as app.yaml or ca.pem, unlike a value such as db/url.
  const files = [...names.filter((name) => syntaxOf(name)), ...names.filter(isOpaque)];
  // `keys` names the files to merge, and is empty to merge all keys into one document. Unless the URL chooses, show
  // the first file if at least half of the keys are files.
  const keys = query.has('key') || query.has('all')
    ? query.getAll('key')
    : files.slice(0, 2 * files.length >= names.length ? 1 : 0);
  // An opaque file has no fields. It is served as stored, so there is no format to choose.
  const opaque = keys.some(isOpaque);
  const formats = opaque ? [] : Object.keys(FORMATS).filter((name) => name !== 'toml' || keys.length > 0);
  const format = formats.find((name) => name === query.get('format')) ?? (keys.length > 0 ? syntaxOf(keys[0]) : 'yaml');
  const profile = (keys.length > 0 && query.get('profile')) || undefined;
  // The render request, which the document, the diffs and the commands below all use.
  const request = { namespace, layers, keys, format, profile };
  // Returns this page's URL with some parameters changed.
  const urlWith = (/** @type {Record<string, string | string[] | undefined>} */ change) => {
    const options = { of: ownLayer(layers), key: keys, format: query.get('format') ?? undefined, profile, ...change };
    return layersLink('effective', namespace, root, stacks,
      { ...options, all: options.key.length === 0 ? '1' : undefined });
  };
  // Each choice is a list of files: none for "All keys", the URL's selection if it isn't listed, and each single
  // file.
  const choices = [
    [], ...(keys.length > 1 || (keys.length === 1 && !files.includes(keys[0])) ? [keys] : []),
    ...files.map((name) => [name])
  ];
  /** @type {HTMLSelectElement} */
  const fileSelect = h('select', {
    id: 'effective-file',
    onchange: () => goTo(urlWith({ key: choices[fileSelect.selectedIndex], format: undefined }), fileSelect.id)
  },
  choices.map((choice) =>
    h('option', { selected: choice.join() === keys.join() }, choice.join(' + ') || 'All keys')));
  /** @type {HTMLInputElement} */
  const profileInput = h('input', {
    id: 'effective-profile', value: profile, placeholder: 'None',
    onchange: () => goTo(urlWith({ profile: profileInput.value }), profileInput.id)
  });
  /** @param {string} label @param {[string, string, boolean][]} options the name, address and state of each */
  const switcher = (label, options) => h('div', { class: 'field' }, h('span', {}, label),
    h('nav', { 'class': 'switcher', 'aria-label': label }, options.map(([name, href, current], i) =>
      h('a', {
        href, 'id': `effective-${label}-${i}`, 'aria-current': current && 'true',
        'onclick': () => { idToRefocus = `effective-${label}-${i}`; }
      }, bidiText(name)))));

  refill(actions, layersButton('effective', namespace, root, stacks.filter((stack) => ownLayer(stack))));
  queueMicrotask(() => {
    document.getElementById(idToRefocus)?.focus({ preventScroll: true });
    idToRefocus = '';
  });
  const file = fileName(keys[0] ?? 'config', format);
  // The node names sensitive prefixes in its replies. effectiveView has listed the layers, so theirs are known.
  const needsReveal = layers.some((layer) =>
    (keys.length > 0 ? keys.some((key) => isSensitive(namespace, layer + key)) : touchesSensitive(namespace, layer)));
  // A channel can serve the document if its keys include all the layers. It does serve it if its readers also merge
  // exactly these layers.
  const coveringChannels = async () => (await usedChannels({ ...context, path: layers[0] }))
    .filter(({ policy }) => layers.every((layer) => containsPath(policy, layer)));
  const servingChannels = async () => (await coveringChannels())
    .filter((channel) => readersUseDocument(channel, request));
  // If the document is sensitive, this runs only after the user has clicked Reveal. So needsReveal is also the right
  // value for the parameter `revealed` of both calls.
  const drawDocuments = () => h('div', { class: 'stack' },
    servedDocumentDiffs(request, signal, servingChannels, needsReveal),
    documentCard(request, signal, { root, stacks, emptyLayers, file, here: urlWith({}) }, needsReveal));
  watchChanges(signal); // The workspace's watch reports only key changes.
  return [
    h('div', { class: 'row fields recipe' },
      stacks.length > 1 && switcher('Environment',
        stacks.map((stack) => [layerName(ownLayer(stack), root), urlWith({ of: ownLayer(stack) }), stack === layers])),
      choices.length > 1 && field('Document', fileSelect),
      !opaque && switcher('Format', formats.map((name) => [name, urlWith({ format: name }), name === format])),
      keys.some((key) => ['yaml', 'properties'].includes(syntaxOf(key) ?? ''))
        && field('Spring profiles', profileInput)),
    needsReveal ? h('div', { class: 'card' }, revealOnClick('the document', drawDocuments)) : drawDocuments(),
    liveView(signal, async () => channelsToOffer(await coveringChannels(), request, root),
      (found) => commandsCard({ ...request, channel: found[0] }, file, found)),
  ];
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
 * Reports whether a key is a file that can't be split into fields, such as ca.pem.
 * @param {string} name
 */
const isOpaque = (name) => !syntaxOf(name) && OPAQUE_FILE.test(name);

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

/**
 * Shows a diff for each served release whose document differs from the stored one.
 * @param {RenderRequest} request
 * @param {AbortSignal} signal
 * @param {() => Promise<Channel[]>} channels
 * @param {boolean} revealed
 */
function servedDocumentDiffs(request, signal, channels, revealed) {
  // Whether to mask the diffs: a render had sensitive values, and the user hasn't asked to see them.
  let maskDiffs = false;
  /**
   * Renders the document from a release, or else from the stored keys, and updates maskDiffs. Returns undefined if it
   * can't be rendered.
   * @param {string} [release]
   */
  const read = (release) => readDocument({ ...request, release }).then(({ bytes, type, sensitive }) => {
    maskDiffs ||= sensitive && !revealed;
    return { type, ...valueFrom(bytes) };
  }, (error) => void documentProblem(error));
  async function load() {
    const releases = (await channels()).flatMap((channel) =>
      servedReleases(channel).map((release) => ({ channel, release })));
    const after = releases.length > 0 ? await read() : undefined;
    return Promise.all(releases.map(async (one) => ({ ...one, before: await read(one.release), after })));
  }
  const element = liveView(signal, load, (found) => found.map(({ channel, release, before, after }) =>
    !sameValue(before, after) && servedDiffCard(request.namespace, channel, release, { key: '', before, after },
      maskDiffs)));
  // This class hides the element until it has a diff or an error to show.
  element.classList.add('optional');
  return element;
}

/**
 * Shows the merged document and keeps it current. `revealed` means that the user asked for sensitive values. `place`
 * describes the page: its environments, which give the layers their colours, and the download's file name.
 * @param {RenderRequest} request
 * @param {AbortSignal} signal
 * @param {{root: string, stacks: Stack[], emptyLayers: string[], file: string, here: string}} place
 * @param {boolean} revealed
 */
function documentCard(request, signal, place, revealed) {
  // liveView compares the results of load as JSON, so the bytes and the Problem are kept outside of the result.
  let bytes = new Uint8Array();
  /** @type {Problem | undefined} */
  let renderProblem;
  /**
   * Returns the document, or a message if it can't be rendered. Likewise, `sources` lists the key that set each
   * field, or is a message that says why that list is missing.
   */
  async function load() {
    try {
      const { revision, ...rendered } = await readDocument(request);
      const fits = rendered.bytes.length <= MAX_SHOWN_BYTES;
      // Reading the sources can fail although the render succeeded: a single file is served even if it can't be
      // parsed.
      const sources = rendered.bytes.length > MAX_EXPLAINED_BYTES
        ? `The document exceeds ${size(MAX_EXPLAINED_BYTES)}. Choose a file or a narrower folder, or add --explain to the first command below.`
        : await readSources(request, revision).catch((error) => documentProblem(error).message);
      const warnings = await relevantWarnings(request, rendered, place.emptyLayers);
      ({ bytes } = rendered);
      const text = fits ? new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes) : undefined;
      return { ...rendered, bytes: undefined, text, sources, warnings };
    } catch (error) {
      return (renderProblem = documentProblem(error)).message;
    }
  }
  return liveView(signal, load, (loaded) => {
    if (typeof loaded === 'string') return renderProblem && problemNotice(renderProblem);
    const { text, type, sources, warnings, sensitive, keyCounts } = loaded;
    // keyCounts has a number for each layer, such as "0,0".
    if (/^[0,]+$/.test(keyCounts)) {
      return emptyState('layers', 'These layers have no keys', 'Choose other layers, or create a key.');
    }
    // A NUL or the decoder's replacement character shows that the document isn't UTF-8 text.
    const readable = text !== undefined && !/[\0\uFFFD]/.test(text);
    const knownSources = typeof sources === 'string' ? [] : sources;
    function body() {
      if (text === undefined) {
        return emptyState('download', 'This document is too large to show',
          'Download it, or choose a file or a narrower folder.');
      }
      if (readable) return annotatedDocument(text, knownSources, request, place);
      return emptyState('download', 'This document is not UTF-8 text',
        knownSources.length === 1 ? `Readers get the bytes of ${knownSources[0].key}.` : 'Download it.');
    }
    return [
      typeof sources === 'string' && notice('warn', 'Sources are not shown', h('p', {}, sources)),
      ...warnings.map((warning) => notice('warn', 'Warning', h('p', {}, warning))),
      h('section', { 'class': 'card effective', 'aria-label': 'Effective document' },
        h('div', { class: 'card-head row spread' },
          h('p', { class: 'row small muted' }, request.layers.flatMap((layer, i) => [i > 0 && '+',
            h('span', { class: `layer hue-${place.stacks.findIndex((stack) => ownLayer(stack) === layer)}` },
              bidiText(layerName(layer, place.root)))]),
          h('span', {},
            Array.isArray(sources) && readable
              && `· ${count(sources.filter(({ deleted }) => !deleted).length, 'field')} `,
            `· ${size(bytes.length)}`)),
          copyButtons({ key: place.file, type, ...(readable ? { text } : { base64: base64Of(bytes) }) })),
        sensitive && !revealed ? revealOnClick('the document', body) : body()),
    ];
  });
}

/** Returns the Problem if the document itself caused the error, and rethrows any other error. @param {unknown} error */
function documentProblem(error) {
  const problem = Problem.from(error);
  // The render is invalid (400), lacks a key or release (404), has a conflict (409), or is too large (413).
  if (![400, 404, 409, 413].includes(problem.status)) throw problem;
  return problem;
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
