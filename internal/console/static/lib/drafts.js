// Unsaved edits, by the address of their editor. They outlive views, sign-ins and reloads of the tab.
import { emit } from './events.js';
import { recall, remember } from './storage.js';
/** @import {Entry} from './store.js' */

/** `base` is the entry that the edit replaces. @typedef {{key: string, type: string, text: string, base: Entry | null}} Draft */

/** @type {Map<string, Draft>} */
export const drafts = new Map(recall('drafts'));

/** Stores or removes a draft. Returns whether that survives a reload. @param {string} address @param {Draft} [draft] */
export function setDraft(address, draft) {
  if (draft) drafts.set(address, draft);
  else drafts.delete(address);
  emit('drafts');
  return remember('drafts', [...drafts]);
}
