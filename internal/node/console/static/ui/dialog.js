import { thisCluster } from '../lib/cluster.js';
import { fill, h } from '../lib/dom.js';
import { Problem } from '../lib/problem.js';
import { bidiText, button, problemNotice } from './parts.js';
/** @import {Child} from '../lib/dom.js' */

/** Returns a line with the cluster's name. Dialogs repeat the name because they cover the top bar. */
export const clusterLine = () => h('p', { class: 'muted small cluster-name' }, 'Cluster: ', bidiText(thisCluster()));

/**
 * Lets a dialog outlast a change of access, which closes all others. The dialog must show no value of a key.
 * @param {HTMLDialogElement} dialog
 */
export function keepOpen(dialog) {
  dialog.classList.add('keeps-open');
  return dialog;
}

/**
 * Opens a modal form. It closes when the action succeeds, and shows the error otherwise. If the node refuses the
 * action as harmful, a second button repeats it with `force`, the rejection's digest.
 * @param {string} title
 * @param {Child} content
 * @param {{label: string, danger?: boolean, run: (force?: string) => unknown}} [action]
 */
export function openDialog(title, content, action) {
  const failure = h('div', { role: 'alert' });
  const confirm = h('button', { class: action?.danger ? 'primary danger' : 'primary' }, action?.label);
  const close = () => dialog.close();

  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    run();
  }

  /** @param {string} [force] */
  async function run(force) {
    if (confirm.ariaDisabled) return;
    confirm.ariaDisabled = 'true';
    try {
      await action?.run(force);
      close();
    } catch (error) {
      const problem = Problem.from(error);
      // 412 means that the write's condition, such as an expected revision, no longer holds.
      if (problem.status === 412) {
        problem.message = 'Another write came first, so this request changed nothing. Cancel and review the current state.';
      }
      fill(failure, problemNotice(problem,
        problem.outcome === 'unknown' && h('p', {}, 'The request may have been applied. It is safe to repeat.'),
        problem.digest && button(`${action?.label} anyway`, () => run(problem.digest), 'danger')));
      failure.scrollIntoView({ block: 'nearest' });
    }
    confirm.ariaDisabled = null;
  }

  function onclose() {
    removeEventListener('hashchange', close);
    dialog.remove();
  }

  const dialog = h('dialog', { 'aria-label': title, onclose },
    h('form', { class: 'stack', onsubmit }, h('h2', {}, title), content, failure, action && clusterLine(),
      h('div', { class: 'row end' }, button(action ? 'Cancel' : 'Close', close), action && confirm)));
  addEventListener('hashchange', close);
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}
