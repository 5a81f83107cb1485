// Shows a merged document, and next to each field the key that set it.
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { ownLayer } from '../lib/layers.js';
import { namesOf, nearestSpan, outline } from '../lib/outline.js';
import { link } from '../lib/route.js';
import { toEditor } from '../lib/value.js';
import { setHangingIndent } from '../ui/code.js';
import { author, bidiText } from '../ui/parts.js';
import { highlight } from '../ui/syntax.js';
/** @import {Stack} from '../lib/layers.js' */
/** @import {Syntax} from '../lib/outline.js' */
/** @import {RenderRequest, Source} from '../lib/render.js' */

// The document is merged from layers (folders), such as base/ and then prod/. A Source says which key set or deleted
// a field: for example, that /db/host comes from prod/app.yaml.

const MAX_LINES = 2000;
const MAX_LINE_LENGTH = 2000;
/** Limits the list of fields below the document. */
const MAX_UNPLACED = 100;

/** Indents one-line JSON, with each object member on its own line. Values aren't reformatted. @param {string} json */
function indentJSON(json) {
  let depth = 0;
  // The number of open lists. Everything inside a list stays on one line.
  let lists = 0;
  // The pattern matches whole strings too, so that punctuation inside a string is left alone.
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|[{}[\],:]/g, (token) => {
    if (token === '[' || token === ']') lists += token === '[' ? 1 : -1;
    if (token === ':' || (token === ',' && lists > 0)) return `${token} `;
    if (lists > 0 || !['{', '}', ','].includes(token)) return token;
    depth += Number(token === '{') - Number(token === '}');
    const line = `\n${'  '.repeat(Math.max(0, depth))}`;
    return token === '}' ? line + token : token + line;
  });
}

/**
 * Draws a document with its sources. Deleted fields, and fields that can't be located, are listed below it. `keys`
 * names the merged files, and is empty for a document of all keys. `format` is empty for a file without fields.
 * @param {string} document
 * @param {Source[]} sources
 * @param {RenderRequest} recipe
 * @param {{stacks: Stack[]}} place
 */
export function annotatedDocument(document, sources, { namespace, layers, keys, format = '' }, { stacks }) {
  // The formats env, dotenv and env-file all have NAME=value lines.
  const syntax = /** @type {Syntax} */ (format.includes('env') ? 'dotenv' : format);
  const text = toEditor(format === 'json' && keys.length === 0 ? indentJSON(document) : document).replace(/\n$/, '');
  // Maps each field to its range in the text.
  const spans = format ? outline(text, syntax) : new Map();
  // Nested formats name a field by a JSON pointer, such as /db/host. Flat formats use a name, such as db.host.
  const nested = !['dotenv', 'properties'].includes(syntax);
  const layerOf = (/** @type {Source} */ { key }) => layers.findLast((layer) => key.startsWith(layer));
  // Returns the CSS class for a source's colour. Each stack is an environment, and gives its colour to its last
  // layer.
  const hueOf = (/** @type {Source} */ source) =>
    `hue-${stacks.findIndex((stack) => ownLayer(stack) === layerOf(source))}`;
  /** @param {Source} source */
  const sourceLabel = (source) => h('span', { class: 'source' },
    h('a', {
      class: `layer ${hueOf(source)}`, href: link('keys', namespace, source.key), title: `Revision ${source.revision}`
    }, bidiText(source.key)),
    source.by && h('span', {}, 'by ', author(source.by)));

  /** @type {Source[]} */
  const unplaced = [];
  // The range of text that each source set, in order. A source without a field covers the whole document.
  const located = sources.flatMap((source) => {
    const span = source.deleted
      ? undefined
      : spans.get(source.field) ?? (source.field && nested ? nearestSpan(spans, source.field) : undefined);
    if (span || !source.field) return [{ source, from: span?.start ?? 0, to: span?.to ?? text.length }];
    unplaced.push(source);
    return [];
  }).sort((a, b) => a.from - b.from);

  const lines = text.split('\n');
  let [lineOffset, nextRange] = [0, 0];
  /** @type {typeof located[number] | undefined} */
  let latest;
  const rows = lines.slice(0, MAX_LINES).map((line, i) => {
    // The sources whose ranges start on this line, by key.
    const starting = new Map();
    for (; located[nextRange]?.from <= lineOffset + line.length; nextRange++) {
      starting.set((latest = located[nextRange]).source.key, latest.source);
    }
    // A line takes the colour of the latest range, if that range starts on the line or extends into it.
    const lineSource = latest && (starting.size > 0 || lineOffset < latest.to) ? latest.source : undefined;
    lineOffset += line.length + 1;
    const shown = line.length > MAX_LINE_LENGTH ? `${line.slice(0, MAX_LINE_LENGTH)}…` : line;
    // A line counts as overridden if any layer but the first has set it.
    return h('div', {
      class: lineSource
        && `${hueOf(lineSource)} ${layerOf(lineSource) === layers[0] ? 'sourced' : 'sourced overridden'}`
    },
    setHangingIndent(h('span', { 'class': 'text', 'data-number': i + 1 },
      highlight(shown, nested ? format : 'properties')),
    line),
    h('span', { class: 'sources' }, [...starting.values()].map(sourceLabel)));
  });
  const remarks = unplaced.slice(0, MAX_UNPLACED).map((source) => h('li', { class: 'row' },
    h('code', {}, bidiText(nested ? namesOf(source.field).join('.') : source.field)),
    source.deleted ? 'is deleted by' : 'comes from', sourceLabel(source)));
  return h('div', {}, h('div', { class: 'annotated' }, rows),
    lines.length > MAX_LINES && h('p', { class: 'padded muted' },
      `Download the document to see its ${count(lines.length - MAX_LINES, 'other line')}.`),
    remarks.length > 0 && h('ul', { class: 'unplaced small muted' },
      remarks, unplaced.length > MAX_UNPLACED && h('li', {}, count(unplaced.length - MAX_UNPLACED, 'more field'))));
}
