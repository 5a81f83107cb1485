// Plays the moments (steps) of a recording, with a diagram, a caption and playback controls.
import { fill, h, svg } from '../lib/dom.js';
import { withoutDetails } from './details.js';
import { legend, logTable } from './logs.js';
import { createStage, drawStage } from './stage.js';

/** @import {Moment} from './data.js' */

const MOVE_MILLIS = 1000;
const READ_MILLIS_PER_CHARACTER = 45;
const ICONS = {
  Back: 'M10 3 5 8l5 5', Step: 'm6 3 5 5-5 5', Play: 'M4.5 3v10l8-5z', Pause: 'M5.5 3v10m5-10v10',
  Replay: 'M3 8a5 5 0 1 0 2-4L3 6m0-3.5V6h3.5'
};
const lessMotion = matchMedia('(prefers-reduced-motion: reduce)');

/** @param {keyof typeof ICONS} name */
const label = (name) =>
  [svg('svg', { class: 'icon', viewBox: '0 0 16 16', 'aria-hidden': 'true' }, svg('path', { d: ICONS[name] })), name];

export class Player {
  /** @type {Moment[]} */
  #recorded = [];
  /**
   * The moments to play: all of #recorded if the Details switch is on, and otherwise only the main ones. `place` is
   * each moment's index in #recorded.
   * @type {(Moment & {place: number})[]}
   */
  #moments = [];
  /**
   * The moment that the log table and the clock show. They aren't redrawn on every animation frame.
   * @type {Moment | undefined}
   */
  #drawn;
  // The current position in #moments.
  #index = 0;
  // The index in the recording where playback starts.
  #start = 0;
  #playing = false;
  // The ID of the requested animation frame, which stop cancels.
  #frame = 0;

  #stage = createStage();
  #logs = h('div');
  #clock = h('p', { class: 'tour-clock muted small' });
  #caption = h('p', { class: 'tour-sentence', 'aria-live': 'polite' });
  #count = h('span', { class: 'tour-count muted small' });
  #back = h('button', { title: 'Left arrow', onclick: () => this.step(-1) }, label('Back'));
  #forward = h('button', { title: 'Right arrow', onclick: () => this.step(1) }, label('Step').reverse());
  #toggle = h('button', { class: 'primary tour-toggle', title: 'Space', onclick: () => this.toggle() });
  #slider = h('input', {
    type: 'range', min: 0, 'aria-label': 'Moment',
    oninput: (event) => this.step(event.target.valueAsNumber - this.#index)
  });
  #speed = h('select', { 'aria-label': 'Speed' },
    [.5, 1, 2, 4].map((value) => h('option', { value, selected: value === 1 }, `${value}×`)));
  #details = h('input', { type: 'checkbox', role: 'switch', onchange: () => this.#jumpTo(this.#place) });

  element = h('section', { class: 'card tour-player', 'aria-label': 'Player' },
    this.#stage, this.#caption,
    h('div', { class: 'row tour-controls' }, this.#back, this.#toggle, this.#forward, this.#slider,
      this.#count, this.#speed,
      h('label', { class: 'row small', title: 'Pre-votes, no-ops and disk writes' }, this.#details, 'Details')),
    h('div', { class: 'tour-side' }, this.#clock, this.#logs, legend()));

  /**
   * Shows moments[start], and plays unless the visitor prefers less motion.
   * @param {Moment[]} moments
   * @param {number} start
   */
  load(moments, start) {
    this.#recorded = moments;
    this.#start = start;
    this.#playing = !lessMotion.matches;
    this.#jumpTo(start);
  }

  /** Appends moments and plays them. With less motion, it shows their result. @param {Moment[]} moments */
  append(moments) {
    const first = this.#moments.length;
    this.#recorded = [...this.#recorded, ...moments];
    this.#filterMoments();
    this.#playing = !lessMotion.matches;
    this.#showMoment(this.#playing ? first : this.#last, { animate: true });
  }

  /** Pauses and moves by a number of moments. @param {number} distance */
  step(distance) {
    this.#playing = false;
    // Animate only a single step forward.
    this.#showMoment(this.#index + distance, { animate: distance === 1 && this.#index < this.#last });
  }

  // Pauses or resumes. At the last moment, it replays from the start.
  toggle() {
    if (this.#playing) return this.step(0);
    this.#playing = true;
    if (this.#index === this.#last) this.#jumpTo(this.#start);
    else this.#showMoment(this.#index + 1, { animate: true });
  }

  stop() {
    cancelAnimationFrame(this.#frame);
  }

  /**
   * Applies the Details switch, and shows the last moment at or before an index.
   * @param {number} place an index in #recorded
   */
  #jumpTo(place) {
    this.#filterMoments();
    const index = this.#moments.findLastIndex((moment) => moment.place <= place);
    this.#showMoment(index, { animate: false });
  }

  /** Rebuilds #moments according to the Details switch. */
  #filterMoments() {
    const all = this.#recorded.map((moment, i) => ({ ...moment, place: i }));
    this.#moments = this.#details.checked
      ? all
      : all.filter(({ detail }) => !detail).map((moment) => ({ ...withoutDetails(moment), place: moment.place }));
  }

  get #place() {
    return this.#moments[this.#index].place;
  }

  get #last() {
    return this.#moments.length - 1;
  }

  /**
   * Shows a moment. During playback, it advances once the caption has had time to be read.
   * @param {number} index
   * @param {{animate: boolean}} options
   */
  #showMoment(index, { animate }) {
    this.stop();
    this.#index = Math.min(Math.max(index, 0), this.#last);
    if (this.#index === this.#last) this.#playing = false;
    this.#updateControls();
    const moving = animate && !lessMotion.matches;
    const duration = MOVE_MILLIS + READ_MILLIS_PER_CHARACTER * this.#moments[this.#index].text.length;
    const began = performance.now();
    let progress = 0;
    const frame = () => {
      const elapsed = (performance.now() - began) * Number(this.#speed.value);
      if (progress < 1) {
        progress = moving ? Math.min(elapsed / MOVE_MILLIS, 1) : 1;
        this.#draw(progress);
      }
      if (this.#playing && elapsed >= duration) this.#showMoment(this.#index + 1, { animate: true });
      else if (this.#playing || progress < 1) this.#frame = requestAnimationFrame(frame);
    };
    frame();
  }

  /** Draws the transition into the current moment, at a progress from 0 to 1. @param {number} progress */
  #draw(progress) {
    const moment = drawStage(this.#stage, this.#moments, this.#index, progress);
    if (moment === this.#drawn) return;
    this.#drawn = moment;
    fill(this.#logs, logTable(moment));
    // The first chapter hasn't introduced Raft's roles, and calls every member a Replica.
    this.element.toggleAttribute('data-replicas', moment.members[0].role === 'Replica');
    fill(this.#clock, h('strong', {}, `${moment.millis.toLocaleString('en')} ms`), ' simulated',
      moment.quietHeartbeats && ' · heartbeats not drawn');
  }

  #updateControls() {
    const ended = this.#index === this.#last;
    fill(this.#caption, this.#moments[this.#index].text);
    fill(this.#count, `${this.#index + 1} / ${this.#last + 1}`);
    const playLabel = ended ? 'Replay' : 'Play';
    fill(this.#toggle, label(this.#playing ? 'Pause' : playLabel));
    this.element.toggleAttribute('data-ended', ended);
    this.#toggle.classList.toggle('primary', !ended);
    this.#back.setAttribute('aria-disabled', String(this.#index === 0));
    this.#forward.setAttribute('aria-disabled', String(ended));
    Object.assign(this.#slider, { max: this.#last, value: this.#index });
  }
}
