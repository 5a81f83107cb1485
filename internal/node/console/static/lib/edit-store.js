// The one store of a tab's unpublished work: the tray's items, the editors' drafts and the tray's messages.
//
// Two rules keep work from being lost:
// - Every edit has its `base`, the stored entry that it started from. Publishing is conditional on that entry, so an
//   edit never undoes a later change unasked.
// - An edit replaces a key's item only if it was built on that item, or if the user has agreed.
import { merge } from './diff.js';
import { Problem } from './problem.js';
import { contentsOf, isText, sameValue } from './value.js';
/** @import {Entry} from './store.js' */
/** @import {Value} from './value.js' */

/**
 * A change to one key.
 * - `base` is the entry that the user saw, or null if the key was absent.
 * - `value` is the new value, or null to delete the key.
 * - `over` is the ID of the item that the change was built on. If that is a new key of another name, it is renamed.
 * - The `kind` 'promotion' is a copy from another environment, such as from staging/ to prod/.
 * - `source` is the stored version that the value was copied from.
 * - `overwrites` marks a revert that would also undo a later change. `refusal` says why the node couldn't keep it.
 * - `reverts` lists the reverted revisions, and `messages` what they suggest for the history.
 * - `origin` is the channel from whose page a release is restored.
 * @typedef {{namespace: string, key: string, base: Entry | null, value: Value | null, over?: string,
 *   kind: 'edit' | 'delete' | 'promotion' | 'upload' | 'revert' | 'restore', note?: string,
 *   source?: {key: string, revision: number}, overwrites?: boolean, refusal?: string, reverts?: number[],
 *   messages?: string[], origin?: string}} Proposal
 */
/**
 * A change in the tray. Each change of its value or base gives it a new `id`.
 * - `read` is set once the key has been read from the node, whose reply says whether the key is sensitive.
 * - `stripped` is set if a reload has dropped the contents, because they may be sensitive. `value` is then undefined,
 *   or null for a deletion, and `base` has only its metadata.
 * - `skipped` is set if the item's checkbox is off, so that Publish leaves it in the tray.
 * @typedef {Omit<Proposal, 'value'> & {id: string, author: string, value?: Value | null, read?: boolean,
 *   stripped?: boolean, skipped?: boolean}} Item
 */
/**
 * The text of an editor that isn't in the tray yet. `base` and `over` are as in a Proposal. For a schema, `key` is its
 * prefix.
 * @typedef {{key: string, type: string, text: string, base: Entry | null, over?: string, author?: string}} Draft
 */
/**
 * What the store needs from its tab. `write` returns whether the value survives a reload.
 * @typedef {{read: (name: string) => any, write: (name: string, value: unknown) => boolean,
 *   isSensitive: (namespace: string, key: string) => boolean, notify: (topic: 'tray' | 'drafts') => void}} Host
 */

/** The maximum number of keys in a transaction. */
export const MAX_ITEMS = 1000;
const MAX_SUGGESTED_LENGTH = 210;

/** Returns the namespace of an editor's address, which is #/VIEW/NAMESPACE/PATH. @param {string} address */
export const namespaceAt = (address) => address.split('/')[2];

/**
 * Returns an edit's text with another user's change, or undefined if the two can't be merged.
 * @param {Value | null} base @param {Value | null | undefined} mine @param {Value | null} theirs
 */
export function mergedText(base, mine, theirs) {
  if (!base || !mine || !theirs || ![base, mine, theirs].every(isText) || theirs.type !== base.type) return undefined;
  return merge(base.text ?? '', mine.text ?? '', theirs.text ?? '');
}

export class EditStore {
  /** The items and drafts of all authors. Only those of `author` can be seen. @type {Item[]} */
  #items;
  /** Each draft follows the address of its editor. @type {[string, Draft][]} */
  #drafts;
  /** The typed messages, by author, namespace and suggestion. @type {Record<string, string>} */
  #messages;
  /** The IDs of the items of the last transaction. @type {string[]} */
  lastPublished = [];
  /** Whether the last write of the items to storage succeeded. */
  #isStored = true;

  /** @param {Host} host */
  constructor(host) {
    this.host = host;
    this.author = host.read('author') ?? '';
    this.#items = [...new Map(host.read('tray')).values()];
    this.#drafts = host.read('drafts') ?? [];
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

  /** Returns the items that some changes would replace, although they weren't built on them. @param {Proposal[]} all */
  replacedBy(all) {
    return all.flatMap(({ namespace, key, over, value }) => {
      const item = this.item(namespace, key);
      // An item whose value a reload has dropped has nothing left to lose.
      return item && item.id !== over && item.value !== undefined && !sameValue(item.value, value) ? [item] : [];
    });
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
    const replaced = new Set(proposals.flatMap(({ namespace, key, over }) => this.items(namespace)
      .filter((item) => item.key === key || (over !== undefined && item.id === over && !item.base))));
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
        ...proposal, value: value && contentsOf(value),
        id: Math.random().toString(36).slice(2), author: this.author, read: Boolean(base), skipped: overwrites,
      });
    }
    this.discard([...replaced]);
  }

  /**
   * Ends a conflict by moving an item on top of the other user's entry: with a merged text, or else as it is.
   * @param {Item} item @param {Entry | null} theirs @param {string} [text]
   */
  rebase(item, theirs, text) {
    const { value = null } = item;
    const merged = value && text !== undefined && { value: { type: value.type, text }, source: undefined };
    this.stage([{ ...item, value, ...merged, base: theirs, over: item.id, overwrites: false }]);
  }

  /** @param {Item[]} items */
  discard(items) {
    this.#items = this.#items.filter((item) => !items.includes(item));
    this.save();
  }

  /** Selects the items to publish. @param {Item[]} items @param {(item: Item) => boolean} isTicked */
  setTicked(items, isTicked) {
    for (const item of items) item.skipped = !isTicked(item);
    this.save();
  }

  /** Returns the items to publish: the ticked ones whose value no reload has dropped. @param {string} namespace */
  ticked(namespace) {
    return this.items(namespace).filter(({ skipped, value }) => !skipped && value !== undefined);
  }

  /**
   * Removes items that the store now has. The edits that were built on them get the new entries as their bases.
   * @param {Item[]} items @param {(item: Item) => number} revisionOf
   */
  markPublished(items, revisionOf) {
    delete this.#messages[this.#messageID(items[0].namespace, items)];
    for (const item of items) {
      for (const later of [...this.#items, ...this.#drafts.map(([, draft]) => draft)]) {
        if (later.over !== item.id || later.key !== item.key) continue;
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
    if (draft) this.#drafts.push([address, { ...draft, author }]);
    return this.#saveDrafts() && !(draft && this.#isSecret(address, draft));
  }

  /** @param {string} address @param {Draft} draft */
  #isSecret(address, { key, base }) {
    const isOfKey = address.startsWith('#/edit/');
    return isOfKey && [key, base?.key ?? key].some((name) => this.host.isSensitive(namespaceAt(address), name));
  }

  #saveDrafts() {
    const isStored = this.host.write('drafts', this.#drafts.filter((pair) => !this.#isSecret(...pair)));
    this.host.notify('drafts');
    return isStored;
  }

  /**
   * Shows the work of another identity. The earlier identity's work stays hidden until it returns, unless `adopt`
   * hands it over.
   * @param {string} author
   */
  switchTo(author) {
    this.author = author;
    this.host.write('author', author);
    this.save();
  }

  /** Returns the namespaces in which other identities have work. */
  get foreignNamespaces() {
    const all = [...this.#items, ...this.#drafts.map(([at, { author }]) => ({ author, namespace: namespaceAt(at) }))];
    return [...new Set(all.filter(({ author }) => author !== this.author).map(({ namespace }) => namespace))];
  }

  /**
   * Takes over other identities' work on the keys that aren't sensitive, so that a new token can finish it.
   * @param {string} namespace @param {(edit: {key: string, base: Entry | null}) => boolean} maySee
   */
  adopt(namespace, maySee) {
    for (const item of this.#items) {
      const isFree = item.namespace === namespace && !this.item(namespace, item.key);
      if (isFree && !item.stripped && !this.hasSensitiveValue(item) && maySee(item)) item.author = this.author;
    }
    for (const [address, draft] of this.#drafts) {
      const isFree = namespaceAt(address) === namespace && !this.drafts.has(address);
      if (isFree && !this.#isSecret(address, draft) && maySee(draft)) draft.author = this.author;
    }
    this.save();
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

  /** @param {Item} item */
  hasSensitiveValue({ namespace, key, source }) {
    return [key, source?.key ?? key].some((name) => this.host.isSensitive(namespace, name));
  }

  /**
   * Browsers write session storage to disk, so a value goes there only after a read has shown that it isn't sensitive.
   * @param {Item} item
   */
  #mayBeSensitive(item) {
    return !item.read || item.stripped || this.hasSensitiveValue(item);
  }

  /** Reports whether a reload would lose a value that can't be fetched again. */
  get reloadLosesValues() {
    return this.items().some((item) => !this.#isStored || (this.#mayBeSensitive(item) && item.value && !item.source));
  }

  /** Writes everything to the tab's storage, and notifies the views. */
  save() {
    this.#isStored = this.host.write('tray',
      this.#items.map((item, i) => [i, this.#mayBeSensitive(item) ? withoutContents(item) : item]));
    const inUse = new Set(this.#items.map(({ author, namespace }) => `${author} ${namespace}`));
    for (const id of Object.keys(this.#messages)) {
      if (!inUse.has(JSON.parse(id).slice(0, 2).join(' '))) delete this.#messages[id];
    }
    this.host.write('messages', this.#messages);
    this.#saveDrafts();
    this.host.notify('tray');
  }
}

/** @param {Item[]} items */
const suggestedMessage = (items) =>
  [...[...new Set(items.flatMap(({ messages }) => messages ?? []))].join('; ')].slice(0, MAX_SUGGESTED_LENGTH).join('');

/** Returns an item without its values, for storage. A deletion keeps its null. @param {Item} item @returns {Item} */
function withoutContents(item) {
  const { base, value } = item;
  return {
    ...item, stripped: true, value: value === null ? null : undefined,
    base: base && { key: base.key, type: base.type, revision: base.revision, by: base.by }
  };
}
