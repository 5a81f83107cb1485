// Keeps state for each entry of the browser's history, so that Back and a reload restore the view.

const SAVE_DELAY_MS = 150;

/** @param {string} name @returns {any} */
export const visitState = (name) => history.state?.[name];

/** @param {string} name @param {unknown} value */
export function setVisitState(name, value) {
  history.replaceState({ ...history.state, [name]: value }, '');
}

/** Active only while restoreScroll is at work. During that time, scrolling must not overwrite the saved position. */
let restoring = new AbortController();

/** Records the scroll position of each entry. */
export function trackScroll() {
  history.scrollRestoration = 'manual';
  restoring.abort();
  let timer = 0;
  const save = () => restoring.signal.aborted && setVisitState('scroll', scrollY);
  addEventListener('scroll', () => {
    clearTimeout(timer);
    timer = setTimeout(save, SAVE_DELAY_MS);
  });
  addEventListener('hashchange', () => clearTimeout(timer));
  addEventListener('click', save, { capture: true });
}

/** Restores the saved scroll position. It retries as the page grows, until it succeeds or the user interacts. */
export function restoreScroll() {
  restoring.abort();
  const top = visitState('scroll') ?? 0;
  scrollTo(0, top);
  if (top === 0) return;
  const controller = new AbortController();
  restoring = controller;
  const observer = new ResizeObserver(() => {
    scrollTo(0, top);
    if (Math.abs(scrollY - top) < 1) controller.abort();
  });
  observer.observe(document.body);
  controller.signal.addEventListener('abort', () => observer.disconnect());
  for (const type of ['wheel', 'pointerdown', 'keydown']) {
    addEventListener(type, () => controller.abort(), { signal: controller.signal });
  }
}
