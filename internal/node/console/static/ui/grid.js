// Makes a table one tab stop, in which the arrow keys move the focus.
import { fill } from '../lib/dom.js';
/** @import {Child} from '../lib/dom.js' */

const CONTROLS = 'a, button';

/**
 * Returns the elements of a cell that take the focus: its links and buttons, or else the cell itself.
 * @param {HTMLElement} cell
 */
function stopsOf(cell) {
  const controls = /** @type {HTMLElement[]} */ ([...cell.querySelectorAll(CONTROLS)]);
  return controls.length > 0 ? controls : [cell];
}

/** Returns the text by which a link or button is found again after a redraw. @param {Element} control */
const identityOf = (control) =>
  control.getAttribute('aria-label') ?? control.getAttribute('href') ?? control.textContent;

/** Holds a table with the role "grid". Exactly one of its elements, the tab stop, has tabindex 0. */
export class Grid {
  /** @type {HTMLElement | undefined} */
  tabStop;
  // The position of the tab stop. The column is kept while the focus passes a row with fewer cells.
  row = 0;
  column = 0;

  /** @param {HTMLElement} frame the table's parent */
  constructor(frame) {
    this.frame = frame;
    frame.addEventListener('keydown', (event) => this.handleKey(event));
    frame.addEventListener('focusin', ({ target }) => {
      if (target instanceof HTMLElement && target !== this.tabStop) this.moveTabStop(target);
    });
  }

  get rows() {
    return [...this.frame.querySelectorAll('tr')];
  }

  /** Replaces the table. The tab stop stays on the same control, or else in the same cell. @param {...Child} content */
  replace(...content) {
    const hadFocus = this.frame.contains(document.activeElement);
    const oldControl = this.tabStop?.matches(CONTROLS) ? this.tabStop : undefined;
    fill(this.frame, ...content);
    const controls = /** @type {HTMLElement[]} */ ([...this.frame.querySelectorAll(CONTROLS)]);
    for (const control of controls) control.tabIndex = -1;

    // Several rows can have an equal link, so search the old position's row first.
    const candidates = [...this.stopsInRow(this.row), ...controls];
    const sameControl = oldControl && candidates.find((control) => identityOf(control) === identityOf(oldControl));
    this.moveTabStop(sameControl ?? this.firstStopIn(this.row));
    if (hadFocus) this.tabStop?.focus({ preventScroll: true });
  }

  /** @param {number} row */
  stopsInRow(row) {
    return [...this.rows[row]?.cells ?? []].flatMap(stopsOf);
  }

  /** Returns the first stop in the current column of a row, or of the nearest cell. @param {number} row */
  firstStopIn(row) {
    const { rows } = this;
    const { cells } = rows[Math.max(0, Math.min(row, rows.length - 1))];
    return stopsOf(cells[Math.min(this.column, cells.length - 1)])[0];
  }

  /** @param {HTMLElement} element */
  moveTabStop(element) {
    if (this.tabStop) this.tabStop.tabIndex = -1;
    this.tabStop = element;
    element.tabIndex = 0;
    const cell = /** @type {HTMLTableCellElement} */ (element.closest('th, td'));
    this.row = /** @type {HTMLTableRowElement} */ (cell.parentElement).rowIndex;
    if (cell.colSpan === 1) this.column = cell.cellIndex;
  }

  /** @param {KeyboardEvent} event */
  handleKey(event) {
    // Alt with an arrow is the browser's Back or Forward, and Shift selects text.
    if (event.altKey || event.metaKey || event.shiftKey) return;
    const target = this.targetOf(event);
    if (!target) return;
    event.preventDefault();
    this.moveTabStop(target);
    target.focus();
  }

  /** Returns the element to which a key moves the focus, or undefined for other keys. @param {KeyboardEvent} event */
  targetOf({ key, ctrlKey }) {
    const stops = this.stopsInRow(this.row);
    const position = stops.findIndex((stop) => stop === this.tabStop);
    switch (key) {
      case 'ArrowLeft': return stops[position - 1] ?? this.tabStop;
      case 'ArrowRight': return stops[position + 1] ?? this.tabStop;
      case 'ArrowUp': return this.firstStopIn(this.row - 1);
      case 'ArrowDown': return this.firstStopIn(this.row + 1);
      case 'Home': return ctrlKey ? this.firstStopIn(0) : stops[0];
      case 'End': return ctrlKey ? this.firstStopIn(Infinity) : stops.at(-1);
      default: return undefined;
    }
  }
}
