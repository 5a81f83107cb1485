// Stages uploaded files, byte for byte, in the tray of pending changes.
import { h } from '../lib/dom.js';
import { size } from '../lib/format.js';
import { Problem } from '../lib/problem.js';
import { isPrefix } from '../lib/route.js';
import { readKey } from '../lib/store.js';
import { edits } from '../lib/tray.js';
import { typeFor, valueFrom } from '../lib/value.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { button, problemNotice, toast } from '../ui/parts.js';
import { openTray, stageOrAsk } from '../ui/tray.js';
/** @import {Proposal} from '../lib/edit-store.js' */

const MAX_VALUE_BYTES = 2 << 20;

/**
 * Returns the Upload button. Under a prefix, each file becomes a key with its name. For a key, the file replaces the
 * value.
 * @param {string} namespace
 * @param {string} path
 */
export function uploadButton(namespace, path) {
  const input = h('input', { type: 'file', hidden: true, multiple: isPrefix(path) });
  input.addEventListener('change', async () => {
    const files = [...input.files ?? []];
    // Reset the input, so that choosing the same file again fires another change event.
    input.value = '';
    try {
      const proposals = [];
      for (const file of files) {
        proposals.push(await proposalForFile(namespace, isPrefix(path) ? path + file.name : path, file));
      }
      if (!await stageOrAsk(proposals)) return;
      // The tray drops a change that equals the stored value, so it may have dropped all files.
      if (proposals.some(({ key }) => edits.item(namespace, key))) openTray(namespace);
      else toast('The store already has the same content');
    } catch (error) {
      openDialog('Nothing was added', problemNotice(Problem.from(error)));
    }
  });
  return h('div', {}, button([icon('upload'), 'Upload'], () => input.click()), input);
}

/**
 * Returns the change that writes a file to a key. An existing key keeps its media type.
 * @param {string} namespace
 * @param {string} key
 * @param {File} file
 * @returns {Promise<Proposal>}
 */
async function proposalForFile(namespace, key, file) {
  if (file.size > MAX_VALUE_BYTES) {
    throw new Problem({
      status: 413, title: `${file.name} is too large`,
      detail: `It has ${size(file.size)}, and a value holds at most ${size(MAX_VALUE_BYTES)}.`
    });
  }
  const base = await readKey(namespace, key);
  const content = valueFrom(new Uint8Array(await file.arrayBuffer()));
  const type = base?.type ?? (content.base64 ? file.type || 'application/octet-stream' : typeFor(key));
  return { namespace, key, base, value: { ...content, type }, kind: 'upload' };
}
