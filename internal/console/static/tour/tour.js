// The tour's page: the list of scenes, the current scene and the keyboard shortcuts.
import { fill, h } from '../lib/dom.js';
import { getContents, getPlay, getScene } from './data.js';
import { Player } from './player.js';
import { playground } from './playground.js';

/** @import {Contents} from './data.js' */

const YOUR_TURN = { part: 'Play', title: 'Your turn' };
const INVITATION = 'Choose a member and try to lose a committed write. These five members are simulated, so your own cluster is safe.';

const styled = new Promise((resolve) => {
  document.head.append(h('link', { rel: 'stylesheet', href: 'tour/tour.css', onload: resolve, onerror: resolve }));
});

/**
 * Shows the tour. The chapter after the last scene is the playground.
 * @param {HTMLElement} element @param {{chapter?: number}} options @returns {() => void} unmounts it
 */
export function mount(element, { chapter = 1 }) {
  const mounted = new AbortController();
  async function start() {
    try {
      const [contents] = await Promise.all([getContents(), styled]);
      if (!mounted.signal.aborted) await new Tour(element, contents, mounted.signal).open(chapter);
    } catch (error) {
      if (!mounted.signal.aborted) fill(element, failure(error, start));
    }
  }
  start();
  return () => mounted.abort();
}

/** @param {unknown} error @param {() => void} retry */
function failure(error, retry) {
  return h('div', { class: 'notice danger', role: 'alert' },
    h('p', {}, error instanceof Error ? error.message : String(error)), h('button', { onclick: retry }, 'Try again'));
}

class Tour {
  #number = 0;
  #player = new Player();
  #place = h('p', { class: 'tour-place' });
  #title = h('h1');
  #summary = h('p', { class: 'tour-summary muted' });
  #body = h('div', { class: 'stack' });
  #previous = h('button', { onclick: () => this.open(this.#number - 1) }, 'Previous');
  #next = h('button', { class: 'tour-next', onclick: () => this.open(this.#number + 1) }, 'Next scene');

  /** @param {HTMLElement} element @param {Contents} contents @param {AbortSignal} signal */
  constructor(element, contents, signal) {
    this.contents = contents;
    this.signal = signal;
    this.chapters = [...contents.chapters, YOUR_TURN];
    this.links = this.chapters.map(({ title }, i) => h('a', { href: `#/tour/${i + 1}`, onclick: (event) => this.#follow(event, i + 1) },
      h('span', { 'aria-hidden': 'true' }, i < contents.chapters.length ? i + 1 : '→'), title));
    const shortcut = contents.playground && h('button', { class: 'quiet', onclick: () => this.open(this.chapters.length) }, YOUR_TURN.title);
    const parts = [...new Set(this.chapters.map(({ part }) => part))];
    fill(element, h('div', { class: 'tour stack' },
      h('div', { class: 'tour-head' }, h('div', {}, this.#place, this.#title), h('div', { class: 'row' }, shortcut, this.#previous, this.#next), this.#summary),
      this.#body,
      h('p', { class: 'muted small' }, "This node's own Raft code computed every moment. Keys: ",
        h('kbd', {}, '←'), ' ', h('kbd', {}, '→'), ' step, ', h('kbd', {}, 'Space'), ' plays, ', h('kbd', {}, 'Shift'), ' with an arrow changes the scene.'),
      h('nav', { class: 'tour-contents', 'aria-label': 'Scenes' },
        parts.map((part) => h('div', {}, h('h2', {}, part), this.links.filter((_, i) => this.chapters[i].part === part))))));
    document.addEventListener('keydown', (event) => this.#press(event), { signal });
    signal.addEventListener('abort', () => this.#player.stop());
  }

  /** Opens a chapter, or the nearest that exists. @param {number} wanted */
  async open(wanted) {
    const number = Math.min(Math.max(Math.trunc(wanted), 1), this.chapters.length);
    if (number === this.#number) return;
    this.#number = number;
    history.replaceState(history.state, '', `#/tour/${number}`);
    await this.#load(number);
  }

  /** @param {number} number */
  async #load(number) {
    const isScene = number < this.chapters.length;
    const [result] = await Promise.allSettled([isScene ? getScene(number) : this.contents.playground ? getPlay([], []) : undefined]);
    if (this.signal.aborted || number !== this.#number) return;
    this.#player.stop();
    this.#showPlace(number);
    if (result.status === 'rejected') {
      fill(this.#body, failure(result.reason, () => this.#load(number)));
    } else if (result.value) {
      const { summary = INVITATION, moments, start } = result.value;
      const focused = this.#player.element.querySelector(':focus');
      fill(this.#summary, summary);
      fill(this.#body, !isScene && playground(this.#player, moments[0], this.contents.maxActions), this.#player.element);
      this.#player.load(moments, start);
      if (focused instanceof HTMLElement) focused.focus();
    } else {
      fill(this.#body, h('div', { class: 'card empty' }, h('h2', {}, 'Crash, cut and heal a cluster yourself'),
        h('p', {}, "The playground runs on your own computer only. Run this command in Conclave's source, and open the address that it prints."),
        h('pre', { class: 'command' }, 'make run')));
    }
  }

  /** @param {number} number */
  #showPlace(number) {
    const { part, title } = this.chapters[number - 1], scenes = this.chapters.length - 1;
    fill(this.#place, number > scenes ? 'How Raft works' : `Scene ${number} of ${scenes} · ${part}`);
    fill(this.#title, title);
    fill(this.#summary);
    this.links.forEach((link, i) => link.setAttribute('aria-current', i + 1 === number ? 'page' : 'false'));
    this.#previous.setAttribute('aria-disabled', String(number === 1));
    this.#next.setAttribute('aria-disabled', String(number > scenes));
  }

  /** Follows a link without a remount, which would reset the speed. @param {MouseEvent} event @param {number} number */
  #follow(event, number) {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    this.#title.tabIndex = -1;
    this.#title.focus();
    scrollTo(0, 0);
    this.open(number);
  }

  /** @param {KeyboardEvent} event */
  #press(event) {
    const target = /** @type {Element} */ (event.target);
    if (event.altKey || event.ctrlKey || event.metaKey || target.closest('input, select, textarea, dialog')) return;
    const distance = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (distance && event.shiftKey) this.open(this.#number + distance);
    else if (!this.#player.element.isConnected) return;
    else if (distance) this.#player.step(distance);
    else if (event.key === ' ' && !target.closest('button')) this.#player.toggle();
    else return;
    event.preventDefault();
  }
}
