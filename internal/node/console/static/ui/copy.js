import { h } from '../lib/dom.js';
import { folderOf } from '../lib/route.js';
import { bytesOf, isText } from '../lib/value.js';
import { icon } from './icons.js';
import { button, toast } from './parts.js';
/** @import {Value} from '../lib/value.js' */

/** How long a download's blob URL stays valid. */
const DOWNLOAD_MS = 10_000;

/** Copies text to the clipboard. @param {string} text @param {string} remedy what to do if the browser refuses */
export const copyText = (text, remedy) =>
  navigator.clipboard.writeText(text)
    .then(() => toast('Copied'), () => toast(`The browser refused to copy. ${remedy}`));

/** Returns buttons that copy and download a value. @param {Value & {key: string}} value */
export function copyButtons(value) {
  const copy = () => copyText(value.text ?? '', 'Use Download.');
  function download() {
    // With its stored media type, the blob could open as a page of this origin.
    const href = URL.createObjectURL(new Blob([bytesOf(value)], { type: 'application/octet-stream' }));
    h('a', { href, download: value.key.slice(folderOf(value.key).length) }).click();
    setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
  }
  return h('div', { class: 'row' },
    isText(value) && isSecureContext && button([icon('copy'), 'Copy'], copy, 'quiet'),
    button([icon('download'), 'Download'], download, 'quiet'));
}
