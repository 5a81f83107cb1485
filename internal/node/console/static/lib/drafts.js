// Unsaved edits, keyed by their editor's URL. They survive navigation, sign-ins and reloads of the tab.
// The draft of a sensitive key is never written to storage.
import { emit, on } from './events.js';
import { isSensitive } from './sensitive.js';
import { readStorage, writeStorage } from './storage.js';
/** @import {Entry} from './store.js' */

/**
 * An unsaved edit. `base` is the entry that the edit replaces.
 * @typedef {{key: string, type: string, text: string, base: Entry | null}} Draft
 */

/** @type {Map<string, Draft>} */
export const drafts = new Map(readStorage('drafts'));

/** Stores or removes a draft. Returns whether that survives a reload. @param {string} address @param {Draft} [draft] */
export function setDraft(address, draft) {
  if (draft) drafts.set(address, draft);
  else drafts.delete(address);
  emit('drafts');
  return save() && !(draft && isSecret(address, draft));
}

/**
 * Reports whether a draft's key is sensitive. An address is #/edit/NAMESPACE/PATH.
 * @param {string} address
 * @param {Draft} draft
 */
const isSecret = (address, { key }) => isSensitive(address.split('/')[2], key);

const save = () => writeStorage('drafts', [...drafts].filter(([address, draft]) => !isSecret(address, draft)));

// When a prefix turns out to be sensitive, saving again removes its drafts from storage.
on('sensitive', save);
