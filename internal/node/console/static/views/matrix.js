// Draws the rows of Environments, and stages what its cells offer.
import { h } from '../lib/dom.js';
import { comparedColumns, hasFields } from '../lib/fields.js';
import { count, size, visible } from '../lib/format.js';
import { Problem } from '../lib/http.js';
import { ownLayer } from '../lib/layers.js';
import { namesOf, outline, syntaxOf } from '../lib/outline.js';
import { checkItems } from '../lib/publish.js';
import { may } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { isSensitive } from '../lib/sensitive.js';
import { transplant } from '../lib/transplant.js';
import { stage, staged } from '../lib/tray.js';
import { bytesOf, isText, sameValue, toEditor } from '../lib/value.js';
import { changeCard } from '../ui/change.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { badge, isolated, toast } from '../ui/parts.js';
import { layerName, layersLink } from './layers.js';
/** @import {Child} from '../lib/dom.js' */
/** @import {FieldRow} from '../lib/fields.js' */
/** @import {Row, Stack} from '../lib/layers.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Value} from '../lib/value.js' */
/** @import {Context} from './workspace.js' */

/**
 * What one environment has for a key or field. `from` supplies it; equal values have the same `id`.
 * @typedef {{from: Entry, id: string, content: Child, pending?: boolean}} Cell
 */

const MAX_FIELDS = 500;
const MAX_SHOWN = 160;

/** @param {string} text */
const clipped = (text) => isolated(visible(text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}…` : text));

/** @param {string} text */
const remark = (text) => h('span', { class: 'remark' }, text);

/** @param {Value} value */
function preview(value) {
  if (!isText(value)) return remark(`Binary, ${size(bytesOf(value).length)}`);
  return value.text ? clipped(value.text) : remark('Empty');
}

/** Returns the text of each field of a file. @param {string} key @param {Value} file @param {Map<Value, Map<string, string>>} cache */
function fieldTexts(key, file, cache) {
  const text = toEditor(file.text ?? '');
  const texts = cache.get(file) ?? new Map([...outline(text, syntaxOf(key, file.type) ?? 'json')].map(([field, { from, to }]) => [field, text.slice(from, to).trim()]));
  cache.set(file, texts);
  return texts;
}

export class Matrix {
  /** The names of sensitive rows that the user asked to see. @type {Set<string>} */
  revealed = new Set();
  /** Each promotion builds on the one before it. @type {Promise<unknown>} */
  promotions = Promise.resolve();

  /**
   * @param {Context} context @param {string} root @param {Stack[]} stacks
   * @param {{here: string, toggle: (name: string, open: boolean) => void, reload: () => void}} page
   */
  constructor(context, root, stacks, page) {
    this.context = context;
    this.root = root;
    this.stacks = stacks;
    this.page = page;
    this.layers = stacks.map(ownLayer);
    this.names = this.layers.map((layer) => layerName(layer, root));
    this.compared = comparedColumns(stacks);
  }

  head() {
    const { context: { namespace }, root, stacks } = this;
    return h('thead', {}, h('tr', {}, h('th', { scope: 'col' }, 'Key'), stacks.map((stack, column) => h('th', { scope: 'col' },
      h('div', { class: 'row spread' },
        h('span', { class: `layer hue-${column}` }, isolated(this.names[column])),
        h('a', { 'href': layersLink('effective', namespace, root, stacks, { of: this.layers[column] }), 'aria-label': `Effective document of ${this.names[column]}` }, 'Effective')),
      h('span', { class: 'remark' }, stack.length > 1 ? ['over ', isolated(layerName(stack[stack.length - 2], root))] : 'inherits nothing')))));
  }

  /** Returns the table rows of one key. @param {Row} row @param {FieldRow[] | string | undefined} fields of an open file @param {boolean} differing */
  lines(row, fields, differing) {
    const { name, entries } = row;
    const file = hasFields(row);
    const sensitive = this.stacks.flat().some((layer) => isSensitive(this.context.namespace, layer + name));
    const hidden = sensitive && !this.revealed.has(name);
    const cells = this.stacks.map((stack, column) => this.keyCell(stack.flatMap((layer) => entries[layer] ?? []), this.layers[column] + name, file));
    const open = fields !== undefined;
    const comparable = Array.isArray(fields) ? this.fieldLines(row, fields, hidden, differing) : undefined;
    const unknown = Object.values(entries).some((entry) => entry.hidden);
    if (differing && !unknown && (comparable ? comparable.length === 0 : !cells.some((_, column) => this.differs(cells, column)))) return [];
    const opener = file && h('button', { 'type': 'button', 'class': 'opener', 'aria-expanded': String(open), 'onclick': () => this.page.toggle(name, !open) }, icon('chevron'), isolated(name));
    const reveal = sensitive && h('button', { 'type': 'button', 'class': 'quiet', 'aria-label': `Reveal ${name}`, 'aria-pressed': String(!hidden), 'onclick': () => this.reveal(name) }, icon('eye'));
    return [
      h('tr', { class: file && 'file' }, h('th', { scope: 'row' }, h('div', { class: 'cell' }, opener || [icon('file'), isolated(name)], reveal)),
        cells.map((_, column) => this.cell(row, cells, column, { hidden: hidden && !file, marked: !comparable && !unknown }))),
      ...comparable ?? [],
      typeof fields === 'string' && this.note(`The fields can't be compared: ${fields}`),
    ].filter((line) => line !== false);
  }

  /** @param {string} name */
  reveal(name) {
    if (!this.revealed.delete(name)) this.revealed.add(name);
    this.page.reload();
  }

  /** @param {string} text */
  note(text) {
    return h('tr', {}, h('td', { colspan: this.stacks.length + 1, class: 'note' }, text));
  }

  /** @param {Entry[]} sources @param {string} key the column's own @param {boolean} file @returns {Cell | undefined} */
  keyCell(sources, key, file) {
    const from = sources.at(-1);
    const pending = staged(this.context.namespace, key)?.value;
    const value = pending ?? from;
    if (!value) return undefined;
    const id = JSON.stringify((file ? sources : sources.slice(-1)).map(({ type, text, base64 }) => [type, text ?? base64]));
    const content = file ? remark(count(toEditor(value.text ?? '').trimEnd().split('\n').length, 'line')) : preview(value);
    return { from: from ?? { ...value, key, revision: 0 }, id, content: pending === null ? remark('Deleted') : content, pending: pending !== undefined };
  }

  /** @param {Row} row @param {FieldRow[]} fields @param {boolean} hidden @param {boolean} differing */
  fieldLines(row, fields, hidden, differing) {
    const cache = new Map();
    const byKey = new Map(Object.values(row.entries).map((entry) => [entry.key, entry]));
    const rows = fields.map(({ pointer, cells }) => ({
      pointer,
      cells: cells.map((field, column) => {
        const pending = this.pendingField(this.layers[column] + row.name, pointer, cache);
        const from = byKey.get(field?.key ?? '') ?? (pending === undefined ? undefined : Object.values(row.entries)[0]);
        const shown = field?.json?.replace(/^"(?!(?:true|false|null|-?[\d.]+)")([^\\]+)"$/, '$1');
        const text = pending ?? shown;
        return from && { from, id: field?.json ?? '', content: text === undefined ? remark('Deleted') : clipped(text), pending: pending !== undefined };
      }),
    })).filter(({ cells }) => !differing || cells.some((_, column) => this.differs(cells, column)));
    const lines = rows.slice(0, MAX_FIELDS).map(({ pointer, cells }) => h('tr', { class: 'member' },
      h('th', { scope: 'row' }, isolated(namesOf(pointer).join('.') || 'The value')),
      cells.map((_, column) => this.cell(row, cells, column, { hidden, marked: true, pointer }))));
    return rows.length > MAX_FIELDS ? [...lines, this.note(`${count(rows.length - MAX_FIELDS, 'more field')}. Show only differences, or compare the files.`)] : lines;
  }

  /** Returns a field's text in the tray, if the tray changes it. @param {string} key @param {string} pointer @param {Map<Value, Map<string, string>>} cache */
  pendingField(key, pointer, cache) {
    const item = staged(this.context.namespace, key);
    if (!item?.value) return undefined;
    const [before, after] = [item.base, item.value].map((file) => file && fieldTexts(key, file, cache))
      .map((texts) => texts?.get(pointer) ?? texts?.get(namesOf(pointer).join('.')));
    return before === after ? undefined : after;
  }

  /** @param {(Cell | undefined)[]} cells @param {number} column */
  differs(cells, column) {
    const before = this.compared[this.compared.indexOf(column) - 1];
    return before !== undefined && (cells[column]?.id ?? '') !== (cells[before]?.id ?? '');
  }

  /** @param {Row} row @param {(Cell | undefined)[]} cells @param {number} column @param {{hidden: boolean, marked: boolean, pointer?: string}} options */
  cell(row, cells, column, { hidden, marked, pointer }) {
    const { namespace, caller } = this.context;
    const cell = cells[column];
    const key = this.layers[column] + row.name;
    const inherited = cell && !cell.pending && cell.from.key !== key;
    const differs = marked && this.differs(cells, column);
    const subject = pointer ? `${namesOf(pointer).join('.')} of ${row.name}` : row.name;
    const content = cell ? (hidden ? h('span', { 'role': 'img', 'aria-label': 'Hidden' }, '••••••••') : cell.content) : remark('Not set');
    // A new override needs the media type of the other layers: as text, 8 would be a string.
    const type = row.entries[this.layers[column]] ? undefined : (cell?.from ?? Object.values(row.entries)[0]).type;
    const address = link('edit', namespace, key, { ...(pointer && { field: pointer }), ...(type ? { type } : {}), back: this.page.here });
    const title = inherited && `Inherited from ${cell.from.key}`;
    return h('td', { 'class': [inherited && 'inherited', differs && 'differs', cell?.pending && 'pending'].filter(Boolean).join(' '), 'data-layer': this.names[column] },
      h('div', { class: 'cell' },
        h('span', { class: 'value', title }, content, h('span', { class: 'visually-hidden' }, inherited && ' (inherited)', differs && ' (differs)')),
        cell?.pending && badge('unpublished', 'accent'),
        h('span', { class: 'offers' },
          may(caller, 'write', key) && h('a', { 'class': 'button edit', 'href': address, 'aria-label': `Edit ${subject} in ${this.names[column]}`, 'title': 'Edit' }, icon('edit')),
          this.promoteButton(row, cells, column, subject, pointer))));
  }

  /** @param {Row} row @param {(Cell | undefined)[]} cells @param {number} column @param {string} subject @param {string} [pointer] */
  promoteButton(row, cells, column, subject, pointer) {
    const next = this.compared.includes(column) ? this.compared[this.compared.indexOf(column) + 1] : undefined;
    const source = row.entries[this.layers[column]];
    if (next === undefined || !source || Object.values(row.entries).some(({ hidden }) => hidden) || cells[column]?.from !== source || cells[column].pending || !this.differs(cells, next)) return undefined;
    const key = this.layers[next] + row.name;
    const base = row.entries[this.layers[next]] ?? null;
    // An environment's base is no stage before it.
    if (this.stacks[next].includes(this.layers[column]) || !may(this.context.caller, 'write', key) || (!pointer && sameValue(source, base))) return undefined;
    const whole = !pointer && hasFields(row);
    const done = cells[next]?.pending && !whole;
    const promote = () => (whole ? this.compare(source, key, base, [this.names[next], this.names[column]])
      : this.promotions = this.promotions.then(() => this.promote(source, key, base, pointer)));
    const label = whole ? `Compare ${subject} with ${this.names[next]}` : `Promote ${subject} to ${this.names[next]}`;
    return h('button', { 'type': 'button', 'class': 'quiet promote', 'aria-label': label, 'title': label, 'aria-disabled': done && 'true', 'onclick': () => done || promote() },
      whole ? 'Compare' : 'Promote', icon(done ? 'check' : 'arrow'));
  }

  /** @param {Entry} source @param {string} key @param {Entry | null} base @param {[string, string]} labels */
  compare(source, key, base, labels) {
    const { namespace } = this.context;
    const sensitive = isSensitive(namespace, source.key);
    openDialog('Promote the whole file?', changeCard({ namespace, key, before: base, after: source }, undefined, { labels, sensitive }),
      { label: 'Add to changes', run: () => this.promote(source, key, base) });
  }

  /** @param {Entry} source @param {string} key @param {Entry | null} stored @param {string} [pointer] */
  async promote(source, key, stored, pointer) {
    const { namespace } = this.context;
    if (isSensitive(namespace, source.key) && !isSensitive(namespace, key)) {
      return void openDialog('This would expose a sensitive value', h('p', {}, h('code', {}, isolated(key)), ' is not under a sensitive prefix. Mark it on the Access page first.'));
    }
    const item = staged(namespace, key);
    const earlier = pointer && item?.value ? item : undefined;
    const base = earlier ? earlier.base : stored;
    /** @type {Value} */
    let value = { type: source.type, text: source.text, base64: source.base64 };
    if (pointer) {
      const target = earlier?.value ?? base ?? { type: source.type, text: '' };
      const syntax = syntaxOf(key, target.type);
      const text = syntax && syntax === syntaxOf(source.key, source.type) ? transplant(pointer, source.text ?? '', target.text ?? '', syntax) : undefined;
      value = { type: target.type, text };
      // Without an answer, the tray's own check finds the error.
      const { findings = [] } = text === undefined ? {} : await checkItems([{ namespace, key, base, value, kind: 'promotion' }], this.context.signal).catch(() => ({ findings: [] }));
      if (text === undefined || findings.some(({ kind, severity }) => kind === 'syntax' && severity === 'error')) return this.offerEditor(key, pointer, source.key);
    }
    try {
      stage({ namespace, key, base, value, kind: 'promotion', note: `from ${source.key}`, source: pointer ? undefined : { key: source.key, revision: source.revision } });
      toast('Added to your changes');
    } catch (error) {
      toast(Problem.from(error).message);
    }
  }

  /** @param {string} key @param {string} field @param {string} from */
  offerEditor(key, field, from) {
    openDialog('Promote this field in the editor',
      h('p', {}, "A copy could change other fields or break the file, because the field uses an anchor or the files differ in shape. Nothing was changed."),
      { label: 'Open the editor', run: () => location.assign(link('edit', this.context.namespace, key, { field, from, back: this.page.here })) });
  }
}
