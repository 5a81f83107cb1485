// Starts the console and shows the view that the address names.
import { byID, fill, h } from './lib/dom.js';

let unmount = () => {};

async function show() {
  const [, view, chapter] = location.hash.split('/');
  const page = h('div', { class: 'page' });
  unmount();
  fill(byID('main'), page);
  if (view !== 'tour') return;
  const tour = await import(`./${view}/tour.js`);
  unmount = tour.mount(page, { chapter: Number(chapter) || undefined });
}

addEventListener('hashchange', show);
show();
