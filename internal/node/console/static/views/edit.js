// Edits a key, or creates one if the path is a prefix. The edit goes to the change tray, conditional on the revision
// that the user saw.
import { fill, h } from '../lib/dom.js';
import { Problem } from '../lib/problem.js';
import { withInheritedField } from '../lib/override.js';
import { readFormat } from '../lib/publish.js';
import { may, scopes } from '../lib/rights.js';
import { isPrefix, link } from '../lib/route.js';
import { peekKey, revealEntry } from '../lib/store.js';
import { edits, restoreContents, startingPoint } from '../lib/tray.js';
import { isText, typeFor } from '../lib/value.js';
import { loadOnce } from '../ui/live.js';
import { button, emptyState, noAccess, toast } from '../ui/parts.js';
import { Editor } from './edit-form.js';
import { valueCard } from './value.js';
/** @import {Syntax} from '../lib/outline.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Value} from '../lib/value.js' */
/** @import {Context} from './workspace.js' */

// An edit passes three stages. As a draft, it exists only in this tab. "Add to changes" stages it in the tray of
// unpublished changes. Publishing the tray stores it on the node.

/**
 * Opens the editor with the key's draft, or else its staged value, or else its stored value. With the URL parameters
 * `inherits` and `field`, it adds that field of that key.
 * @param {Context} context
 */
export function editView(context) {
  const { namespace, path, query, caller, signal } = context;
  const draft = edits.drafts.get(link('edit', namespace, path));
  const drafted = () => draft && {
    key: draft.key, base: draft.base, over: draft.over, copiedFrom: draft.copiedFrom, value: draft, isDraft: true
  };
  const [inheritedKey, field] = [query.get('inherits'), query.get('field')];
  const ready = !draft?.stripped && !field && drafted();
  if (ready) return openEditor(context, ready);
  const mayWrite = isPrefix(path) ? scopes(caller, 'write', path).length > 0 : may(caller, 'write', path);
  if (!mayWrite && !draft) return noAccess('write');
  async function load() {
    if (draft) await restoreContents(draft);
    const contents = drafted() ?? await readContents(context);
    if (!field) return contents;
    // A draft must open even while the node is away.
    const value = inheritedKey
      ? await withInheritedField(namespace, contents, inheritedKey, field).catch(() => contents.value)
      : contents.value;
    const format = await readFormat(namespace, path, typeOf(context, value), signal);
    if (!inheritedKey || value === contents.value) return { ...contents, format };
    const copiedFrom = [...contents.copiedFrom ?? [], inheritedKey];
    return { ...contents, value, format, copiedFrom, isPrefilled: !draft };
  }
  return loadOnce(signal, load, (contents) => openEditor(context, contents));
}

/**
 * What the editor starts with: the `value` to edit, and the stored entry `base` that it will replace. `over` is the
 * ID of the tray's item that the value builds on.
 * @typedef {{key: string, base: Entry | null, value: Value | null, over?: string, isDraft?: boolean,
 *   copiedFrom?: string[], isPrefilled?: boolean, format?: Syntax}} Contents
 */

/** Returns the key's staged value, or else its stored value. @param {Context} context @returns {Promise<Contents>} */
async function readContents({ namespace, path: key, caller }) {
  const item = await startingPoint(namespace, key);
  if (item) return { key, base: item.base, value: item.value, over: item.id };
  if (isPrefix(key) || !may(caller, 'read', key)) return { key, base: null, value: null };
  const stored = await peekKey(namespace, key);
  return { key, base: stored, value: stored };
}

/**
 * Opens the editor. For a sensitive value, it asks first.
 * @param {Context} context @param {Contents} contents
 * @returns {HTMLElement}
 */
function openEditor(context, contents) {
  const { key, base, value } = contents;
  const edit = { namespace: context.namespace, key, base, copiedFrom: edits.copiedFrom(contents) };
  // A `hidden` entry came without its sensitive value, which revealEntry fetches.
  const needsReveal = value?.hidden || (value?.text && edits.hasSensitiveValue(edit));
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

/** Returns the media type with which the editor starts. @param {Context} context @param {Value | null} value */
const typeOf = ({ path, query }, value) => value?.type ?? query.get('type') ?? typeFor(path);

/** Returns the editor, or a read-only card for a binary value. @param {Context} context @param {Contents} contents */
function drawEditor(context, { key, base, value, over, copiedFrom, isDraft, ...options }) {
  if (value && !isDraft && !isText(value)) return valueCard({ key, revision: 0, ...value });
  const draft = { key, type: typeOf(context, value), text: value?.text ?? '', base, over, copiedFrom };
  return new Editor(context, draft, options).element;
}
