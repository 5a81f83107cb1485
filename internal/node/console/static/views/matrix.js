// Draws the table of the Environments page, and promotes values: it stages their copy to the next environment.
import { h } from '../lib/dom.js';
import { comparedColumns, hasFields } from '../lib/fields.js';
import { count, escapeInvisible, size } from '../lib/format.js';
import { Problem } from '../lib/http.js';
import { ownLayer } from '../lib/layers.js';
import { findAmbiguousList } from '../lib/numbered.js';
import { namesOf, outline, syntaxOf } from '../lib/outline.js';
import { checkItems, isSyntaxError } from '../lib/publish.js';
import { may } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { isSensitive } from '../lib/sensitive.js';
import { copyField } from '../lib/copy-field.js';
import { stage, staged } from '../lib/tray.js';
import { bytesOf, isText, sameValue, toEditor } from '../lib/value.js';
import { changeCard } from '../ui/change.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { badge, bidiText, toast } from '../ui/parts.js';
import { layerName, layersLink } from './layers.js';
import { channelLink } from './rollout-summary.js';
/** @import {Child} from '../lib/dom.js' */
/** @import {FieldRow} from '../lib/fields.js' */
/** @import {Row, Stack} from '../lib/layers.js' */
/** @import {Running} from '../lib/served.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Proposal} from '../lib/tray.js' */
/** @import {Value} from '../lib/value.js' */
/** @import {Context} from './workspace.js' */

// Each column is an environment, which merges a stack of layers (folders):
//
//   Key    base/   base/ + staging/   base/ + prod/
//   pool   10      20                 10 (inherited)
//
// Promoting staging's cell adds the write prod/pool = 20 to the tray, where changes are pending until the user
// publishes them. A file such as app.yaml expands into one more table row for each field.

/**
 * One environment's value of a key or field. `from` is the stored entry that supplies it. `id` is the stored value as
 * text, by which cells are compared. If `pending` is set, `content` shows the tray's value instead.
 * @typedef {{from: Entry, id: string, content: Child, pending?: boolean}} Cell
 */
/** A field, and all fields of its file. @typedef {{pointer: string, fields: FieldRow[]}} FieldSelection */

const MAX_FIELDS = 500;
const MAX_SHOWN_LENGTH = 160;
/** The checksum of a SOPS file, which covers all its values. */
const SOPS_MAC = /mac["']?\s*[:=]\s*["']?ENC\[AES256_GCM,/;

/** @param {string} text */
const truncatedText = (text) =>
  bidiText(escapeInvisible(text.length > MAX_SHOWN_LENGTH ? `${text.slice(0, MAX_SHOWN_LENGTH)}…` : text));

/** @param {string} text */
const remark = (text) => h('span', { class: 'remark' }, text);

/** @param {Value} value */
function preview(value) {
  if (!isText(value)) return remark(`Binary, ${size(bytesOf(value).length)}`);
  return value.text ? truncatedText(value.text) : remark('Empty');
}

const masked = () => h('span', { 'role': 'img', 'aria-label': 'Hidden' }, '••••••••');

/** Removes the quotes of a JSON string, unless it could be mistaken for another type. @param {string} json */
const displayJSON = (json) => json.replace(/^"(?!(?:true|false|null|-?[\d.]+)")([^\\]+)"$/, '$1');

/**
 * Shows the value of a key, or of its field `pointer`, that readers run instead of the stored value, because a
 * channel serves them a release (an immutable copy of the keys).
 * @param {Running} running @param {Row} row @param {string} [pointer]
 */
function runningContent({ entry, fields }, row, pointer) {
  if (pointer !== undefined) {
    const json = fields?.[pointer];
    return json ? truncatedText(displayJSON(json)) : remark('Not set');
  }
  if (!entry) return remark('Not set');
  return hasFields(row) ? remark('Another version') : preview(entry);
}

/**
 * Returns the text of each field of a file.
 * @param {string} key @param {Value} file @param {Map<Value, Map<string, string>>} cache
 */
function fieldTexts(key, file, cache) {
  const text = toEditor(file.text ?? '');
  const texts = cache.get(file) ?? new Map([...outline(text, syntaxOf(key, file.type) ?? 'json')]
    .map(([field, { from, to }]) => [field, text.slice(from, to).trim()]));
  cache.set(file, texts);
  return texts;
}

export class Matrix {
  /** The names of sensitive rows that the user asked to see. @type {Set<string>} */
  revealed = new Set();
  /** Serializes promotions, because each builds on the staged result of the previous one. @type {Promise<unknown>} */
  promotions = Promise.resolve();

  /**
   * `page.here` is the page's URL, to which the editor returns. `page.toggle` expands or collapses a file.
   * @param {Context} context
   * @param {string} root
   * @param {Stack[]} stacks
   * @param {{here: string, toggle: (name: string, open: boolean) => void, reload: () => void}} page
   */
  constructor(context, root, stacks, page) {
    this.context = context;
    this.root = root;
    this.stacks = stacks;
    this.page = page;
    // Each column's last layer, such as prod/, to which its edits and promotions are written.
    this.layers = stacks.map(ownLayer);
    this.names = this.layers.map((layer) => layerName(layer, root));
    // The indexes of the columns that are compared and promoted, from left to right. Shared base layers are usually
    // left out.
    this.compared = comparedColumns(stacks);
  }

  head() {
    const { context: { namespace }, root, stacks } = this;
    return h('thead', {},
      h('tr', {}, h('th', { scope: 'col' }, 'Key'), stacks.map((stack, column) => h('th', { scope: 'col' },
        h('div', { class: 'row spread' },
          h('span', { class: `layer hue-${column}` }, bidiText(this.names[column])),
          h('a', {
            'href': layersLink('effective', namespace, root, stacks, { of: this.layers[column] }),
            'aria-label': `Effective document of ${this.names[column]}`
          }, 'Effective')),
        h('span', { class: 'remark' },
          stack.length > 1 ? ['over ', bidiText(layerName(stack[stack.length - 2], root))] : 'inherits nothing')))));
  }

  /**
   * Returns the table rows of one key name. `row.entries` has its stored entry in each layer. Only an expanded file
   * has `fields` and `warnings`. `running` has, for each column, the served values that differ from the stored one.
   * @param {Row} row
   * @param {{fields?: FieldRow[] | string, warnings?: string[], running: Running[][]}} details
   * @param {boolean} onlyDifferences
   */
  lines(row, { fields, warnings = [], running }, onlyDifferences) {
    const { name, entries } = row;
    const isFile = hasFields(row);
    const sensitive = this.stacks.flat().some((layer) => isSensitive(this.context.namespace, layer + name));
    const isMasked = sensitive && !this.revealed.has(name);
    const cells = this.stacks.map((stack, column) =>
      this.keyCell(stack.flatMap((layer) => entries[layer] ?? []), this.layers[column] + name, isFile));
    // For an expanded file, `fields` is its fields, or a message that says why they can't be compared.
    const expanded = fields !== undefined;
    const fieldElements = Array.isArray(fields)
      ? this.fieldLines(row, fields, running, isMasked, onlyDifferences)
      : undefined;
    // Sensitive values that haven't been fetched can't be compared.
    const unfetched = Object.values(entries).some((entry) => entry.hidden);
    const differs = fieldElements ? fieldElements.length > 0 : cells.some((_, column) => this.differs(cells, column));
    const notable = unfetched || differs || warnings.length > 0 || running.flat().length > 0;
    if (onlyDifferences && !notable) return [];
    const opener = isFile && h('button', {
      'type': 'button', 'class': 'opener', 'aria-expanded': String(expanded),
      'onclick': () => this.page.toggle(name, !expanded)
    }, icon('chevron'), bidiText(name));
    const reveal = sensitive && h('button', {
      'type': 'button', 'class': 'quiet', 'aria-label': `Reveal ${name}`, 'aria-pressed': String(!isMasked),
      'onclick': () => this.reveal(name)
    }, icon('eye'));
    return [
      h('tr', { class: isFile && 'file' },
        h('th', { scope: 'row' }, h('div', { class: 'cell' }, opener || [icon('file'), bidiText(name)], reveal)),
        // A file's own row shows only line counts, which need no mask. If its fields are listed, they carry the
        // highlights.
        cells.map((_, column) => this.cell(row, cells, column,
          { hidden: isMasked && !isFile, highlight: !fieldElements && !unfetched, running: running[column] }))),
      ...warnings.map((warning) => this.note(`Warning: ${warning}`)),
      ...fieldElements ?? [],
      typeof fields === 'string' && this.note(`The fields can't be compared: ${fields}`),
    ].filter((line) => line !== false);
  }

  /** Shows a sensitive row's values, or hides them again. @param {string} name */
  reveal(name) {
    if (!this.revealed.delete(name)) this.revealed.add(name);
    this.page.reload();
  }

  /** @param {string} text */
  note(text) {
    return h('tr', {}, h('td', { colspan: this.stacks.length + 1, class: 'note' }, text));
  }

  /**
   * Returns one environment's cell for a whole key, or undefined if the key is neither stored nor pending there.
   * @param {Entry[]} sources
   * @param {string} key the column's own
   * @param {boolean} isFile
   * @returns {Cell | undefined}
   */
  keyCell(sources, key, isFile) {
    const from = sources.at(-1);
    // null is a pending deletion, and undefined means that no value is pending.
    const pending = staged(this.context.namespace, key)?.value;
    const value = pending ?? from;
    if (!value) return undefined;
    // `sources` has the key's entries in layer order. A file merges them all, but for any other key only the last
    // counts.
    const id = JSON.stringify((isFile ? sources : sources.slice(-1))
      .map(({ type, text, base64 }) => [type, text ?? base64]));
    const content = isFile
      ? remark(count(toEditor(value.text ?? '').trimEnd().split('\n').length, 'line'))
      : preview(value);
    // A key that exists only in the tray has no stored entry, so it gets a placeholder with revision 0.
    return {
      from: from ?? { ...value, key, revision: 0 }, id, content: pending === null ? remark('Deleted') : content,
      pending: pending !== undefined
    };
  }

  /**
   * Returns a table row for each field of a file, including fields that only a served release has.
   * @param {Row} row
   * @param {FieldRow[]} fields
   * @param {Running[][]} running
   * @param {boolean} hidden
   * @param {boolean} onlyDifferences
   */
  fieldLines(row, fields, running, hidden, onlyDifferences) {
    const cache = new Map();
    const byKey = new Map(Object.values(row.entries).map((entry) => [entry.key, entry]));
    const servedOnly = new Set(running.flat().flatMap((one) => Object.keys(one.fields ?? {})));
    for (const { pointer } of fields) servedOnly.delete(pointer);
    const all = [
      ...fields, ...[...servedOnly].map((pointer) => ({ pointer, cells: this.stacks.map(() => undefined) }))
    ];
    const rows = all.map(({ pointer, cells }) => ({
      pointer,
      servedValues: running.map((column) => column.filter((one) => one.fields?.[pointer] !== undefined)),
      cells: cells.map((field, column) => {
        const pending = this.pendingField(this.layers[column] + row.name, pointer, cache);
        // A field that exists only in the tray comes from no stored entry, so any entry of the row serves as a
        // placeholder.
        const from = byKey.get(field?.key ?? '') ?? (pending === undefined ? undefined : Object.values(row.entries)[0]);
        const text = pending ?? (field?.json && displayJSON(field.json));
        return from && {
          from, id: field?.json ?? '', content: text === undefined ? remark('Deleted') : truncatedText(text),
          pending: pending !== undefined
        };
      }),
    })).filter(({ cells, servedValues }) =>
      !onlyDifferences || servedValues.flat().length > 0 || cells.some((_, column) => this.differs(cells, column)));
    const lines = rows.slice(0, MAX_FIELDS).map(({ pointer, cells, servedValues }) => h('tr', { class: 'member' },
      h('th', { scope: 'row' }, bidiText(namesOf(pointer).join('.') || 'The value')),
      cells.map((_, column) => this.cell(row, cells, column,
        { hidden, highlight: true, running: servedValues[column], selection: { pointer, fields } }))));
    return rows.length > MAX_FIELDS
      ? [
        ...lines,
        this.note(`${count(rows.length - MAX_FIELDS, 'more field')}. Show only differences, or compare the files.`)
      ]
      : lines;
  }

  /**
   * Returns a field's text in the tray, if the tray changes it.
   * @param {string} key @param {string} pointer @param {Map<Value, Map<string, string>>} cache
   */
  pendingField(key, pointer, cache) {
    const item = staged(this.context.namespace, key);
    if (!item?.value) return undefined;
    // Properties and dotenv files name a field db.host instead of /db/host, so try both forms.
    const [before, after] = [item.base, item.value].map((file) => file && fieldTexts(key, file, cache))
      .map((texts) => texts?.get(pointer) ?? texts?.get(namesOf(pointer).join('.')));
    return before === after ? undefined : after;
  }

  /**
   * Reports whether a cell differs from the previous compared column.
   * @param {(Cell | undefined)[]} cells @param {number} column
   */
  differs(cells, column) {
    const previous = this.compared[this.compared.indexOf(column) - 1];
    return previous !== undefined && (cells[column]?.id ?? '') !== (cells[previous]?.id ?? '');
  }

  /**
   * Draws one cell with its buttons. `hidden` masks the value, and `highlight` allows marking a difference.
   * @param {Row} row
   * @param {(Cell | undefined)[]} cells
   * @param {number} column
   * @param {{hidden: boolean, highlight: boolean, running: Running[], selection?: FieldSelection}} options
   */
  cell(row, cells, column, { hidden, highlight, running, selection }) {
    const pointer = selection?.pointer;
    const { namespace, caller } = this.context;
    const cell = cells[column];
    const key = this.layers[column] + row.name;
    // For example, prod's cell is inherited if base/db supplies the value, and not prod/db.
    const inherited = cell && !cell.pending && cell.from.key !== key;
    const differs = highlight && this.differs(cells, column);
    const subject = pointer ? `${namesOf(pointer).join('.')} of ${row.name}` : row.name;
    const content = cell ? (hidden ? masked() : cell.content) : remark('Not set');
    // A new override needs the media type of the other layers: as text, 8 would be a string.
    const type = row.entries[this.layers[column]] ? undefined : (cell?.from ?? Object.values(row.entries)[0])?.type;
    const address = link('edit', namespace, key,
      { ...(pointer && { field: pointer }), ...(type ? { type } : {}), back: this.page.here });
    const title = inherited && `Inherited from ${cell.from.key}`;
    return h('td', {
      'class': [inherited && 'inherited', differs && 'differs', cell?.pending && 'pending'].filter(Boolean).join(' '),
      'data-layer': this.names[column]
    },
    h('div', { class: 'cell' },
      h('span', { class: 'value', title },
        content, h('span', { class: 'visually-hidden' }, inherited && ' (inherited)', differs && ' (differs)')),
      cell?.pending && badge('unpublished', 'accent'),
      h('span', { class: 'offers' },
        may(caller, 'write', key) && h('a', {
          'class': 'button edit', 'href': address, 'aria-label': `Edit ${subject} in ${this.names[column]}`,
          'title': 'Edit'
        }, icon('edit')),
        this.promoteButton(row, cells, column, subject, selection))),
    running.map((one) => h('p', { class: 'runs' },
      h('a', { href: channelLink(namespace, one.channel), title: `Release ${one.release}` },
        `${one.role} in ${one.channel.name}`),
      ': ',
      hidden ? masked() : runningContent(one, row, pointer))));
  }

  /**
   * Returns the button that copies a value to the next environment, or undefined if that doesn't apply.
   * @param {Row} row @param {(Cell | undefined)[]} cells @param {number} column @param {string} subject
   * @param {FieldSelection} [selection]
   */
  promoteButton(row, cells, column, subject, selection) {
    const pointer = selection?.pointer;
    const toColumn = this.compared.includes(column) ? this.compared[this.compared.indexOf(column) + 1] : undefined;
    const source = row.entries[this.layers[column]];
    // There must be a next column, and its value must differ. The value must be stored in this column's own layer, so
    // neither inherited nor pending. A `hidden` entry came without its sensitive value, and can't be compared.
    if (toColumn === undefined || !source || Object.values(row.entries).some(({ hidden }) => hidden)
        || cells[column]?.from !== source || cells[column].pending || !this.differs(cells, toColumn)) {
      return undefined;
    }
    const key = this.layers[toColumn] + row.name;
    const base = row.entries[this.layers[toColumn]] ?? null;
    // There is nothing to promote if the target already inherits from this layer, or stores the same whole value.
    if (this.stacks[toColumn].includes(this.layers[column]) || !may(this.context.caller, 'write', key)
        || (!pointer && sameValue(source, base))) {
      return undefined;
    }
    // Promoting a whole file replaces all of the target's fields, so the user first confirms the diff.
    const isWholeFile = !pointer && hasFields(row);
    const alreadyStaged = cells[toColumn]?.pending && !isWholeFile;
    const copy = () =>
      (selection && pointer ? this.promoteField(row, selection, column, toColumn) : this.promote(source, key, base));
    const promote = () => {
      if (isWholeFile) this.confirmFilePromotion(source, key, base, [this.names[toColumn], this.names[column]]);
      else this.promotions = this.promotions.then(copy);
    };
    const label = isWholeFile
      ? `Compare ${subject} with ${this.names[toColumn]}`
      : `Promote ${subject} to ${this.names[toColumn]}`;
    return h('button', {
      'type': 'button', 'class': 'quiet promote', 'aria-label': label, 'title': label,
      'aria-disabled': alreadyStaged && 'true', 'onclick': () => alreadyStaged || promote()
    }, isWholeFile ? 'Compare' : 'Promote', icon(alreadyStaged ? 'check' : 'arrow'));
  }

  /**
   * Shows the diff of a whole file, and promotes the file on confirmation.
   * @param {Entry} source @param {string} key @param {Entry | null} base @param {[string, string]} labels
   */
  confirmFilePromotion(source, key, base, labels) {
    const { namespace } = this.context;
    const sensitive = isSensitive(namespace, source.key);
    openDialog('Promote the whole file?',
      changeCard({ namespace, key, before: base, after: source }, undefined, { labels, sensitive }),
      { label: 'Add to changes', run: () => this.promote(source, key, base) });
  }

  /**
   * Stages a copy of the whole value of `source` to `key`. `base` is the entry that it replaces, if any.
   * @param {Entry} source @param {string} key @param {Entry | null} base
   */
  promote(source, key, base) {
    if (this.exposesSensitive(source, key)) return refuseExposure(key);
    const { namespace } = this.context;
    return stagePromotion({
      namespace, key, base, value: source, kind: 'promotion', note: `from ${source.key}`,
      source: { key: source.key, revision: source.revision }
    });
  }

  /**
   * Stages one field, on top of any pending change to the target file.
   * @param {Row} row @param {FieldSelection} selection @param {number} column @param {number} toColumn
   */
  async promoteField(row, { pointer, fields }, column, toColumn) {
    const { namespace, signal } = this.context;
    const source = row.entries[this.layers[column]];
    const key = this.layers[toColumn] + row.name;
    if (this.exposesSensitive(source, key)) return refuseExposure(key);
    const refuse = (/** @type {Child} */ cause) => this.offerEditor(key, pointer, source.key, cause);
    // A numbered field such as FLAGS_0_ENABLED may belong to another item in the target. `list` then names the list,
    // and is '' if the list has no name.
    const list = findAmbiguousList(pointer, storedValues(fields, column), this.pendingValues(key, fields, toColumn));
    if (list !== undefined) {
      return refuse([
        'It is unclear which item of ', h('code', {}, bidiText(list || row.name)),
        ` this is in ${this.names[toColumn]}, because the lists differ in their items or order.`
      ]);
    }
    const pending = staged(namespace, key);
    const base = pending?.value ? pending.base : row.entries[this.layers[toColumn]] ?? null;
    const target = pending?.value ?? base ?? { type: source.type, text: '' };
    if ([source, target].some((file) => SOPS_MAC.test(file.text ?? ''))) {
      return void openDialog('This file is encrypted',
        h('p', {}, "SOPS can't decrypt a file with a field from another one. Change it with sops, and upload it."));
    }
    const syntax = syntaxOf(key, target.type);
    if (!syntax || syntax !== syntaxOf(source.key, source.type)) return refuse('The two files have different formats.');
    const text = copyField(pointer, source.text ?? '', target.text ?? '', syntax);
    if (text === undefined) {
      return refuse('A copy could change other fields, because the field uses an anchor or the files differ in shape.');
    }
    /** @type {Proposal} */
    const proposal = {
      namespace, key, base, value: { type: target.type, text }, kind: 'promotion', note: `from ${source.key}`
    };
    // Ignore a failed request. The tray checks again before it publishes.
    const { findings = [] } = await checkItems([proposal], signal).catch(() => ({ findings: [] }));
    return findings.some(isSyntaxError) ? refuse("A copy would break the file's syntax.") : stagePromotion(proposal);
  }

  /**
   * Returns a column's values with the tray's changes.
   * @param {string} key @param {FieldRow[]} fields @param {number} column
   */
  pendingValues(key, fields, column) {
    const values = storedValues(fields, column);
    const cache = new Map();
    for (const { pointer } of fields) {
      const pending = this.pendingField(key, pointer, cache);
      if (pending !== undefined) values.set(pointer, unquoted(pending));
    }
    return values;
  }

  /**
   * Reports whether a promotion would copy a sensitive value to a key that isn't sensitive.
   * @param {Entry} source @param {string} key
   */
  exposesSensitive(source, key) {
    const { namespace } = this.context;
    return isSensitive(namespace, source.key) && !isSensitive(namespace, key);
  }

  /**
   * Explains why a field can't be copied automatically, and offers the editor.
   * @param {string} key @param {string} field @param {string} from @param {Child} cause
   */
  offerEditor(key, field, from, cause) {
    openDialog('Promote this field in the editor', h('p', {}, cause, ' Nothing was changed.'),
      {
        label: 'Open the editor',
        run: () => location.assign(link('edit', this.context.namespace, key, { field, from, back: this.page.here }))
      });
  }
}

/** @param {string} text */
const unquoted = (text) => text.replace(/^(["'])(.*)\1$/s, '$2');

/**
 * Returns one column's field values by JSON pointer.
 * @param {FieldRow[]} fields @param {number} column
 * @returns {Map<string, string>}
 */
function storedValues(fields, column) {
  return new Map(fields.flatMap(({ pointer, cells }) => {
    const json = cells[column]?.json;
    return json === undefined ? [] : [[pointer, unquoted(json)]];
  }));
}

/** @param {string} key */
function refuseExposure(key) {
  openDialog('This would expose a sensitive value',
    h('p', {}, h('code', {}, bidiText(key)), ' is not under a sensitive prefix. Mark it on the Access page first.'));
}

/** @param {Proposal} proposal */
function stagePromotion(proposal) {
  try {
    stage(proposal);
    toast('Added to your changes');
  } catch (error) {
    toast(Problem.from(error).message);
  }
}
