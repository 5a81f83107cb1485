// Edits a key, or creates one if the path is a prefix. The edit goes to the change tray, conditional on the revision
// that the user saw.
import { fill, h, refill } from '../lib/dom.js';
import { drafts, setDraft } from '../lib/drafts.js';
import { childController, keepFresh, on, sleep } from '../lib/events.js';
import { Problem, connection } from '../lib/http.js';
import { lineAt, namesOf, nearestSpan, outline, syntaxOf } from '../lib/outline.js';
import { checkItems } from '../lib/publish.js';
import { may, scopes } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { isSensitive } from '../lib/sensitive.js';
import { session } from '../lib/session.js';
import { peekKey, readKey, revealEntry } from '../lib/store.js';
import { restoreContents, stage, staged, unstage } from '../lib/tray.js';
import { encodingLabels, fromEditor, isText, sameEntry, sameValue, toEditor, typeFor } from '../lib/value.js';
import { openDialog } from '../ui/dialog.js';
import { CodeEditor } from '../ui/editor.js';
import { liveView } from '../ui/live.js';
import { ownerNotice, ownerOf } from '../ui/owner.js';
import { bidiText, button, emptyState, field, noAccess, notice, toast } from '../ui/parts.js';
import { openTray } from '../ui/tray.js';
import { conflictPanel } from './conflict.js';
import { EditorSidebar, promotedField } from './editor-sidebar.js';
import { valueCard } from './value.js';
/** @import {Draft} from '../lib/drafts.js' */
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
  store: 'The store refuses this', unchecked: 'Not fully checked',
};

/** Reports whether a key has an empty, "." or ".." segment. @param {string} key */
const isMalformed = (key) => key.split('/').some((segment) => /^\.{0,2}$/.test(segment));

/**
 * Opens the editor with the key's draft, or else its staged value, or else its stored value.
 * @param {Context} context
 */
export function editView(context) {
  const { namespace, path, caller, signal } = context;
  const draft = drafts.get(link('edit', namespace, path));
  /**
   * Returns the editor, or a read-only card for a binary value. `base` is the stored entry.
   * @param {Entry | null} base
   * @param {Value | null} value
   * @param {string} [key]
   */
  function draw(base, value, key = path) {
    if (value && value !== draft && !isText(value)) return valueCard({ key, revision: 0, ...value });
    return new Editor(context,
      { key, type: value?.type ?? context.query.get('type') ?? typeFor(path), text: value?.text ?? '', base }).element;
  }
  /**
   * Opens the editor. For a sensitive value, it asks first.
   * @param {Entry | null} base
   * @param {Value | null} value
   * @param {string} [key]
   */
  function open(base, value, key = path) {
    // A `hidden` entry came without its sensitive value, which revealEntry fetches.
    if (!value?.hidden && !(value?.text && isSensitive(namespace, key))) return draw(base, value, key);
    const reveal = () => revealEntry(namespace, key, base)
      .then((entry) => fill(container, draw(entry, value?.hidden ? entry : value, key)),
        (error) => toast(Problem.from(error).message));
    /** @type {HTMLElement} */
    const container = h('div', {},
      emptyState('lock', 'This value is sensitive', 'The editor shows it in full.',
        button('Reveal and edit', reveal, 'primary')));
    return container;
  }
  if (draft) return open(draft.base, draft, draft.key);
  if (isPrefix(path) ? scopes(caller, 'write', path).length === 0 : !may(caller, 'write', path)) {
    return noAccess('write');
  }
  async function load() {
    const item = staged(namespace, path);
    if (item) await restoreContents(item);
    if (item?.value) return { base: item.base, value: item.value };
    const base = isPrefix(path) || !may(caller, 'read', path) ? null : await peekKey(namespace, path);
    return { base, value: base };
  }
  const opening = childController(signal);
  return liveView(opening.signal, load, ({ base, value }) => {
    opening.abort(); // Later changes must not replace the editor.
    return open(base, value);
  });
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

  /** @param {Context} context @param {Draft} draft */
  constructor(context, draft) {
    const { namespace, path, signal } = this.context = context;
    this.address = link('edit', namespace, path);
    this.sidebar = new EditorSidebar(context);
    this.fields = h('form', {
      class: 'row fields', oninput: (event) => this.keyOrTypeChanged(event), onsubmit: (event) => event.preventDefault()
    },
    isPrefix(path) && field('Key', this.key), field('Media type', this.type),
    h('datalist', { id: 'media-types' }, MEDIA_TYPES.map((value) => h('option', { value }))));
    this.element = h('div', { class: 'editing' },
      h('div', { class: 'stack' }, this.owner, this.conflict, promotedField(context), isPrefix(path) && this.fields,
        this.code.element, this.reloadWarning),
      h('aside', { 'class': 'stack', 'aria-label': 'About this key' },
        !isPrefix(path) && this.fields, this.sidebar.element,
        h('p', { class: 'muted small shortcuts' }, h('kbd', {}, 'Ctrl/⌘ S'), ' adds to your changes.', h('br'),
          h('kbd', {}, 'Ctrl/⌘ Enter'), ' reviews them.')));
    addEventListener('keydown', (event) => this.shortcut(event), { signal });
    addEventListener('beforeunload', () => this.needsSave && this.saveDraft(), { signal, capture: true });
    signal.addEventListener('abort', () => this.needsSave && this.saveDraft());
    this.load(draft);
    // The task's result is false, which asks for a retry, only after a temporary error.
    keepFresh(signal, () => this.syncWithStore().then(() => true, (error) => !Problem.from(error).retryable));
    // 'session' fires after each heartbeat. Repeat a failed check once the node responds and has a leader.
    on('session', () => this.needsRecheck && !session.problem && session.hasLeader && this.changed(), signal);
    queueMicrotask(() => this.placeCursor());
  }

  // Places the cursor according to the URL parameter `line`, `field` or `find`.
  placeCursor() {
    const { path, query } = this.context;
    const { code } = this;
    const [pointer, searchText, syntax] = [query.get('field'), query.get('find'), syntaxOf(path, this.type.value)];
    const spans = pointer && syntax && outline(code.text, syntax);
    // Properties and dotenv files name a field db.host instead of /db/host, so try both forms.
    const at = spans && (spans.get(namesOf(pointer).join('.')) ?? nearestSpan(spans, pointer));
    if (isPrefix(path)) return this.key.focus({ preventScroll: true });
    code.goTo(at ? lineAt(code.text, at.start) : Math.trunc(Number(query.get('line'))) || 1);
    if (searchText) code.find.open(searchText);
  }

  /** Replaces the editor's contents with a draft, and clears any conflict. @param {Draft} draft */
  load({ key, type, text, base }) {
    this.key.value = key;
    this.code.type = syntaxOf(key, this.type.value = type) ?? type;
    this.userChoseType = type !== typeFor(key);
    this.code.encodingNotes = encodingLabels(text);
    this.code.load(toEditor(this.original = text));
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
    const baseline = staged(namespace, draft.key)?.value ?? draft.base;
    const dirty = baseline ? !sameValue(draft, baseline) : draft.text !== '' || draft.key !== path;
    // setDraft reports whether the draft will survive a reload.
    this.reloadWarning.hidden = setDraft(this.address, dirty ? draft : undefined) || !dirty;
    this.needsSave = false;
    refill(this.conflict,
      this.theirs !== undefined && conflictPanel(draft, this.theirs, (resolved) => this.resolve(resolved),
        () => this.cancel()));
    return draft;
  }

  // Saves the draft, and checks it once typing pauses.
  async changed() {
    this.checking.abort();
    const { signal } = this.checking = childController(this.context.signal);
    this.needsSave = true;
    this.needsRecheck = false;
    if (this.code.text.length <= MAX_EAGER_LENGTH) this.saveDraft();
    this.code.markCheckPending();
    await sleep(CHECK_DELAY_MS);
    if (signal.aborted) return;
    const draft = this.needsSave ? this.saveDraft() : this.draft;
    // There is nothing to check while the key's name is incomplete, or a new key is still untouched.
    if (isPrefix(draft.key) || (!draft.base && !draft.text && draft.key === this.context.path)) this.code.report([]);
    else await this.check(draft, signal);
    if (!signal.aborted) this.sidebar.show(draft.key);
  }

  /** Asks the node what publishing the draft would do. @param {Draft} draft @param {AbortSignal} signal */
  async check({ key, type, text, base }, signal) {
    const result = await checkItems([
      { namespace: this.context.namespace, key, base, value: { type, text }, kind: 'edit' }
    ],
    signal)
      .catch(Problem.from);
    if (signal.aborted) return;
    if (result instanceof Problem) {
      // An invalid, forbidden or oversized write would also fail when published. Other errors say nothing about the
      // draft.
      const refused = [400, 403, 413].includes(result.status);
      this.needsRecheck = result.retryable || result.status === 401;
      return this.code.report([
        {
          tone: refused ? 'danger' : 'warn', title: refused ? result.title : 'Not checked',
          message: bidiText(result.message)
        }
      ]);
    }
    const { findings = [], more } = result;
    // An 'owner' finding says that a ConfigSet manages the key. It gets a notice above the editor instead of a line
    // in the list of findings.
    const ownerFinding = findings.find(({ kind }) => kind === 'owner');
    const owner = ownerOf(base) ?? (ownerFinding && (ownerFinding.configSet ?? 'of unknown name'));
    this.showOwner(owner);
    /** @type {Finding[]} */
    const editorFindings = findings.filter(({ kind }) => kind !== 'owner').map(({ kind, severity, message, line }) =>
      ({
        tone: severity === 'error' ? 'danger' : 'warn', title: TITLES[kind] ?? kind, message: bidiText(message), line
      }));
    if (more) {
      editorFindings.push({ tone: 'warn', title: 'There are more findings', message: 'Correct these to see them.' });
    }
    const unchanged = sameValue({ type, text }, base);
    this.code.report(editorFindings,
      !unchanged && !connection.stale
        && (owner
          ? notice('warn', 'Valid, but the ConfigSet will revert it.')
          : notice('ok', 'Ready to publish: the node found no problem.')));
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
    // A node that lags may return an older entry than the editor has. Ignore such a read, and an entry that is
    // already known.
    const stale = connection.stale || (theirs && revision < (draft.base?.revision ?? 0));
    if (stale || sameEntry(theirs, this.theirs === undefined ? draft.base : this.theirs)) return;
    // If the store now has the user's own value, that entry becomes the base. If it has someone else's text and the
    // user has changed nothing, the editor loads that text. Anything else is a conflict.
    const published = lastStaged?.key === key && sameValue(lastStaged, theirs);
    if (published || sameValue(draft, theirs)) {
      [this.base, this.theirs, this.added] = [theirs, undefined, undefined];
      this.changed();
      // Text that was typed after staging is a new draft, so the editor then stays open.
      if (published && sameValue(draft, theirs)) this.leaveAfterTray();
    } else if (theirs && isText(theirs) && sameValue(draft, draft.base)) {
      this.load({ key, type: theirs.type, text: theirs.text ?? '', base: theirs });
      toast(`The editor now shows revision ${revision}`);
    } else {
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
    if (!(event.ctrlKey || event.metaKey) || !['s', 'Enter'].includes(event.key)
        || document.querySelector('dialog[open]')) return;
    event.preventDefault();
    if (event.key === 'Enter') this.review();
    else this.add();
  }

  /** Puts the draft into the tray, and returns whether it is there. @param {boolean} [quietly] */
  add(quietly) {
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
    this.saveDraft();
    // stage drops a change that equals the stored value.
    const isStaged = Boolean(staged(namespace, key));
    if (!isStaged || !quietly) toast(isStaged ? 'Added to your changes' : 'The value is unchanged');
    return isStaged;
  }

  review() {
    if (this.add(true)) openTray(this.context.namespace);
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
