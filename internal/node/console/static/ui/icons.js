import { svg } from '../lib/dom.js';

/** Strokes on a 16 by 16 grid. */
const PATHS = {
  alert: 'M8 2.2l6.3 11H1.7zM8 6.5v3M8 11.4v.1',
  arrow: 'M3 8h10M9 4l4 4-4 4',
  check: 'M3 8.5l3.2 3.2L13 4.5',
  chevron: 'M6 4l4 4-4 4',
  clock: 'M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2M8 5v3.2l2 1.3',
  close: 'M4 4l8 8M12 4l-8 8',
  columns: 'M2.5 3h11v10h-11zM8 3v10',
  copy: 'M6 6h7.5v7.5H6zM3.5 10h-1V2.5H10v1',
  download: 'M8 2.5V10M5 7l3 3 3-3M3 13h10',
  edit: 'M2.5 13.5l.7-3.2L11 2.5 13.5 5l-7.8 7.8zM9.5 4L12 6.5',
  eye: 'M1.5 8C4.5 2.5 11.5 2.5 14.5 8c-3 5.5-10 5.5-13 0M8 6.2a1.8 1.8 0 1 0 0 3.6 1.8 1.8 0 0 0 0-3.6',
  file: 'M3.5 2H9l3.5 3.5V14h-9zM9 2v3.5h3.5',
  folder: 'M2 3.5h4L7.5 5H14v7.5H2z',
  help: 'M8 1.7a6.3 6.3 0 1 0 0 12.6A6.3 6.3 0 0 0 8 1.7M6.2 6.3c.2-2 3.6-2 3.6 0C9.8 7.6 8 7.6 8 9M8 11.2v.1',
  layers: 'M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3',
  lock: 'M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2',
  plus: 'M8 3v10M3 8h10',
  pulse: 'M1.5 8h3L6.5 3l3 10 2-5h3',
  rocket: 'M6 10C6 5 9 2.5 13.5 2.5 13.5 7 11 10 6 10M6.7 6.5H4L2.5 9H6M9.5 9.3V12L7 13.5V10M4.3 11.7l-1.8 1.8',
  search: 'M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9M10.5 10.5l3 3',
  selector: 'M5 6l3-3 3 3M5 10l3 3 3-3',
  shield: 'M8 2l5 1.8V8c0 3-2.3 5-5 6-2.7-1-5-3-5-6V3.8z',
  trash: 'M3 4.5h10M6.5 4.5v-2h3v2M4.3 4.5l.6 9h6.2l.6-9',
  undo: 'M5.5 3l-3 3 3 3M2.5 6H10a3.5 3.5 0 0 1 0 7H7',
  upload: 'M8 10V2.5M5 5.5l3-3 3 3M3 13h10',
  user: 'M8 2.5a2.5 2.5 0 1 0 0 5 2.5 2.5 0 0 0 0-5M3 13.5c.5-4.5 9.5-4.5 10 0',
};

/** @typedef {keyof typeof PATHS} IconName */

/** @param {IconName} name */
export function icon(name) {
  return svg('svg', { 'class': `icon icon-${name}`, 'viewBox': '0 0 16 16', 'aria-hidden': 'true' },
    svg('path', { d: PATHS[name] }));
}
