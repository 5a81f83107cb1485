// Edits a key, or creates one if the path is a prefix. The edit goes to the change tray, conditional on the revision
// that the user saw.
import { fill, h, refill } from '../lib/dom.js';
import { drafts, setDraft } from '../lib/drafts.js';
import { childController, keepFresh, on, sleep } from '../lib/events.js';
import { Problem, connection } from '../lib/http.js';
import { lineAt, namesOf, nearestSpan, outline, syntaxOf } from '../lib/outline.js';
import { withInheritedField } from '../lib/override.js';
import { checkItems } from '../lib/publish.js';
import { may, scopes } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { isSensitive } from '../lib/sensitive.js';
import { session } from '../lib/session.js';
import { peekKey, readKey, revealEntry } from '../lib/store.js';
import { restoreContents, stage, staged, unstage } from '../lib/tray.js';
import { typedRange } from '../lib/typed-range.js';
import { encodingLabels, fromEditor, isText, sameEntry, sameValue, toEditor, typeFor } from '../lib/value.js';
import { openDialog } from '../ui/dialog.js';
import { CodeEditor } from '../ui/editor.js';
import { liveView } from '../ui/live.js';
import { ownerNotice, ownerOf } from '../ui/owner.js';
import { bidiText, button, emptyState, field, noAccess, notice, toast } from '../ui/parts.js';
import { openTray } from '../ui/tray.js';
import { conflictPanel } from './conflict.js';
import { EditorSidebar, sourceField } from './editor-sidebar.js';
import { valueCard } from './value.js';
/** @import {Draft} from '../lib/drafts.js' */
/** @import {Finding as NodeFinding} from '../lib/publish.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Value} from '../lib/value.js' */
/** @import {Finding} from '../ui/editor.js' */
/** @import {Context} from './workspace.js' */

// An edit passes three stages. As a draft, it exists only in this tab. "Add to changes" stages it in the tray of
// unpublished changes. Publishing the tray stores it on the node.

const CHECK_DELAY_MS = 350;
/** A draft up to this length is stored at each keystroke. A longer draft is stored when typing pauses. */
const MAX_EAGER_LENGTH = 64 * 1024;
const MEDIA_TYPES = [
  'text/plain', 'application/json', 'application/yaml', 'application/toml', 'text/x-java-properties'
];
/**
 * The title of each kind of finding. A finding is an error or warning from the node's check of the draft.
 * @type {Record<string, string>}
 */
const TITLES = {
  syntax: 'Syntax', schema: 'Schema', render: 'Breaks a render', conflict: 'The stored key differs',
  store: 'The store refuses this', unchecked: 'Not fully checked', field: 'Check this change',
};

/** Reports whether a key has an empty, "." or ".." segment. @param {string} key */
const isMalformed = (key) => key.split('/').some((segment) => /^\.{0,2}$/.test(segment));

/**
 * Opens the editor with the key's draft, or else its staged value, or else its stored value. With the URL parameters
 * `inherits` and `field`, it adds that field of that key.
 * @param {Context} context
 */
export function editView(context) {
  const { namespace, path, query, caller, signal } = context;
  const draft = drafts.get(link('edit', namespace, path));
  const drafted = draft && { key: draft.key, base: draft.base, value: draft, isDraft: true };
  const inheritedKey = query.get('inherits');
  if (drafted && !inheritedKey) return openEditor(context, drafted);
  const mayWrite = isPrefix(path) ? scopes(caller, 'write', path).length > 0 : may(caller, 'write', path);
  if (!mayWrite && !drafted) return noAccess('write');
  async function load() {
    const contents = drafted ?? await readContents(context);
    if (!inheritedKey) return contents;
    // A draft must open even while the node is away.
    const value = await withInheritedField(namespace, contents, inheritedKey, query.get('field') ?? '')
      .catch(() => contents.value);
    const isPrefilled = !drafted && value !== contents.value;
    return { ...contents, value, isPrefilled };
  }
  const opening = childController(signal);
  return liveView(opening.signal, load, (contents) => {
    opening.abort(); // Later changes must not replace the editor.
    return openEditor(context, contents);
  });
}

/**
 * What the editor starts with: the `value` to edit, and the stored entry `base` that it will replace.
 * @typedef {{key: string, base: Entry | null, value: Value | null, isDraft?: boolean, isPrefilled?: boolean}} Contents
 */

/** Returns the key's staged value, or else its stored value. @param {Context} context @returns {Promise<Contents>} */
async function readContents({ namespace, path: key, caller }) {
  const item = staged(namespace, key);
  if (item) await restoreContents(item);
  if (item?.value) return { key, base: item.base, value: item.value };
  if (isPrefix(key) || !may(caller, 'read', key)) return { key, base: null, value: null };
  const stored = await peekKey(namespace, key);
  return { key, base: stored, value: stored };
}

/** Opens the editor. For a sensitive value, it asks first. @param {Context} context @param {Contents} contents */
function openEditor(context, contents) {
  const { key, base, value } = contents;
  // A `hidden` entry came without its sensitive value, which revealEntry fetches.
  const needsReveal = value?.hidden || (value?.text && isSensitive(context.namespace, key));
  if (!needsReveal) return drawEditor(context, contents);

  const container = h('div');
  /** @param {Entry | null} entry */
  function showRevealed(entry) {
    fill(container, drawEditor(context, { ...contents, base: entry, value: value?.hidden ? entry : value }));
  }
  const reveal = () => revealEntry(context.namespace, key, base)
    .then(showRevealed, (error) => toast(Problem.from(error).message));
  return fill(container,
    emptyState('lock', 'This value is sensitive', 'The editor shows it in full.',
      button('Reveal and edit', reveal, 'primary')));
}

/** Returns the editor, or a read-only card for a binary value. @param {Context} context @param {Contents} contents */
function drawEditor(context, { key, base, value, isDraft, isPrefilled }) {
  if (value && !isDraft && !isText(value)) return valueCard({ key, revision: 0, ...value });
  const type = value?.type ?? context.query.get('type') ?? typeFor(context.path);
  return new Editor(context, { key, type, text: value?.text ?? '', base }, isPrefilled).element;
}

// The editing form. It saves and checks the draft as the user types, and watches the key for other writes.
class Editor {
  key = h('input', {
    class: 'mono', required: true, spellcheck: 'false', autocapitalize: 'off', placeholder: 'db/url'
  });
  type = h('input', { class: 'mono', required: true, spellcheck: 'false', autocapitalize: 'off', list: 'media-types' });
  code = new CodeEditor('Value', [
    button('Cancel', () => this.cancel(), 'quiet'), button('Add to changes', () => this.add() && this.leave()),
    button('Review', () => this.review(), 'primary'),
  ], () => this.changed());
  conflict = h('div', { tabindex: -1 });
  // Holds the warning that a ConfigSet, a Kubernetes resource, manages the key and will overwrite the edit.
  owner = h('div');
  reloadWarning = h('p', { class: 'small muted', hidden: true }, 'A reload of this tab would lose this edit.');
  // Aborts at the next edit, which makes a waiting or running check obsolete.
  checking = new AbortController();
  // The text as it was loaded. Its BOM and line endings are restored in the draft.
  original = '';
  // The media type follows the key's extension until the user chooses one.
  userChoseType = false;
  // Whether the text has changed since the last saveDraft.
  needsSave = false;
  // Whether the last check failed in a way that calls for a retry.
  needsRecheck = false;
  /** The stored entry that the edit started from, or null for a new key. @type {Entry | null} */
  base = null;
  /** The value that the editor last added to the tray. @type {(Value & {key: string}) | undefined} */
  added;
  /**
   * The newer entry that the conflict panel shows. It is null if the key was deleted, and undefined without a
   * conflict.
   * @type {Entry | null | undefined}
   */
  theirs;

  /** @param {Context} context @param {Draft} draft @param {boolean} [isPrefilled] with an inherited field */
  constructor(context, draft, isPrefilled) {
    // A field that the user only looked at must not stay as a draft, or a later edit would publish it.
    this.prefilled = isPrefilled ? draft : undefined;
    this.context = context;
    const { namespace, path, signal } = context;
    this.address = link('edit', namespace, path);
    this.sidebar = new EditorSidebar(context);
    this.fields = h('form', {
      class: 'row fields', oninput: (event) => this.keyOrTypeChanged(event), onsubmit: (event) => event.preventDefault()
    },
    isPrefix(path) && field('Key', this.key), field('Media type', this.type),
    h('datalist', { id: 'media-types' }, MEDIA_TYPES.map((value) => h('option', { value }))));
    this.element = h('div', { class: 'editing' },
      h('div', { class: 'stack' }, this.owner, this.conflict, sourceField(context, 'from'),
        isPrefix(path) && this.fields, this.code.element, this.reloadWarning),
      h('aside', { 'class': 'stack', 'aria-label': 'About this key' },
        sourceField(context, 'inherits'), !isPrefix(path) && this.fields, this.sidebar.element,
        h('p', { class: 'muted small shortcuts' }, h('kbd', {}, 'Ctrl/⌘ S'), ' adds to your changes.', h('br'),
          h('kbd', {}, 'Ctrl/⌘ Enter'), ' reviews them.')));
    addEventListener('keydown', (event) => this.shortcut(event), { signal });
    addEventListener('beforeunload', () => this.needsSave && this.saveDraft(), { signal, capture: true });
    signal.addEventListener('abort', () => this.needsSave && this.saveDraft());
    this.load(draft);
    // The task's result is false, which asks for a retry, only after a temporary error.
    keepFresh(signal, () => this.syncWithStore().then(() => true, (error) => !Problem.from(error).retryable));
    // 'session' fires after each heartbeat. Repeat a failed check once the node responds and has a leader.
    on('session', () => {
      if (this.needsRecheck && !session.problem && session.hasLeader) this.changed();
    }, signal);
    queueMicrotask(() => this.placeCursor());
  }

  // Places the cursor according to the URL parameter `line`, `field` or `find`.
  placeCursor() {
    const { path, query } = this.context;
    if (isPrefix(path)) {
      this.key.focus({ preventScroll: true });
      return;
    }
    const requestedLine = Math.trunc(Number(query.get('line'))) || 1;
    this.code.goTo(requestedLine);
    this.selectField(query.get('field'));
    const searchText = query.get('find');
    if (searchText) this.code.find.open(searchText);
  }

  /**
   * Selects a field's value, so that typing replaces it. If typing can't replace the value, the cursor goes to the
   * line of the field, or of its nearest ancestor.
   * @param {string | null} pointer
   */
  selectField(pointer) {
    const { text } = this.code;
    const syntax = syntaxOf(this.context.path, this.type.value);
    if (!pointer || !syntax) return;
    const spans = outline(text, syntax);
    // Properties and dotenv files name a field db.host instead of /db/host, so try both forms.
    const span = spans.get(namesOf(pointer).join('.')) ?? spans.get(pointer);
    const range = span && typedRange(text, span, syntax);
    const nearest = span ?? nearestSpan(spans, pointer);
    if (range) this.code.select(range.from, range.to);
    else if (nearest) this.code.goTo(lineAt(text, nearest.start));
  }

  /** Replaces the editor's contents with a draft, and clears any conflict. @param {Draft} draft */
  load({ key, type, text, base }) {
    this.key.value = key;
    this.type.value = type;
    this.code.type = syntaxOf(key, type) ?? type;
    this.userChoseType = type !== typeFor(key);
    this.code.encodingNotes = encodingLabels(text);
    this.original = text;
    this.code.load(toEditor(text));
    this.base = base;
    this.theirs = undefined;
    this.showOwner(ownerOf(base));
    this.changed();
  }

  /**
   * The editor's contents. If the user has typed another key name, the old key's entry no longer counts as the base.
   * @returns {Draft}
   */
  get draft() {
    const key = this.key.value;
    return {
      key, type: this.type.value.trim(), text: fromEditor(this.code.text, this.original),
      base: this.base?.key === key ? this.base : null
    };
  }

  /** @param {Event} event in the key or the media type */
  keyOrTypeChanged({ target }) {
    this.userChoseType ||= target === this.type;
    if (!this.userChoseType) this.type.value = typeFor(this.key.value);
    if (target === this.key) this.theirs = undefined;
    this.code.type = syntaxOf(this.key.value, this.type.value) ?? this.type.value;
    this.changed();
  }

  // Saves and returns the draft. A draft that equals the staged or stored value is removed instead.
  saveDraft() {
    const { draft, context: { namespace, path } } = this;
    const baseline = this.prefilled ?? staged(namespace, draft.key)?.value ?? draft.base;
    const dirty = baseline ? !sameValue(draft, baseline) : draft.text !== '' || draft.key !== path;
    const survivesReload = setDraft(this.address, dirty ? draft : undefined);
    this.reloadWarning.hidden = survivesReload || !dirty;
    this.needsSave = false;
    const panel = this.theirs !== undefined
      && conflictPanel(draft, this.theirs, (resolved) => this.resolve(resolved), () => this.cancel());
    refill(this.conflict, panel);
    return draft;
  }

  // Saves the draft, and checks it once typing pauses.
  async changed() {
    this.checking.abort();
    this.checking = childController(this.context.signal);
    const { signal } = this.checking;
    this.needsSave = true;
    this.needsRecheck = false;
    if (this.code.text.length <= MAX_EAGER_LENGTH) this.saveDraft();
    this.code.markCheckPending();
    await sleep(CHECK_DELAY_MS);
    if (signal.aborted) return;
    const draft = this.needsSave ? this.saveDraft() : this.draft;
    const nameIncomplete = isPrefix(draft.key);
    const untouchedNewKey = !draft.base && !draft.text && draft.key === this.context.path;
    if (nameIncomplete || untouchedNewKey) this.code.report([]);
    else await this.check(draft, signal);
    if (!signal.aborted) this.sidebar.show(draft.key);
  }

  /** Asks the node what publishing the draft would do. @param {Draft} draft @param {AbortSignal} signal */
  async check({ key, type, text, base }, signal) {
    const { namespace } = this.context;
    const value = { type, text };
    const result = await checkItems([{ namespace, key, base, value, kind: 'edit' }], signal).catch(Problem.from);
    if (signal.aborted) return;
    if (result instanceof Problem) {
      this.needsRecheck = result.retryable || result.status === 401;
      this.code.report([failedCheckFinding(result)]);
      return;
    }
    const { findings = [], more } = result;
    // An 'owner' finding says that a ConfigSet manages the key. It gets a notice above the editor instead of a line
    // in the list of findings.
    const ownerFinding = findings.find(({ kind }) => kind === 'owner');
    const owner = ownerOf(base) ?? (ownerFinding && (ownerFinding.configSet ?? 'of unknown name'));
    this.showOwner(owner);
    const editorFindings = findings.filter(({ kind }) => kind !== 'owner').map(toEditorFinding);
    if (more) {
      editorFindings.push({ tone: 'warn', title: 'There are more findings', message: 'Correct these to see them.' });
    }
    const showVerdict = !sameValue(value, base) && !connection.stale;
    this.code.report(editorFindings, showVerdict && validNotice(owner));
    // Fetch the other write for the conflict panel. Ignore a failure, because the finding already reports the
    // conflict.
    if (findings.some(({ kind }) => kind === 'conflict')) await this.syncWithStore().catch(() => {});
  }

  /**
   * Shows the warning that the named ConfigSet manages the key. Without a name, it removes the warning.
   * @param {string} [owner]
   */
  showOwner(owner) {
    if (this.owner.dataset.name !== owner) fill(this.owner, owner && ownerNotice(owner));
    if (owner) this.owner.dataset.name = owner;
    else delete this.owner.dataset.name;
  }

  // Rereads the key. If it has changed, the editor adopts the new entry or shows a conflict.
  async syncWithStore() {
    const { namespace, caller, signal } = this.context;
    const key = this.key.value;
    if (isMalformed(key) || !may(caller, 'read', key)) return;
    const theirs = await readKey(namespace, key);
    if (signal.aborted || key !== this.key.value) return;
    const { draft, added: lastStaged } = this;
    const revision = theirs?.revision ?? 0;
    // A node that lags may return an older entry than the editor has.
    const olderThanBase = theirs && revision < (draft.base?.revision ?? 0);
    if (connection.stale || olderThanBase) return;
    const lastKnown = this.theirs === undefined ? draft.base : this.theirs;
    if (sameEntry(theirs, lastKnown)) return;

    const published = lastStaged?.key === key && sameValue(lastStaged, theirs);
    if (published || sameValue(draft, theirs)) {
      // The store now has the user's own value, so that entry becomes the base.
      this.base = theirs;
      this.theirs = undefined;
      this.added = undefined;
      this.changed();
      // Text that was typed after staging is a new draft, so the editor then stays open.
      if (published && sameValue(draft, theirs)) this.leaveAfterTray();
    } else if (theirs && isText(theirs) && sameValue(draft, draft.base)) {
      // Someone else wrote the key, but the user has no edit to lose.
      this.load({ key, type: theirs.type, text: theirs.text ?? '', base: theirs });
      toast(`The editor now shows revision ${revision}`);
    } else {
      // A conflict. saveDraft draws its panel.
      this.theirs = theirs;
      this.saveDraft();
    }
  }

  /** Continues with the draft that resolves a conflict, and drops the key's staged change. @param {Draft} draft */
  resolve(draft) {
    const { namespace } = this.context;
    unstage(namespace, draft.key);
    this.load(draft);
    this.code.input.focus();
  }

  /** @param {KeyboardEvent} event */
  shortcut(event) {
    const isShortcut = (event.ctrlKey || event.metaKey) && ['s', 'Enter'].includes(event.key);
    if (!isShortcut || document.querySelector('dialog[open]')) return;
    event.preventDefault();
    if (event.key === 'Enter') this.review();
    else this.add();
  }

  /** Puts the draft into the tray, and returns whether it is there. `quietly` omits the toast of success. */
  add({ quietly = false } = {}) {
    const { namespace } = this.context;
    const { key, base, ...value } = this.saveDraft();
    this.key.setCustomValidity(isMalformed(key)
      ? 'A segment can\'t be empty, "." or "..". Use a key such as db/url.'
      : '');
    if (!this.fields.reportValidity()) return false;
    if (this.theirs !== undefined) {
      this.conflict.focus();
      return false;
    }
    try {
      stage({ namespace, key, base, value, kind: 'edit' });
    } catch (error) {
      toast(Problem.from(error).message);
      return false;
    }
    this.added = { key, ...value };
    this.prefilled = undefined;
    this.saveDraft();
    // stage drops a change that equals the stored value.
    const isStaged = Boolean(staged(namespace, key));
    if (!isStaged) toast('The value is unchanged');
    else if (!quietly) toast('Added to your changes');
    return isStaged;
  }

  review() {
    if (this.add({ quietly: true })) openTray(this.context.namespace);
  }

  // Leaves the editor once the tray has closed. Leaving earlier would close a tray that may have other changes.
  leaveAfterTray() {
    const tray = document.querySelector('dialog[open]');
    if (tray) tray.addEventListener('close', () => this.leave(), { signal: this.context.signal });
    else this.leave();
  }

  // Returns to the page that opened the editor, or else to the key.
  leave() {
    const { namespace, path, query } = this.context;
    const back = query.get('back');
    location.assign(back?.startsWith('#/') ? back : link('keys', namespace, this.base?.key ?? path));
  }

  // Drops the draft and leaves the editor. It asks first if that would lose an edit.
  cancel() {
    const run = () => {
      this.checking.abort();
      this.needsSave = false;
      setDraft(this.address);
      this.leave();
    };
    this.saveDraft();
    if (drafts.has(this.address)) {
      openDialog('Discard your edit?', h('p', {}, 'The stored value stays as it is.'),
        { label: 'Discard', danger: true, run });
    } else run();
  }
}

/** @param {NodeFinding} finding @returns {Finding} */
function toEditorFinding({ kind, severity, message, line }) {
  const tone = severity === 'error' ? 'danger' : 'warn';
  return { tone, title: TITLES[kind] ?? kind, message: bidiText(message), line };
}

/** Describes a check request that failed. @param {Problem} problem @returns {Finding} */
function failedCheckFinding({ status, title, message }) {
  // An invalid, forbidden or oversized write would also fail when published. Other errors say nothing about the draft.
  if ([400, 403, 413].includes(status)) return { tone: 'danger', title, message: bidiText(message) };
  return { tone: 'warn', title: 'Not checked', message: bidiText(message) };
}

/** Returns the notice for a valid draft. @param {string} [owner] the ConfigSet that manages the key */
function validNotice(owner) {
  if (owner) return notice('warn', 'Valid, but the ConfigSet will revert it.');
  return notice('ok', 'Ready to publish: the node found no problem.');
}
