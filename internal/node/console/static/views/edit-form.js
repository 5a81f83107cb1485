// The form that edits one key. It saves and checks the draft as the user types, and watches the key for other writes.
import { fill, h, refill } from '../lib/dom.js';
import { childController, keepFresh, on, sleep } from '../lib/events.js';
import { connection } from '../lib/http.js';
import { Problem } from '../lib/problem.js';
import { lineAt, namesOf, nearestSpan, outline } from '../lib/outline.js';
import { checkItems } from '../lib/publish.js';
import { may } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { session } from '../lib/session.js';
import { readKey } from '../lib/store.js';
import { edits } from '../lib/tray.js';
import { typedRange } from '../lib/typed-range.js';
import { encodingLabels, fromEditor, isText, sameEntry, sameValue, toEditor, typeFor } from '../lib/value.js';
import { setVisitState, visitState } from '../lib/visit.js';
import { openDialog } from '../ui/dialog.js';
import { CodeEditor } from '../ui/editor.js';
import { ownerNotice, ownerOf } from '../ui/owner.js';
import { bidiText, button, field, notice, toast } from '../ui/parts.js';
import { openTray, stageOrAsk } from '../ui/tray.js';
import { conflictPanel } from './conflict.js';
import { EditorSidebar, sourceField } from './editor-sidebar.js';
/** @import {Draft, Item} from '../lib/edit-store.js' */
/** @import {Syntax} from '../lib/outline.js' */
/** @import {Finding as NodeFinding} from '../lib/publish.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Value} from '../lib/value.js' */
/** @import {Finding} from '../ui/editor.js' */
/** @import {Context} from './workspace.js' */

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
  harm: 'Would harm readers',
};

/** Reports whether a key has an empty, "." or ".." segment. @param {string} key */
const isMalformed = (key) => key.split('/').some((segment) => /^\.{0,2}$/.test(segment));

export class Editor {
  key = h('input', {
    class: 'mono', required: true, spellcheck: 'false', autocapitalize: 'off', placeholder: 'db/url'
  });
  type = h('input', { class: 'mono', required: true, spellcheck: 'false', autocapitalize: 'off', list: 'media-types' });
  code = new CodeEditor('Value', [
    button('Cancel', () => this.cancel(), 'quiet'),
    button('Add to changes', async () => await this.add() && this.leave()),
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
  /** The ID of the tray's item that the text builds on, if any. @type {string | undefined} */
  over;
  /** The keys whose stored values the text has, also once its item has left the tray. @type {string[] | undefined} */
  copiedFrom;
  // Whether the editor itself is changing the tray.
  isAdding = false;
  hasStopped = false;
  // The drafts stay with this identity, even if they are saved while another one signs in.
  author = edits.author;
  /**
   * The newer entry that the conflict panel shows. It is null if the key was deleted, and undefined without a
   * conflict.
   * @type {Entry | null | undefined}
   */
  theirs;

  /**
   * `isPrefilled` is set if the text has gained an inherited field. `format` is needed to select the URL's field.
   * @param {Context} context @param {Draft} draft @param {{isPrefilled?: boolean, format?: Syntax}} options
   */
  constructor(context, draft, { isPrefilled, format }) {
    // The format that the node has last reported for the key and its media type.
    this.format = format;
    // A field that the user only looked at must not stay as a draft, or a later edit would publish it.
    this.prefilled = isPrefilled ? draft : undefined;
    this.context = context;
    const { namespace, path, signal } = context;
    this.address = link('edit', namespace, path);
    // A new key can be renamed until it is published.
    const asksForKey = isPrefix(path) || (draft.over !== undefined && !draft.base);
    this.sidebar = new EditorSidebar(context);
    this.fields = h('form', {
      class: 'row fields', oninput: (event) => this.keyOrTypeChanged(event), onsubmit: (event) => event.preventDefault()
    },
    asksForKey && field('Key', this.key), field('Media type', this.type),
    h('datalist', { id: 'media-types' }, MEDIA_TYPES.map((value) => h('option', { value }))));
    this.element = h('div', { class: 'editing' },
      h('div', { class: 'stack' }, this.owner, this.conflict, sourceField(context, 'from'),
        asksForKey && this.fields, this.code.element, this.reloadWarning),
      h('aside', { 'class': 'stack', 'aria-label': 'About this key' },
        sourceField(context, 'inherits'), !asksForKey && this.fields, this.sidebar.element,
        h('p', { class: 'muted small shortcuts' }, h('kbd', {}, 'Ctrl/⌘ S'), ' adds to your changes.', h('br'),
          h('kbd', {}, 'Ctrl/⌘ Enter'), ' reviews them.')));
    addEventListener('keydown', (event) => this.shortcut(event), { signal });
    addEventListener('beforeunload', () => this.needsSave && this.saveDraft(), { signal, capture: true });
    const { hash } = location;
    signal.addEventListener('abort', () => {
      if (this.needsSave) this.saveDraft();
      // A change of access reopens the editor, and the user may be typing.
      if (location.hash === hash) setVisitState('cursor', this.code.input.selectionEnd);
    });
    this.load(draft);
    // The task's result is false, which asks for a retry, only after a temporary error.
    keepFresh(signal, () => this.syncWithStore().then(() => true, (error) => !Problem.from(error).retryable));
    // 'session' fires after each heartbeat. Repeat a failed check once the node responds and has a leader.
    on('session', () => {
      if (this.needsRecheck && !session.problem && session.hasLeader) this.changed();
    }, signal);
    on('tray', () => this.followTray(), signal);
    queueMicrotask(() => this.placeCursor());
  }

  // Places the cursor where it was, or according to the URL parameter `line`, `field` or `find`.
  placeCursor() {
    const { path, query } = this.context;
    if (visitState('cursor')) {
      this.code.input.focus({ preventScroll: true });
      this.code.select(visitState('cursor'));
      return;
    }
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
    if (!pointer || !this.format) return;
    const spans = outline(text, this.format);
    // Properties and dotenv files name a field db.host instead of /db/host, so try both forms.
    const span = spans.get(namesOf(pointer).join('.')) ?? spans.get(pointer);
    const range = span && typedRange(text, span, this.format);
    const nearest = span ?? nearestSpan(spans, pointer);
    if (range) this.code.select(range.from, range.to);
    else if (nearest) this.code.goTo(lineAt(text, nearest.start));
  }

  /** Replaces the editor's contents with a draft, and clears any conflict. @param {Draft} draft */
  load({ key, type, text, base, over, copiedFrom }) {
    this.key.value = key;
    this.type.value = type;
    this.code.type = this.format ?? type;
    this.userChoseType = type !== typeFor(key);
    this.code.encodingNotes = encodingLabels(text);
    this.original = text;
    this.code.load(toEditor(text));
    this.base = base;
    this.over = over;
    this.copiedFrom = edits.copiedFrom({ over, copiedFrom });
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
      base: this.base?.key === key ? this.base : null, over: this.over, copiedFrom: this.copiedFrom,
    };
  }

  // The tray's item that the text builds on, while the tray has it.
  get item() {
    return edits.items(this.context.namespace).find(({ id }) => id === this.over && id !== undefined);
  }

  // Follows the tray, in which the user may merge, discard or publish the editor's item.
  async followTray() {
    const { namespace } = this.context;
    if (this.isAdding || this.hasStopped || this.author !== edits.author) return;
    const { key } = this.draft;
    const start = edits.startingPoint(namespace, key);
    if (this.item || start?.id === this.over) return;
    const saved = edits.drafts.get(this.address);
    if (saved && saved.over !== this.over) {
      this.load(saved); // The tray has moved the draft onto another user's write.
    } else if (saved || this.needsSave) {
      // The typed text stays. If its item was published, the store of edits has given it the new entry as its base.
      this.base = saved ? saved.base : this.base;
      this.theirs = undefined;
      this.changed();
    } else if (start && isText(start.value)) {
      this.load({ key, type: start.value.type, text: start.value.text ?? '', base: start.base, over: start.id });
    } else {
      const wasPublished = edits.lastPublished.includes(this.over ?? '');
      const { type, base } = this.draft;
      if (!wasPublished) this.load({ key, type: base?.type ?? type, text: base?.text ?? '', base });
      if (wasPublished || start) this.leaveAfterTray();
      else await this.syncWithStore().catch(() => {});
    }
  }

  /** @param {Event} event in the key or the media type */
  keyOrTypeChanged({ target }) {
    this.userChoseType ||= target === this.type;
    if (!this.userChoseType) this.type.value = typeFor(this.key.value);
    if (target === this.key) this.theirs = undefined;
    this.changed();
  }

  // Saves and returns the draft. A draft that equals the staged or stored value is removed instead.
  saveDraft() {
    const { draft, item, context: { path } } = this;
    const baseline = this.prefilled ?? item?.value ?? draft.base;
    const leavesItem = item && (item.key !== draft.key || !sameEntry(item.base, draft.base));
    const dirty = baseline ? leavesItem || !sameValue(draft, baseline) : draft.text !== '' || draft.key !== path;
    const survivesReload = edits.setDraft(this.address, dirty ? draft : undefined, this.author);
    this.reloadWarning.hidden = survivesReload || !dirty;
    this.needsSave = false;
    const panel = this.theirs !== undefined
      && conflictPanel(draft, this.theirs, (resolved) => this.resolve(resolved), () => this.cancel(this.item));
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
      this.needsRecheck = result.retryable;
      this.code.report([failedCheckFinding(result)]);
      return;
    }
    const { findings = [], more, format } = result;
    this.format = format;
    this.code.type = format ?? type;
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
    if (signal.aborted || this.hasStopped || key !== this.key.value) return;
    const { draft, item } = this;
    const revision = theirs?.revision ?? 0;
    // A node that lags may return an older entry than the editor has.
    const olderThanBase = theirs && revision < (draft.base?.revision ?? 0);
    if (connection.stale || olderThanBase) return;
    const lastKnown = this.theirs === undefined ? draft.base : this.theirs;
    if (sameEntry(theirs, lastKnown)) return;
    // The user's own item is being published, and followTray handles that.
    if (item?.key === key && sameValue(item.value, theirs)) return;

    if (sameValue(draft, theirs)) {
      // The store now has the user's own value, so that entry becomes the base.
      this.base = theirs;
      this.theirs = undefined;
      this.changed();
    } else if (theirs && isText(theirs) && !item && sameValue(draft, draft.base)) {
      // Someone else wrote the key, but the user has no edit to lose.
      this.load({ key, type: theirs.type, text: theirs.text ?? '', base: theirs });
      toast(`The editor now shows revision ${revision}`);
    } else {
      // A conflict. saveDraft draws its panel, and a new check replaces "Ready to publish".
      this.theirs = theirs;
      this.saveDraft();
      this.changed();
    }
  }

  /** Continues with the draft that resolves a conflict. @param {Draft} draft */
  resolve(draft) {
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
  async add({ quietly = false } = {}) {
    const { namespace } = this.context;
    const { key, base, over, copiedFrom, ...value } = this.saveDraft();
    this.key.setCustomValidity(isMalformed(key)
      ? 'A segment can\'t be empty, "." or "..". Use a key such as db/url.'
      : '');
    if (!this.fields.reportValidity()) return false;
    if (this.theirs !== undefined) {
      this.conflict.focus();
      return false;
    }
    this.isAdding = true;
    // Under "New key", another name adds another key. Only a pending key's own editor renames it.
    const builtOn = isPrefix(this.context.path) && this.item?.key !== key ? undefined : over;
    const isAdded = await stageOrAsk([{ namespace, key, base, value, over: builtOn, copiedFrom, kind: 'edit' }]);
    this.isAdding = false;
    if (!isAdded) return false;
    // The tray drops a change that equals the stored value.
    this.over = edits.item(namespace, key)?.id;
    const isStaged = this.over !== undefined;
    this.prefilled = undefined;
    this.saveDraft();
    if (!isStaged) toast('The value is unchanged');
    else if (!quietly) toast('Added to your changes');
    return isStaged;
  }

  async review() {
    if (await this.add({ quietly: true })) openTray(this.context.namespace);
  }

  // Leaves the editor once the tray has closed. Leaving earlier would close a tray that may have other changes.
  leaveAfterTray() {
    this.stop();
    const tray = document.querySelector('dialog[open]');
    const leave = () => this.leave(this.key.value);
    if (tray) tray.addEventListener('close', leave, { signal: this.context.signal });
    else leave();
  }

  // Returns to the page that opened the editor, or else to the key.
  leave(key = this.base?.key ?? (isPrefix(this.context.path) ? this.context.path : this.key.value)) {
    const { namespace, query } = this.context;
    const back = query.get('back');
    location.assign(back?.startsWith('#/') ? back : link('keys', namespace, key));
  }

  // Ends the editor's work before it leaves, so that nothing saves its text as a draft.
  stop() {
    this.checking.abort();
    this.needsSave = false;
    this.hasStopped = true;
  }

  /** Drops the draft and leaves the editor. It asks first if that would lose an edit. @param {Item} [item] to drop too */
  cancel(item) {
    const run = () => {
      this.stop();
      edits.setDraft(this.address);
      if (item) edits.discard([item]);
      this.leave();
    };
    this.saveDraft();
    if (item || edits.drafts.has(this.address)) {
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
