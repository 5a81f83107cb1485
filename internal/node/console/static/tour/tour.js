// The tour's page: the lists of chapters and scenes, the player and the keyboard shortcuts.
import { fill, h } from '../lib/dom.js';
import { getContents, getPlay, getScene, getStory } from './data.js';
import { Player } from './player.js';
import { playground } from './playground.js';

/** @import {Contents, Recording} from './data.js' */
// Chapters explain Raft in one scenario. Scenes are recordings of the Raft tests, grouped into parts. In a Stop, `mark`
// is the label in the list, and `place` the line above the title. Only a scene has a `part`.

/**
 * A page of the tour: a chapter, a scene or the playground. Its URL is #/tour/ID.
 * @typedef {{id: string, mark: string, place: string, title: string, part?: string, load: () => Promise<Recording |
 *   undefined>}} Stop
 */

const INVITATION =
  'Choose a member and try to lose a committed write. These five members are simulated, so your own cluster is safe.';

/**
 * Returns the tour, at the chapter or scene that the URL names.
 * @param {{signal: AbortSignal}} context
 */
export function tourView({ signal }) {
  const element = h('div');
  async function start() {
    try {
      const [contents, story] = await Promise.all([getContents(), getStory()]);
      if (!signal.aborted) await new Tour(element, contents, story, signal).open(location.hash.split('/')[2]);
    } catch (error) {
      if (!signal.aborted) fill(element, failure(error, start));
    }
  }
  start();
  return element;
}

/** @param {unknown} error @param {() => void} retry */
function failure(error, retry) {
  return h('div', { class: 'notice danger', role: 'alert' },
    h('p', {}, error instanceof Error ? error.message : String(error)), h('button', { onclick: retry }, 'Try again'));
}

class Tour {
  /** @type {Stop | undefined} */
  #stop;
  #player = new Player();
  #place = h('p', { class: 'tour-place' });
  #title = h('h1');
  #summary = h('p', { class: 'tour-summary muted' });
  #body = h('div', { class: 'stack' });
  #previous = h('button', { onclick: () => this.#move(-1) }, 'Previous');
  #next = h('button', { class: 'tour-next', onclick: () => this.#move(1) }, 'Next');

  /** @param {HTMLElement} element @param {Contents} contents @param {Recording[]} story @param {AbortSignal} signal */
  constructor(element, contents, story, signal) {
    this.maxActions = contents.maxActions;
    this.signal = signal;
    /** @type {Stop[]} */
    this.chapters = story.map((chapter, i) => ({
      id: `chapter-${i + 1}`, mark: `${i + 1}`, place: `Chapter ${i + 1} of ${story.length}`,
      title: chapter.title ?? '', load: async () => chapter,
    }));
    // Despite its name, contents.chapters lists the scenes.
    /** @type {Stop[]} */
    this.scenes = contents.chapters.map(({ part, title }, i, all) => ({
      id: `${i + 1}`, mark: `${i + 1}`, place: `Scene ${i + 1} of ${all.length} · ${part}`, title, part,
      load: () => getScene(i + 1),
    }));
    // The playground is listed as the last chapter, but its ID follows the scenes' IDs.
    this.chapters.push({
      id: `${this.scenes.length + 1}`, mark: '→', place: 'Playground', title: 'Your turn',
      load: async () => (contents.playground ? getPlay([], []) : undefined),
    });
    const parts = [...new Set(this.scenes.map(({ part }) => part))];
    this.sceneList = h('details', { class: 'tour-scenes' },
      h('summary', {}, `All ${this.scenes.length} scenes of the Raft tests`),
      h('nav', { class: 'tour-contents', 'aria-label': 'Scenes' },
        parts.map((part) => h('div', {}, h('h2', {}, part),
          this.scenes.filter((stop) => stop.part === part).map((stop) => this.#link(stop))))));
    this.element = fill(element, h('div', { class: 'tour stack' },
      h('div', { class: 'tour-head' }, h('div', {}, this.#place, this.#title),
        h('div', { class: 'row' }, this.#previous, this.#next), this.#summary),
      this.#body,
      h('nav', { 'aria-label': 'Chapters' },
        h('ol', { class: 'tour-chapters' }, this.chapters.map((stop) => h('li', {}, this.#link(stop))))),
      h('p', { class: 'muted small' }, "This node's own Raft code computed every state. Keys: ",
        h('kbd', {}, '←'), ' ', h('kbd', {}, '→'), ' step, ', h('kbd', {}, 'Space'), ' plays, ', h('kbd', {}, 'Shift'),
        ' with an arrow changes the chapter.'),
      this.sceneList));
    document.addEventListener('keydown', (event) => this.#handleKey(event), { signal });
    signal.addEventListener('abort', () => this.#player.stop());
  }

  /** Opens a stop, or the first chapter if there is no such stop. @param {string | undefined} id */
  async open(id) {
    const stop = [...this.chapters, ...this.scenes].find((one) => one.id === id) ?? this.chapters[0];
    if (stop === this.#stop) return;
    this.#stop = stop;
    history.replaceState(history.state, '', `#/tour/${stop.id}`);
    await this.#load(stop);
  }

  /**
   * Returns the stop before or after the current one. Chapters and scenes are separate sequences.
   * @param {number} distance
   */
  #neighbour(distance) {
    const sequence = this.#stop?.part ? this.scenes : this.chapters;
    return sequence[sequence.findIndex((stop) => stop === this.#stop) + distance];
  }

  /** @param {number} distance */
  #move(distance) {
    const stop = this.#neighbour(distance);
    if (stop) this.open(stop.id);
  }

  /**
   * Fetches a stop's recording and shows it, unless the visitor has moved on. The playground has no recording if the
   * node doesn't offer it, and then shows how to run it locally.
   * @param {Stop} stop
   */
  async #load(stop) {
    const [result] = await Promise.allSettled([stop.load()]);
    if (this.signal.aborted || stop !== this.#stop) return;
    this.#player.stop();
    this.#showHeading(stop);
    if (result.status === 'rejected') {
      fill(this.#body, failure(result.reason, () => this.#load(stop)));
    } else if (result.value) {
      const { summary = INVITATION, moments, start } = result.value;
      const focused = this.#player.element.querySelector(':focus');
      fill(this.#summary, summary);
      fill(this.#body, stop === this.chapters.at(-1) && playground(this.#player, moments[0], this.maxActions),
        this.#player.element);
      this.#player.load(moments, start);
      if (focused instanceof HTMLElement) focused.focus();
    } else {
      fill(this.#body, h('div', { class: 'card empty' }, h('h2', {}, 'Crash, cut and heal a cluster yourself'),
        h('p', {},
          "The playground runs on your own computer only. Run this command in Conclave's source, and open the address that it prints."),
        h('pre', { class: 'command' }, 'make run')));
    }
  }

  /** @param {Stop} stop */
  #showHeading({ id, place, title, part }) {
    fill(this.#place, `How Raft works · ${place}`);
    fill(this.#title, title);
    fill(this.#summary);
    this.sceneList.open ||= Boolean(part);
    this.element.querySelectorAll('nav a')
      .forEach((link) =>
        link.setAttribute('aria-current', link.getAttribute('href') === `#/tour/${id}` ? 'page' : 'false'));
    this.#previous.setAttribute('aria-disabled', String(!this.#neighbour(-1)));
    this.#next.setAttribute('aria-disabled', String(!this.#neighbour(1)));
  }

  /** Makes a link that opens a stop without a remount, which would reset the speed. @param {Stop} stop */
  #link({ id, mark, title }) {
    return h('a', { href: `#/tour/${id}`, onclick: (event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      this.#title.tabIndex = -1;
      this.#title.focus();
      scrollTo(0, 0);
      this.open(id);
    } }, h('span', { 'aria-hidden': 'true' }, mark), title);
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    const target = /** @type {Element} */ (event.target);
    if (event.altKey || event.ctrlKey || event.metaKey || target.closest('input, select, textarea, dialog')) return;
    const distance = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (distance && event.shiftKey) this.#move(distance);
    else if (!this.#player.element.isConnected) return;
    else if (distance) this.#player.step(distance);
    else if (event.key === ' ' && !target.closest('button, summary')) this.#player.toggle();
    else return;
    event.preventDefault();
  }
}
