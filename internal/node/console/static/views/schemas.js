// Lists the schemas that apply to a path, and edits one. A schema takes effect at once, without the tray.
import { fill, h } from '../lib/dom.js';
import { childController, emit, sleep } from '../lib/events.js';
import { count } from '../lib/format.js';
import { connection } from '../lib/http.js';
import { Problem } from '../lib/problem.js';
import { lineAt, nearestSpan, outline } from '../lib/outline.js';
import { may } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { listSchemas, readSchema, removeSchema, writeSchema } from '../lib/schemas.js';
import { edits } from '../lib/tray.js';
import { fromEditor, toEditor } from '../lib/value.js';
import { codeBlock } from '../ui/code.js';
import { openDialog } from '../ui/dialog.js';
import { CodeEditor } from '../ui/editor.js';
import { icon } from '../ui/icons.js';
import { liveView, loadOnce } from '../ui/live.js';
import { bidiText, button, emptyState, field, linkButton, noAccess, notice, relativeTime, toast } from '../ui/parts.js';
import { schemaSummary } from '../ui/schema.js';
/** @import {Listed, Schema} from '../lib/schemas.js' */
/** @import {Finding} from '../ui/editor.js' */
/** @import {Context} from './workspace.js' */

const CHECK_DELAY_MS = 500;
/** This many schemas start expanded. The others load when the user opens them. */
const OPEN_SCHEMAS = 6;
/** The node reports at most this many keys that violate a schema. */
const MAX_OFFENDING = 20;
const NEW_SCHEMA_TEXT = '{\n  "type": "object",\n  "properties": {}\n}\n';

/** @param {string} prefix */
const prefixLabel = (prefix) => (prefix ? h('code', {}, bidiText(prefix)) : 'all keys');

/** Returns the list of schemas, or the editor if the URL has `new` or `edit`. @param {Context} context */
export function schemasView(context) {
  const { namespace, path, query, caller, signal, actions } = context;
  if (!may(caller, 'read', path)) return noAccess('read');
  const mayChange = may(caller, 'schemas', path);
  if (!mayChange && (query.has('new') || query.has('edit'))) return noAccess('schemas');
  if (query.has('new')) return new SchemaEditor(context, null).element;
  if (query.has('edit')) {
    return loadOnce(signal, () => readSchema(namespace, path), (schema) => new SchemaEditor(context, schema).element);
  }
  const attach = () =>
    linkButton([icon('plus'), 'Attach a schema'], link('schemas', namespace, path, { new: '1' }), 'primary');
  fill(actions, mayChange && attach());
  async function load() {
    // Listing schemas needs the read permission on the whole namespace.
    if (!may(caller, 'read', '')) return [await readSchema(namespace, path)].flatMap((schema) => schema ?? []);
    return (await listSchemas(namespace)).filter(({ prefix }) => prefix.startsWith(path) || path.startsWith(prefix));
  }
  return liveView(signal, load, (schemas) => (schemas.length === 0
    ? emptyState('shield', 'No schema applies here',
      'A JSON Schema on a prefix makes the store accept only JSON or YAML values there that satisfy it.')
    : schemas.map((schema, i) => schemaCard(context, schema, i < OPEN_SCHEMAS))));
}

/**
 * Returns a schema's card. Its fields load at once if `open` is set, and otherwise on a click.
 * @param {Context} context
 * @param {Listed | Schema} schema
 * @param {boolean} open
 */
function schemaCard({ namespace, caller, signal }, schema, open) {
  const body = h('div', { class: 'schema-body' });
  // The list draws a changed schema again.
  const draw = () => fill(body, loadOnce(signal, () => readSchema(namespace, schema.prefix), (stored) => stored && [
    schemaSummary(stored.text),
    h('details', {}, h('summary', { class: 'small muted' }, 'JSON Schema'), codeBlock(stored.text, 'application/json')),
  ]));
  if (open) draw();
  else fill(body, button('Show the fields', draw, 'quiet'));
  return h('section', { 'class': 'card schema', 'aria-label': `Schema of ${schema.prefix || 'all keys'}` },
    h('div', { class: 'card-head row spread' },
      h('div', { class: 'row' }, icon('shield'), h('h2', {}, schema.prefix ? prefixLabel(schema.prefix) : 'All keys'),
        'time' in schema && h('span', { class: 'muted small' }, 'attached ', relativeTime(schema.time))),
      may(caller, 'schemas', schema.prefix) && h('div', { class: 'row' },
        linkButton([icon('edit'), 'Edit'], link('schemas', namespace, schema.prefix, { edit: '1' }), 'quiet'),
        button([icon('trash'), 'Remove'], () => confirmRemoval(namespace, schema), 'quiet'))),
    body);
}

/** @param {string} namespace @param {Listed | Schema} schema */
function confirmRemoval(namespace, schema) {
  const text = h('p', {}, 'The store stops checking ', prefixLabel(schema.prefix),
    ' against it. No key changes. History keeps no schemas, so copy it first if you may need it.');
  openDialog('Remove this schema?', text, {
    label: 'Remove schema',
    danger: true,
    async run() {
      await removeSchema(namespace, schema);
      emit('change');
      toast('Schema removed');
    },
  });
}

class SchemaEditor {
  prefix = h('input', {
    class: 'mono', spellcheck: 'false', autocapitalize: 'off', placeholder: 'Empty for all keys',
    oninput: () => this.changed()
  });
  // Aborts at the next edit or at Save, which makes a waiting or running check obsolete.
  checking = new AbortController();

  /**
   * `base` is the stored schema to edit, or null for a new one.
   * @param {Context} context
   * @param {Schema | null} base
   */
  constructor(context, base) {
    this.context = context;
    const { namespace, path, query, signal } = context;
    this.base = base;
    this.saveButton = button(base ? 'Save schema' : 'Attach', () => this.save(), 'primary');
    this.code = new CodeEditor('Schema', [button('Cancel', () => this.cancel()), this.saveButton], () => this.changed());
    this.code.type = 'application/json';
    this.address = link('schemas', namespace, path, query.has('new') ? { new: '1' } : { edit: '1' });
    /** The schema that the editor shows without a draft. Revision 0 marks a new schema. @type {Schema} */
    this.unchanged = base ?? { prefix: path, revision: 0, text: NEW_SCHEMA_TEXT };
    const saved = edits.drafts.get(this.address);
    const draft = saved ? { prefix: saved.key, revision: saved.base?.revision ?? 0, text: saved.text } : this.unchanged;
    this.revision = base ? draft.revision : 0; // If the schema was removed, the draft attaches a new one.
    this.prefix.value = draft.prefix;
    this.prefix.readOnly = Boolean(base);
    this.code.load(toEditor(draft.text));
    this.element = h('div', { class: 'stack' },
      h('div', { class: 'row fields' }, field('Applies to keys that start with', this.prefix)), this.code.element);
    this.changed();
    queueMicrotask(() => signal.aborted || this.code.input.focus({ preventScroll: true }));
  }

  get draft() {
    return {
      prefix: this.prefix.value, revision: this.revision, text: fromEditor(this.code.text, this.base?.text ?? '')
    };
  }

  // Leaves the editor. It asks first if that would lose typed text.
  cancel() {
    const run = () => {
      edits.setDraft(this.address);
      location.assign(link('schemas', this.context.namespace, this.context.path));
    };
    if (!edits.drafts.has(this.address)) run();
    else openDialog('Discard your edit?', h('p', {}, 'No schema changes.'), { label: 'Discard', danger: true, run });
  }

  // Saves the draft, and checks it with a dry run once typing pauses.
  async changed() {
    const { prefix: key, revision, text } = this.draft;
    const type = 'application/json';
    const isEdited = key !== this.unchanged.prefix || text !== this.unchanged.text;
    edits.setDraft(this.address, isEdited ? { key, type, text, base: revision ? { key, type, revision } : null } : undefined);
    this.checking.abort();
    this.checking = childController(this.context.signal);
    const { signal } = this.checking;
    this.code.markCheckPending();
    await sleep(CHECK_DELAY_MS);
    if (signal.aborted) return;
    const result = await writeSchema(this.context.namespace, this.draft, { dryRun: true, signal }).catch(Problem.from);
    if (signal.aborted) return;
    /** @type {Finding[]} */
    const findings = result instanceof Problem
      ? this.findingsOf(result)
      : result.map((message) => ({ tone: 'warn', title: 'Unknown keyword', message }));
    this.code.report(findings, !connection.stale && notice('ok', 'No stored key violates this schema.'));
  }

  /** @param {string} [force] the digest of a refusal that the user overrides */
  async save(force) {
    if (this.saveButton.ariaDisabled) return;
    const { namespace, signal } = this.context;
    const { draft } = this;
    this.saveButton.ariaDisabled = 'true';
    this.checking.abort();
    const result = await writeSchema(namespace, draft, { force }).catch(Problem.from);
    this.saveButton.ariaDisabled = null;
    if (result instanceof Problem) {
      const title = result.outcome === 'unknown' ? 'The schema may have been saved' : 'Not saved';
      return this.code.report([
        { tone: 'danger', title, message: 'This page keeps your text.' }, ...this.findingsOf(result)
      ]);
    }
    edits.setDraft(this.address);
    emit('change');
    toast(result.length > 0 ? 'Schema saved with unknown keywords. Edit it to see them.' : 'Schema saved');
    if (!signal.aborted) {
      location.replace(link('schemas', namespace, draft.prefix.slice(0, draft.prefix.lastIndexOf('/') + 1)));
    }
  }

  /** Converts the error of a schema write to findings for the editor. @param {Problem} problem @returns {Finding[]} */
  findingsOf({ status, title, message, violations, retryable, harms, digest }) {
    if (digest) {
      const override = button('Save anyway', () => this.save(digest), 'danger');
      return harms.map((harm, i) => ({ tone: 'danger', title, message: [harm.message, ' ', i === 0 && override] }));
    }
    const { namespace } = this.context;
    const { text } = this.code;
    // 412 means that the stored schema is no longer at the revision that the edit started from.
    if (status === 412) {
      const theirs = h('a', { href: link('schemas', namespace, this.prefix.value), target: '_blank' },
        'Open the stored schema in a new tab');
      return [
        {
          tone: 'warn', title: this.revision ? 'Someone else changed this schema' : 'This prefix has a schema',
          message: [theirs, ', and edit that one.']
        }
      ];
    }
    const spans = outline(text, 'json');
    const lineOf = (/** @type {string} */ pointer) => lineAt(text, nearestSpan(spans, pointer)?.start ?? 0);
    if (violations.length === 0) {
      // The message may locate the error in the schema, as in: line 3, or: at "/properties/port".
      const [, line, pointer] = /\bline (\d+)|\bat "(\/[^"]*)"/.exec(message) ?? [];
      return [{ tone: retryable ? 'warn' : 'danger', title, message, line: pointer ? lineOf(pointer) : Number(line) }];
    }
    // Each violation is a stored key that fails the schema. `pointer` locates the field in that key's value, and
    // `schemaPointer` the rule in the schema.
    const keys = violations.length < MAX_OFFENDING ? count(violations.length, 'key') : `At least ${MAX_OFFENDING} keys`;
    return [
      {
        tone: 'danger', title: `${keys} would violate this schema`,
        message: 'Correct or delete them first, or relax the schema.'
      },
      .../** @type {{key: string, pointer: string, schemaPointer: string, message: string}[]} */ (violations)
        .map((violation) => ({
          tone: /** @type {const} */ ('warn'),
          title: h('a', { href: link('edit', namespace, violation.key, { field: violation.pointer }) },
            bidiText(violation.key)),
          message: `${violation.pointer || 'The value'} ${violation.message}`,
          line: violation.schemaPointer ? lineOf(violation.schemaPointer) : undefined,
        })),
    ];
  }
}
