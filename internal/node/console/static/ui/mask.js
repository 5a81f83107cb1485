// Hides sensitive values. A value is not in the document until the user asks for it.
import { fill, h } from '../lib/dom.js';
import { isSensitive } from '../lib/sensitive.js';
import { icon } from './icons.js';
/** @import {Child} from '../lib/dom.js' */

/** Draws a key's value, behind a button if the key is sensitive. @param {string} namespace @param {string} key @param {() => Child} draw */
export const masked = (namespace, key, draw) => (isSensitive(namespace, key) ? concealed(key, draw) : draw());

/** @param {string} label names the content for screen readers @param {() => Child} draw */
export function concealed(label, draw) {
  const content = h('div', { class: 'mask-content' });
  const toggle = h('button', { type: 'button', class: 'quiet' });
  const element = h('div', { class: 'mask' }, content, toggle);
  /** @param {boolean} revealed */
  function show(revealed) {
    const verb = revealed ? 'Hide' : 'Reveal';
    element.classList.toggle('revealed', revealed);
    toggle.ariaLabel = `${verb} ${label}`;
    fill(toggle, icon('eye'), verb);
    fill(content, revealed ? draw() : h('span', { 'class': 'dots', 'role': 'img', 'aria-label': 'Sensitive value' }, '••••••••••'));
  }
  toggle.addEventListener('click', () => show(!element.classList.contains('revealed')));
  show(false);
  return element;
}
