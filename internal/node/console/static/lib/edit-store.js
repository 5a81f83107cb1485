// The one store of a tab's unpublished work: the tray's items, the editors' drafts and the tray's messages.
//
// Two rules keep work from being lost:
// - Every edit has its `base`, the stored entry that it started from. Publishing is conditional on that entry, so an
//   edit never undoes a later change unasked.
// - An edit replaces a key's item only if it was built on that item, or if the user has agreed.
import { merge } from './diff.js';
import { Problem } from './problem.js';
import { copiedKeys, hasLostValue, restoredContents, withoutContents, withoutStoredValues } from './stripped.js';
import { contentsOf, isText, sameValue } from './value.js';
/** @import {Entry} from './store.js' */
/** @import {Edit} from './stripped.js' */
/** @import {Value} from './value.js' */

/**
 * A change to one key.
 * - `base` is the entry that the user saw, or null if the key was absent.
 * - `value` is the new value, or null to delete the key.
 * - `over` is the ID of the item that the change was built on. A new key under another name is renamed.
 * - The `kind` 'promotion' is a copy from another environment, such as from staging/ to prod/.
 * - `source` is the stored version that the value was copied from. It has no revision if only a field was copied.
 * - `copiedFrom` lists the other keys that the value was copied from. The store adds the sources of the item `over`.
 * - `overwrites` marks a revert that would also undo a later change. `refusal` says why the node couldn't keep it.
 * - `reverts` lists the reverted revisions, and `messages` what they suggest for the history.
 * - `origin` is the channel from whose page a release is restored.
 * @typedef {{namespace: string, key: string, base: Entry | null, value: Value | null, over?: string,
 *   kind: 'edit' | 'delete' | 'promotion' | 'upload' | 'revert' | 'restore', note?: string,
 *   source?: {key: string, revision?: number}, overwrites?: boolean, refusal?: string, reverts?: number[],
 *   messages?: string[], origin?: string, copiedFrom?: string[]}} Proposal
 */
/**
 * A change in the tray. Each change of its value or base gives it a new `id`.
 * - `read` is set once the key has been read from the node, whose reply says whether the key is sensitive.
 * - `value` is undefined while the item is stripped, or if a reload has dropped it.
 * - `skipped` is set if the item's checkbox is off, so that Publish leaves it in the tray. It is 'aside' if a rollback
 *   has unticked the item, until that rollback leaves the tray.
 * @typedef {Omit<Proposal, 'value'> & Edit & {id: string, author: string, skipped?: boolean | 'aside'}} Item
 */
/**
 * The text of an editor that isn't in the tray yet. `base`, `over` and `copiedFrom` are as in a Proposal. For a
 * schema, `key` is its prefix.
 * @typedef {{key: string, type: string, text: string, base: Entry | null, over?: string, copiedFrom?: string[]}} Draft
 * @typedef {Draft & Edit & {author: string}} SavedDraft
 */
/**
 * What the store needs from its tab. `write` returns whether the value survives a reload.
 * @typedef {{read: (name: string) => any, write: (name: string, value: unknown) => boolean,
 *   isSensitive: (namespace: string, key: string) => boolean, notify: (topic: 'tray' | 'drafts') => void}} Host
 */

/** The maximum number of keys in a transaction. */
export const MAX_ITEMS = 1000;
const MAX_SUGGESTED_LENGTH = 210;
/** If the browser's storage is full, it gets only edits below the first of these lengths with which all fit. */
const STORED_LENGTHS = [Infinity, 2 ** 20, 2 ** 16, 2 ** 12, 2 ** 9];

/** Returns the namespace of an editor's address, which is #/VIEW/NAMESPACE/PATH. @param {string} address */
const namespaceAt = (address) => address.split('/')[2];

/**
 * Returns an edit's text with another user's change, or undefined if the two can't be merged.
 * @param {Value | null} base @param {Value | null | undefined} mine @param {Value | null} theirs
 */
export function mergedText(base, mine, theirs) {
  if (!base || !mine || !theirs || ![base, mine, theirs].every(isText) || theirs.type !== base.type) return undefined;
  return merge(base.text ?? '', mine.text ?? '', theirs.text ?? '');
}

export class EditStore {
  /** The items and drafts of all authors. Views see only the work of `author`. @type {Item[]} */
  #items;
  /** Each draft follows the address of its editor. @type {[string, SavedDraft][]} */
  #drafts;
  /** The typed messages, by author, namespace and suggestion. @type {Record<string, string>} */
  #messages;
  /** The IDs of the items of the last transaction. @type {string[]} */
  lastPublished = [];
  /** Whether a reload would lose the value of an item. */
  reloadLosesValues = false;
  /** Whether access has changed, and the node hasn't yet said which edits the caller may see. */
  isCovered = false;
  /** The contents that `cover` has taken out of each edit. @type {WeakMap<Edit, Partial<Edit>>} */
  #withheld = new WeakMap();

  /** @param {Host} host */
  constructor(host) {
    this.host = host;
    this.author = host.read('author') ?? '';
    this.#items = [...new Map(host.read('tray')).values()];
    this.#drafts = [];
    for (const [address, draft] of host.read('drafts') ?? []) this.#addDraft(address, draft);
    this.#messages = host.read('messages') ?? {};
  }

  /** @param {string} [namespace] all if omitted */
  items(namespace) {
    return this.#items.filter((item) => item.author === this.author && (!namespace || item.namespace === namespace));
  }

  /** Returns the pending change of a key, if any. @param {string} namespace @param {string} key */
  item(namespace, key) {
    return this.#items.find((item) => item.key === key && item.namespace === namespace && item.author === this.author);
  }

  /**
   * Returns the item on which a further edit of a key builds. Without one, the edit starts from the stored value. A
   * revert that would undo a later change counts only once the user has ticked it.
   * @param {string} namespace @param {string} key
   */
  startingPoint(namespace, key) {
    const item = this.item(namespace, key);
    if (!item?.value || item.stripped || (item.overwrites && item.skipped)) return undefined;
    return /** @type {Item & {value: Value}} */ (item);
  }

  /**
   * Returns an edit's `copiedFrom`, with the copied keys of the item that it builds on. An empty list is undefined.
   * @param {{over?: string, copiedFrom?: string[]}} edit
   */
  copiedFrom({ over, copiedFrom = [] }) {
    const keys = new Set([...copiedFrom, ...this.#items.filter(({ id }) => id === over).flatMap(copiedKeys)]);
    return keys.size > 0 ? [...keys] : undefined;
  }

  /** Returns a key's item, and the new key that a change renames. @param {Proposal} proposal */
  #itemsUnder({ namespace, key, over }) {
    return this.items(namespace).filter((item) => item.key === key || (item.id === over && !item.base));
  }

  /** Returns the items whose values some changes would replace, without being edits of them. @param {Proposal[]} all */
  replacedBy(all) {
    return all.flatMap((proposal) => this.#itemsUnder(proposal).filter((item) => {
      const isEdited = item.id === proposal.over && item.key === proposal.key;
      const hasNothingToLose = hasLostValue(item) && !this.isWithheld(item);
      return !isEdited && !hasNothingToLose && !sameValue(item.value, proposal.value);
    }));
  }

  /**
   * Adds changes, all or none. It throws if that would replace an item which isn't among `agreed`.
   * @param {Proposal[]} proposals @param {Item[]} [agreed]
   */
  stage(proposals, agreed = []) {
    const lost = this.replacedBy(proposals).find((item) => !agreed.includes(item));
    if (lost) {
      throw new Problem({
        status: 409, title: 'A change is pending',
        detail: `This would replace your change of ${lost.key}. Publish or discard that first.`
      });
    }
    const replaced = new Set(proposals.flatMap((proposal) => this.#itemsUnder(proposal)));
    if (this.items().length - replaced.size + proposals.length > MAX_ITEMS) {
      throw new Problem({
        status: 413, title: 'The tray is full',
        detail: `It holds ${MAX_ITEMS} keys. Publish or discard some, or use the conclave command.`
      });
    }
    for (const proposal of proposals) {
      const { namespace, key, base, value, overwrites } = proposal;
      // A change back to the stored value only cancels the key's pending change.
      if (sameValue(base, value)) continue;
      const position = this.#items.indexOf(/** @type {Item} */ (this.item(namespace, key)));
      this.#items.splice(position < 0 ? this.#items.length : position, 0, {
        ...proposal, value: value && contentsOf(value), copiedFrom: this.copiedFrom(proposal),
        id: Math.random().toString(36).slice(2), author: this.author, read: Boolean(base), skipped: overwrites,
      });
    }
    this.discard([...replaced]);
  }

  /**
   * Ends a conflict by moving an item on top of the other user's entry: with a merged text, or else as it is. The
   * draft that was built on the item moves with it.
   * @param {Item} item @param {Entry | null} theirs @param {string} [text]
   */
  rebase(item, theirs, text) {
    const { value = null } = item;
    const merged = value && text !== undefined && { value: { type: value.type, text }, source: undefined };
    this.stage([{ ...item, value, ...merged, base: theirs, over: item.id, overwrites: false }]);
    for (const [, draft] of this.#drafts) {
      if (draft.over !== item.id || draft.key !== item.key || draft.stripped) continue;
      const moved = merged ? mergedText(value, draft, merged.value) : draft.text;
      if (moved === undefined) continue;
      Object.assign(draft, { text: moved, base: theirs, over: this.item(item.namespace, item.key)?.id });
      this.save();
    }
  }

  /** @param {Item[]} items */
  discard(items) {
    this.#items = this.#items.filter((item) => !items.includes(item));
    for (const item of this.items().filter(({ skipped }) => skipped === 'aside')) {
      if (!this.items(item.namespace).some(({ messages, skipped }) => messages && !skipped)) item.skipped = false;
    }
    this.save();
  }

  /** @param {Item} item @param {boolean} isTicked */
  setTicked(item, isTicked) {
    item.skipped = !isTicked;
    this.save();
  }

  /** Unticks all but the rollbacks, which must not take unfinished work along. @param {string} namespace */
  setOthersAside(namespace) {
    for (const item of this.items(namespace)) if (!item.messages) item.skipped ||= 'aside';
    this.save();
  }

  /** Returns the items to publish: the ticked ones that have their contents. @param {string} namespace */
  ticked(namespace) {
    return this.items(namespace).filter(({ skipped, stripped, value }) => !skipped && !stripped && value !== undefined);
  }

  /**
   * Removes items that the store now has. The edits that were built on them get the new entries as their bases.
   * @param {Item[]} items @param {(item: Item) => number} revisionOf
   */
  markPublished(items, revisionOf) {
    delete this.#messages[this.#messageID(items[0].namespace, items)];
    for (const item of items) {
      for (const later of [...this.#items, ...this.#drafts.map(([, draft]) => draft)]) {
        if (later.over !== item.id || later.key !== item.key || item.stripped || later.stripped) continue;
        later.base = item.value ? { ...item.value, key: item.key, revision: revisionOf(item) } : null;
      }
    }
    this.lastPublished = items.map(({ id }) => id);
    this.discard(items);
  }

  /** Returns the message for the ticked items: what the user typed, or what reverts suggest. @param {string} namespace */
  message(namespace) {
    const ticked = this.ticked(namespace);
    return this.#messages[this.#messageID(namespace, ticked)] ?? suggestedMessage(ticked);
  }

  /** @param {string} namespace @param {string} text */
  setMessage(namespace, text) {
    this.#messages[this.#messageID(namespace, this.ticked(namespace))] = text;
    this.host.write('messages', this.#messages);
  }

  /**
   * A message belongs to the suggestion that it replaced, so it leaves the tray with its revert.
   * @param {string} namespace @param {Item[]} items
   */
  #messageID(namespace, items) {
    return JSON.stringify([this.author, namespace, suggestedMessage(items)]);
  }

  /** Returns the drafts by the addresses of their editors. */
  get drafts() {
    return new Map(this.#drafts.filter(([, { author }]) => author === this.author));
  }

  /** Stores or removes a draft. Returns whether that survives a reload. @param {string} address @param {Draft} [draft] */
  setDraft(address, draft, author = this.author) {
    this.#drafts = this.#drafts.filter((other) => other[0] !== address || other[1].author !== author);
    const saved = draft && this.#addDraft(address, { ...draft, author, copiedFrom: this.copiedFrom(draft) });
    if (saved && this.isCovered) this.#withhold(saved, true);
    return !this.#saveDrafts().some((lost) => lost === saved);
  }

  /** @param {string} address @param {Draft & {author: string}} draft */
  #addDraft(address, draft) {
    const saved = { ...draft, namespace: namespaceAt(address), isSchema: address.startsWith('#/schemas/') };
    this.#drafts.push([address, saved]);
    return saved;
  }

  /**
   * Writes the drafts to the tab's storage, and returns those that a reload would lose.
   * @param {Edit[]} drafts in the order of their addresses
   */
  #saveDrafts(drafts = this.#drafts.map(([, draft]) => draft)) {
    const lost = this.#write('drafts', drafts,
      (forms) => forms.flatMap((form, i) => (hasLostValue(form) ? [] : [[this.#drafts[i][0], form]])));
    this.host.notify('drafts');
    return lost;
  }

  /** Returns the items and the drafts of keys, of all identities. @returns {Edit[]} */
  get all() {
    return [...this.#items, ...this.#drafts.map(([, draft]) => draft).filter(({ isSchema }) => !isSchema)];
  }

  /** Strips all edits after a change of access. Their contents stay in memory, for `restore`. */
  cover() {
    this.isCovered = true;
    for (const edit of this.all) this.#withhold(edit, this.hasSensitiveValue(edit));
  }

  /** @param {Edit} edit @param {boolean} wasSensitive */
  #withhold(edit, wasSensitive) {
    if (!edit.stripped) this.#withheld.set(edit, { base: edit.base, value: edit.value, text: edit.text });
    Object.assign(edit, withoutStoredValues(edit), { wasSensitive });
  }

  /**
   * Saves the withheld contents too, unless they are sensitive. A sign-in at a provider unloads the page, which would
   * lose the promotions, reverts and restores, and the edits of them. The next page covers them again.
   */
  saveForSignIn() {
    const withContents = (/** @type {Edit} */ edit) =>
      (this.isWithheld(edit) ? { ...edit, ...this.#withheld.get(edit), stripped: false, typed: undefined } : edit);
    this.#write('tray', this.#items.map(withContents), (forms) => [...forms.entries()]);
    this.#saveDrafts(this.#drafts.map(([, draft]) => (draft.copiedFrom ? withContents(draft) : draft)));
  }

  /** Reports whether `restore` needs no stored values for an edit. @param {Edit} edit */
  isWithheld(edit) {
    return this.#withheld.has(edit);
  }

  /** Undoes the stripping. @param {Edit} edit @param {Value | null} [base] @param {Value | null} [source] */
  restore(edit, base, source) {
    if (!edit.stripped) return;
    const contents = this.#withheld.get(edit) ?? restoredContents(edit, base, source);
    Object.assign(edit, contents, { stripped: false, typed: undefined });
    this.#withheld.delete(edit);
  }

  /**
   * Ends `cover`, and shows one identity's work. An earlier identity's work stays hidden until it returns, unless `adopt`
   * hands it over.
   * @param {string} author
   */
  switchTo(author) {
    this.author = author;
    this.isCovered = false;
    this.host.write('author', author);
  }

  /** Returns the namespaces in which identities other than `who` have work. @param {string} who */
  foreignNamespaces(who) {
    const all = [...this.#items, ...this.#drafts.map(([, draft]) => draft)];
    return [...new Set(all.filter(({ author }) => author !== who).map(({ namespace }) => namespace))];
  }

  /**
   * Takes over other identities' work on the keys that aren't sensitive, so that a new token can finish it.
   * @param {string} namespace @param {(edit: {key: string, base: Entry | null}) => boolean} maySee
   */
  adopt(namespace, maySee) {
    const mayAdopt = (/** @type {Edit} */ edit) =>
      edit.namespace === namespace && !edit.stripped && !this.hasSensitiveValue(edit) && maySee(edit);
    for (const item of this.#items) if (mayAdopt(item) && !this.item(namespace, item.key)) item.author = this.author;
    for (const [at, draft] of this.#drafts) if (mayAdopt(draft) && !this.drafts.has(at)) draft.author = this.author;
  }

  /** Discards the work of all identities. */
  clear() {
    this.#items = [];
    this.#drafts = [];
    this.save();
  }

  /** Returns the number of items and drafts of all identities. */
  get size() {
    return this.#items.length + this.#drafts.length;
  }

  /** @param {Edit} edit */
  hasSensitiveValue(edit) {
    const { namespace, key, isSchema, wasSensitive } = edit;
    const keys = [key, ...copiedKeys(edit)];
    return wasSensitive || (!isSchema && keys.some((name) => this.host.isSensitive(namespace, name)));
  }

  /**
   * Returns what storage gets of an edit. Browsers write it to disk, so an item's value goes there only after a read has
   * shown that it isn't sensitive.
   * @param {Edit} edit @param {number} maxLength
   */
  #storedForm(edit, maxLength) {
    if (edit.read === false || this.hasSensitiveValue(edit)) return withoutContents(edit);
    const fits = (/** @type {Edit} */ form) => maxLength === Infinity || JSON.stringify(form).length <= maxLength;
    if (fits(edit)) return edit;
    const own = withoutStoredValues(edit);
    return fits(own) && !edit.isSchema ? own : withoutContents(edit);
  }

  /**
   * Writes edits to the tab's storage, and returns those that a reload would lose. If storage is full, the largest
   * give way first.
   * @template {Edit} E
   * @param {string} name @param {E[]} all @param {(forms: Edit[]) => unknown} pack
   */
  #write(name, all, pack) {
    for (const maxLength of STORED_LENGTHS) {
      const forms = all.map((edit) => this.#storedForm(edit, maxLength));
      if (this.host.write(name, pack(forms))) return all.filter((_, i) => hasLostValue(forms[i]));
    }
    return all;
  }

  /** Writes everything to the tab's storage, and notifies the views. */
  save() {
    const inUse = new Set(this.#items.map(({ author, namespace }) => `${author} ${namespace}`));
    for (const id of Object.keys(this.#messages)) {
      if (!inUse.has(JSON.parse(id).slice(0, 2).join(' '))) delete this.#messages[id];
    }
    this.host.write('messages', this.#messages);
    this.#saveDrafts();
    this.reloadLosesValues = this.#write('tray', this.#items, (forms) => [...forms.entries()])
      .some(({ author, value }) => author === this.author && value);
    this.host.notify('tray');
  }
}

/** @param {Item[]} items */
const suggestedMessage = (items) =>
  [...[...new Set(items.flatMap(({ messages }) => messages ?? []))].join('; ')].slice(0, MAX_SUGGESTED_LENGTH).join('');
