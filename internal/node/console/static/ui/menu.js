// A panel below a button. Arrow keys move through its controls; choosing one, Escape or a click elsewhere closes it.
import { fill, h } from '../lib/dom.js';
/** @import {Child} from '../lib/dom.js' */

const MARGIN = 8;

/** @param {HTMLButtonElement} trigger @param {() => Child} draw runs at each opening */
export function menu(trigger, draw) {
  const panel = h('div', { class: 'menu', popover: true });
  const controls = () => /** @type {HTMLElement[]} */ ([...panel.querySelectorAll('input, a, button')]);
  trigger.popoverTargetElement = panel;
  panel.addEventListener('beforetoggle', () => {
    if (panel.matches(':popover-open')) return;
    fill(panel, draw());
    controls()[0].autofocus = true;
    const { left, bottom } = trigger.getBoundingClientRect();
    panel.style.top = `${bottom + MARGIN}px`;
    panel.style.left = `min(${left}px, 100% - var(--width) - ${MARGIN}px)`;
  });
  panel.addEventListener('click', ({ target }) =>
    target instanceof Element && target.closest('a, button') && panel.hidePopover(), { capture: true });
  panel.addEventListener('keydown', (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    controls()[controls().findIndex((control) => control === event.target) + step]?.focus();
  });
  return h('div', {}, trigger, panel);
}
