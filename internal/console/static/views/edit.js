// Edits a key, or creates one if the path is a prefix. Every write is conditional on the revision that the user saw.
import { fill, h, refill } from '../lib/dom.js';
import { drafts, setDraft } from '../lib/drafts.js';
import { childOf, emit, sleep } from '../lib/events.js';
import { Problem } from '../lib/http.js';
import { may, scopes } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { readKey, writeKey } from '../lib/store.js';
import { fromEditor, isText, sameValue, toEditor } from '../lib/value.js';
import { codeEditor } from '../ui/code.js';
import { openDialog } from '../ui/dialog.js';
import { live } from '../ui/live.js';
import { button, field, noAccess, notice, problemNotice, toast } from '../ui/parts.js';
import { isJSON } from '../ui/syntax.js';
import { conflictPanel } from './conflict.js';
import { valueCard } from './value.js';
/** @import {Draft} from '../lib/drafts.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Context} from './workspace.js' */

const CHECK_DELAY_MS = 350;
const MEDIA_TYPES = ['text/plain', 'application/json', 'application/yaml', 'application/toml', 'text/x-java-properties'];
const EXTENSIONS = [['.json', 'application/json'], ['.yaml', 'application/yaml'], ['.yml', 'application/yaml']];

/** Suggests the media type of a new key. @param {string} key */
const typeFor = (key) => EXTENSIONS.find(([extension]) => key.toLowerCase().endsWith(extension))?.[1] ?? MEDIA_TYPES[0];

/** @param {Context} context */
export function editView(context) {
  const { namespace, path, caller, signal } = context;
  const draft = drafts.get(link('edit', namespace, path));
  if (draft) return new Editor(context, draft).element;
  if (isPrefix(path) ? scopes(caller, 'write', path).length === 0 : !may(caller, 'write', path)) return noAccess('write');
  const opening = childOf(signal);
  return live(opening.signal, async () => (isPrefix(path) || !may(caller, 'read', path) ? null : readKey(namespace, path)), (base) => {
    opening.abort(); // Later changes must not replace the editor.
    if (base && !isText(base)) return valueCard(base);
    return new Editor(context, { key: path, type: base?.type ?? typeFor(path), text: base?.text ?? '', base }).element;
  });
}

class Editor {
  key = h('input', { class: 'mono', required: true, spellcheck: 'false', autocapitalize: 'off', placeholder: 'db/url' });
  type = h('input', { class: 'mono', required: true, spellcheck: 'false', autocapitalize: 'off', list: 'media-types' });
  code = codeEditor();
  conflict = h('div', { tabindex: -1 });
  verdict = h('div', { role: 'status', class: 'verdict' });
  unstored = notice('warn', "The browser can't store this edit. Save it before you reload the tab.");
  saveButton = h('button', { class: 'primary', form: 'edit' }, 'Save');
  checking = new AbortController();
  /** The text that lends its line endings to the edit. */
  original = '';
  /** The media type follows the key's extension until the user chooses one. */
  typeChosen = false;
  /** @type {Entry | null} */
  base = null;
  /** The newer entry that the conflict panel shows. @type {Entry | null | undefined} */
  theirs;

  /** @param {Context} context @param {Draft} draft */
  constructor(context, draft) {
    const { namespace, path, signal, actions } = this.context = context;
    this.address = link('edit', namespace, path);
    this.element = h('form', { id: 'edit', class: 'stack', oninput: () => this.changed(), onsubmit: (event) => this.submit(event, true) },
      this.conflict,
      h('div', { class: 'row fields' }, isPrefix(path) && field('Key', this.key), field('Media type', this.type)),
      h('datalist', { id: 'media-types' }, MEDIA_TYPES.map((value) => h('option', { value }))),
      this.code.element, this.unstored, this.verdict,
      h('p', { class: 'muted small shortcuts' }, h('kbd', {}, 'Ctrl/⌘ S'), ' saves and continues. ', h('kbd', {}, 'Ctrl/⌘ Enter'), ' saves and closes.'));
    this.type.addEventListener('input', () => { this.typeChosen = true; });
    this.key.addEventListener('input', () => {
      if (!this.typeChosen) this.type.value = typeFor(this.key.value);
    });
    fill(actions, button('Cancel', () => this.cancel()), this.saveButton);
    addEventListener('keydown', (event) => {
      const shortcut = (event.ctrlKey || event.metaKey) && ['s', 'Enter'].includes(event.key);
      if (shortcut && !document.querySelector('dialog')) this.submit(event, event.key === 'Enter');
    }, { signal });
    this.load(draft);
    queueMicrotask(() => (isPrefix(path) ? this.key : this.code.input).focus({ preventScroll: true }));
  }

  /** @param {Draft} draft */
  load({ key, type, text, base }) {
    this.key.value = key;
    this.type.value = type;
    this.typeChosen = type !== typeFor(key);
    this.code.input.value = toEditor(this.original = text);
    this.code.input.setSelectionRange(0, 0);
    this.base = base;
    this.theirs = undefined;
    this.changed();
  }

  /** @returns {Draft} */
  get draft() {
    const key = this.key.value;
    return { key, type: this.type.value.trim(), text: fromEditor(this.code.input.value, this.original), base: this.base?.key === key ? this.base : null };
  }

  /** Keeps the draft and schedules its check. */
  changed() {
    const { draft } = this;
    const dirty = draft.base ? !sameValue(draft, draft.base) : draft.text !== '' || draft.key !== this.context.path;
    this.unstored.hidden = setDraft(this.address, dirty ? draft : undefined) || !dirty;
    this.code.paint(draft.type);
    if (this.theirs && this.theirs.key !== draft.key) this.theirs = undefined;
    this.showConflict();
    this.checking.abort();
    this.checking = childOf(this.context.signal);
    if (dirty && !isPrefix(draft.key) && this.theirs === undefined) this.check(draft, this.checking.signal);
    else fill(this.verdict);
  }

  /** Asks the node whether it would accept the draft. @param {Draft} draft @param {AbortSignal} signal */
  async check(draft, signal) {
    await sleep(CHECK_DELAY_MS);
    if (signal.aborted) return;
    const result = await writeKey(this.context.namespace, draft.key, draft, draft.base?.revision ?? 0, { dryRun: true, signal }).catch(Problem.from);
    if (!signal.aborted) fill(this.verdict, verdictOn(draft, result instanceof Problem ? result : undefined));
  }

  /** @param {Event} event @param {boolean} close */
  async submit(event, close) {
    event.preventDefault();
    if (this.saveButton.ariaDisabled || !this.element.reportValidity()) return;
    this.saveButton.ariaDisabled = 'true';
    this.checking.abort();
    fill(this.verdict, notice('', 'Saving…'));
    try {
      await this.save(this.draft, close);
    } catch (error) {
      const problem = Problem.from(error);
      const outcome = problem.outcome === 'unknown' ? 'The write may have been applied. Saving again is safe.' : 'Nothing was saved.';
      fill(this.verdict, problemNotice(problem, h('p', {}, `${outcome} This tab keeps your edit.`)));
    }
    this.saveButton.ariaDisabled = null;
  }

  /** @param {Draft} draft @param {boolean} close */
  async save({ base, ...value }, close) {
    const { namespace, caller } = this.context;
    try {
      this.saved({ ...value, revision: await writeKey(namespace, value.key, value, base?.revision ?? 0) }, close);
    } catch (error) {
      if (Problem.from(error).status !== 412 || !may(caller, 'read', value.key)) throw error;
      const theirs = await readKey(namespace, value.key);
      // An earlier attempt may have been applied without a reply.
      if (theirs && sameValue(theirs, value)) return this.saved(theirs, close);
      this.theirs = theirs;
      this.showConflict();
      fill(this.verdict);
      this.conflict.focus();
    }
  }

  /** @param {Entry} entry @param {boolean} close */
  saved(entry, close) {
    const { namespace, signal } = this.context;
    toast(`Saved as revision ${entry.revision}`);
    emit('change');
    if (signal.aborted) {
      if (sameValue(drafts.get(this.address), entry)) setDraft(this.address);
      return;
    }
    this.base = entry;
    this.theirs = undefined;
    this.changed();
    // Text typed during the request is a new draft, and keeps the editor open.
    if (close && !drafts.has(this.address)) location.assign(link('keys', namespace, entry.key));
  }

  showConflict() {
    const resolve = (/** @type {Draft} */ draft) => {
      this.load(draft);
      this.code.input.focus();
    };
    refill(this.conflict, this.theirs !== undefined && conflictPanel(this.draft, this.theirs, resolve, () => this.cancel()));
  }

  cancel() {
    const run = () => {
      setDraft(this.address);
      location.assign(link('keys', this.context.namespace, this.context.path));
    };
    if (drafts.has(this.address)) openDialog('Discard your edit?', h('p', {}, 'The stored value stays as it is.'), { label: 'Discard', danger: true, run });
    else run();
  }
}

/** @param {Draft} draft @param {Problem} [problem] from the dry run */
function verdictOn({ text, type, base }, problem) {
  if (problem?.status === 412) {
    return notice('warn', base ? 'This key changed after you opened it' : 'This key exists', h('p', {}, 'Save shows both versions and overwrites nothing.'));
  }
  if (problem) return problemNotice(problem);
  try {
    if (isJSON(type)) JSON.parse(toEditor(text));
  } catch (error) {
    return notice('warn', 'Not valid JSON', h('p', {}, `${error}. No schema applies, so you can still save it.`));
  }
  return notice('ok', 'Ready to save: no schema or quota is violated.');
}
