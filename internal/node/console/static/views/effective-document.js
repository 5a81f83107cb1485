// The cards of the Effective page: the document that the node merges from layers (folders) such as base/ and prod/,
// and its diff to each release that readers get instead.
import { servedReleases } from '../lib/channels.js';
import { h } from '../lib/dom.js';
import { count, size } from '../lib/format.js';
import { Problem } from '../lib/problem.js';
import { ownLayer } from '../lib/layers.js';
import { readDocument, readSources, relevantWarnings } from '../lib/render.js';
import { base64Of, sameValue, valueFrom } from '../lib/value.js';
import { copyButtons } from '../ui/copy.js';
import { liveView } from '../ui/live.js';
import { bidiText, emptyState, notice, problemNotice } from '../ui/parts.js';
import { annotatedDocument } from './annotated.js';
import { layerName } from './layers.js';
import { servedDiffCard } from './running.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Stack} from '../lib/layers.js' */
/** @import {RenderRequest, Source} from '../lib/render.js' */

/**
 * The page around the card. Its environments (`stacks`), in the folder `root`, give the layers their colours. `file`
 * is the download's name.
 * @typedef {{root: string, stacks: Stack[], file: string}} Place
 */
/**
 * @typedef {object} MergedDocument
 * @property {string} [text] absent if the document is too large to show
 * @property {string} type the media type
 * @property {Source[] | string} sources the key that set each field, or a message that says why they are unknown
 * @property {string[]} warnings
 * @property {string} keyCounts the number of keys in each layer, such as "3,0"
 */

/** A larger document is only offered for download. */
const MAX_SHOWN_BYTES = 1 << 20;
/** Sources aren't fetched for a larger document, because their list is several times its size. */
const MAX_EXPLAINED_BYTES = 128 * 1024;

/**
 * Shows the merged document and keeps it current.
 * @param {RenderRequest} request
 * @param {AbortSignal} signal
 * @param {Place} place
 */
export function documentCard(request, signal, place) {
  // liveView compares the results of load as JSON, so the bytes and the Problem are kept outside of the result.
  let bytes = new Uint8Array();
  /** @type {Problem | undefined} */
  let renderProblem;

  /** Returns the document, or a message if it can't be rendered. */
  async function load() {
    try {
      const { revision, ...rendered } = await readDocument(request);
      const sources = await sourcesOrMessage(request, revision, rendered.bytes.length);
      const warnings = await relevantWarnings(request, rendered);
      bytes = rendered.bytes;
      const fits = bytes.length <= MAX_SHOWN_BYTES;
      const text = fits ? new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes) : undefined;
      return { ...rendered, bytes: undefined, text, sources, warnings };
    } catch (error) {
      renderProblem = documentProblem(error);
      return renderProblem.message;
    }
  }

  /** @param {MergedDocument | string} loaded */
  function draw(loaded) {
    if (typeof loaded === 'string') return renderProblem && problemNotice(renderProblem);
    const { sources, warnings, keyCounts } = loaded;
    const allLayersEmpty = /^[0,]+$/.test(keyCounts);
    if (allLayersEmpty) {
      return emptyState('layers', 'These layers have no keys', 'Choose other layers, or create a key.');
    }
    return [
      typeof sources === 'string' && notice('warn', 'Sources are not shown', h('p', {}, sources)),
      ...warnings.map((warning) => notice('warn', 'Warning', h('p', {}, warning))),
      h('section', { 'class': 'card effective', 'aria-label': 'Effective document' },
        cardHead(loaded, bytes, request.layers, place), cardBody(loaded, request, place)),
    ];
  }
  return liveView(signal, load, draw);
}

/**
 * Returns the key that set each field, or a message that says why that list is missing.
 * @param {RenderRequest} request @param {number} revision @param {number} documentBytes
 */
async function sourcesOrMessage(request, revision, documentBytes) {
  if (documentBytes > MAX_EXPLAINED_BYTES) {
    return `The document exceeds ${size(MAX_EXPLAINED_BYTES)}. Choose a file or a narrower folder, or add --explain to the first command below.`;
  }
  // This can fail although the render succeeded: a single file is served even if it can't be parsed.
  return readSources(request, revision).catch((error) => documentProblem(error).message);
}

/** Reports whether decoded bytes were UTF-8 text, without a NUL or a replacement character. @param {string} text */
const isUTF8Text = (text) => !/[\0\uFFFD]/.test(text);

/**
 * Draws a summary such as "base + prod · 12 fields", and the buttons that copy and download the document.
 * @param {MergedDocument} merged @param {Uint8Array<ArrayBuffer>} bytes @param {Stack} layers @param {Place} place
 */
function cardHead({ text, type, sources }, bytes, layers, { root, stacks, file }) {
  const layerLabels = layers.flatMap((layer, i) => {
    const hue = stacks.findIndex((stack) => ownLayer(stack) === layer);
    return [i > 0 && '+', h('span', { class: `layer hue-${hue}` }, bidiText(layerName(layer, root)))];
  });
  const readable = text !== undefined && isUTF8Text(text);
  let fieldCount = '';
  if (readable && Array.isArray(sources)) {
    const present = sources.filter(({ deleted }) => !deleted);
    fieldCount = `· ${count(present.length, 'field')} `;
  }
  const contents = readable ? { text } : { base64: base64Of(bytes) };
  return h('div', { class: 'card-head row spread' },
    h('p', { class: 'row small muted' }, layerLabels, h('span', {}, fieldCount, `· ${size(bytes.length)}`)),
    copyButtons({ key: file, type, ...contents }));
}

/** @param {MergedDocument} merged @param {RenderRequest} request @param {Place} place */
function cardBody({ text, sources }, request, place) {
  if (text === undefined) {
    return emptyState('download', 'This document is too large to show',
      'Download it, or choose a file or a narrower folder.');
  }
  const knownSources = typeof sources === 'string' ? [] : sources;
  if (isUTF8Text(text)) return annotatedDocument(text, knownSources, request, place);
  return emptyState('download', 'This document is not UTF-8 text',
    knownSources.length === 1 ? `Readers get the bytes of ${knownSources[0].key}.` : 'Download it.');
}

/**
 * Shows a diff for each served release whose document differs from the stored one.
 * @param {RenderRequest} request
 * @param {AbortSignal} signal
 * @param {() => Promise<Channel[]>} readChannels lists the channels that serve the document
 */
export function servedDocumentDiffs(request, signal, readChannels) {
  /**
   * Renders the document from a release, or else from the stored keys. Returns undefined if it can't be rendered.
   * @param {string} [release]
   */
  async function render(release) {
    const rendered = await readDocument({ ...request, release, optional: ['*'] }).catch(documentProblem);
    if (rendered instanceof Problem) return undefined;
    return { type: rendered.type, ...valueFrom(rendered.bytes) };
  }

  async function load() {
    const channels = await readChannels();
    const served = channels.flatMap((channel) => servedReleases(channel).map((release) => ({ channel, release })));
    if (served.length === 0) return [];
    const after = await render();
    return Promise.all(served.map(async ({ channel, release }) => {
      const before = await render(release);
      return { channel, release, before, after };
    }));
  }

  const element = liveView(signal, load, (comparisons) => {
    const differing = comparisons.filter(({ before, after }) => !sameValue(before, after));
    return differing.map(({ channel, release, before, after }) =>
      servedDiffCard(request.namespace, channel, release, { key: '', before, after }));
  });
  // This class hides the element until it has a diff or an error to show.
  element.classList.add('optional');
  return element;
}

/** Returns the Problem if the document itself caused the error, and rethrows any other error. @param {unknown} error */
function documentProblem(error) {
  const problem = Problem.from(error);
  // The render is invalid (400), lacks a key or release (404), has a conflict (409), or is too large (413).
  if (![400, 404, 409, 413].includes(problem.status)) throw problem;
  return problem;
}
