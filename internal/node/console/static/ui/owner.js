// Warns about keys that a ConfigSet manages.
import { h } from '../lib/dom.js';
import { notice } from './parts.js';

// A ConfigSet is a Kubernetes resource whose keys the operator keeps writing to the store.

/** Returns NAMESPACE/NAME of the ConfigSet that wrote an entry. @param {{by?: string} | null | undefined} entry */
export const ownerOf = (entry) => /^configset:(.+)/.exec(entry?.by ?? '')?.[1];

/**
 * Warns once for each ConfigSet whose keys a list of changes would overwrite.
 * @param {{before?: object | null}[]} changes
 */
export const ownerNotices = (changes) =>
  [...new Set(changes.flatMap(({ before }) => ownerOf(before) ?? []))]
    .map((owner) => ownerNotice(owner, 'some of these keys'));

/** @param {string} owner */
export const ownerNotice = (owner, keys = 'this key') => notice('warn', `ConfigSet ${owner} manages ${keys}`,
  h('p', {},
    'The operator overwrites other changes. Change the ConfigSet in git, where reverting the commit is the way back. Or pause it first.'));
