// The diff between two releases, or between a release and the live keys.
import { h } from '../lib/dom.js';
import { readChanges } from '../lib/releases.js';
import { link } from '../lib/route.js';
import { changeCard } from '../ui/change.js';
import { pagedList } from '../ui/list.js';
import { bidiText, byline, emptyState } from '../ui/parts.js';
/** @import {Child} from '../lib/dom.js' */
/** @import {Sides} from '../lib/releases.js' */

/**
 * Returns a paged list of diffs. `onEnd` is called once the last page has loaded.
 * @param {{namespace: string, signal: AbortSignal}} context
 * @param {Sides} sides
 * @param {{empty?: Child, onEnd?: () => void}} [options]
 */
export function releaseChanges({ namespace, signal }, sides, { empty, onEnd } = {}) {
  /**
   * `sides.from` and `sides.to` name releases. Without `to`, the diff leads to the keys as they are stored now.
   * @type {[string, string]}
   */
  const labels = [sides.from ?? '', sides.to ?? 'Live keys'];
  return pagedList(signal, {
    style: 'stack',
    async load(cursor) {
      const page = await readChanges(namespace, sides, cursor, signal);
      if (!page.next) onEnd?.();
      return page;
    },
    id: ({ key, before, after }) => `${before?.revision} ${after?.revision} ${key}`,
    row: (change) => h('li', {}, changeCard({ ...change, namespace }, [
      h('a', { class: 'mono', href: link('keys', namespace, change.key) }, bidiText(change.key)),
      change.after?.by && h('span', { class: 'muted small changed-by' }, byline(change.after.by)),
    ], { labels })),
    empty: empty ?? h('div', { class: 'card' },
      emptyState('check', 'No differences', 'Both sides have the same values.')),
  });
}
