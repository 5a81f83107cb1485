// The tour's playground. The page keeps the list of the visitor's actions, and the node replays it for each request.
import { fill, h } from '../lib/dom.js';
import { getPlay } from './data.js';

/** @import {Moment} from './data.js' */
/** @import {Player} from './player.js' */

/**
 * Returns the controls with which the visitor acts on a simulated cluster. `opening` is its initial state.
 * @param {Player} player
 * @param {Moment} opening
 * @param {number} maxActions
 */
export function playground(player, opening, maxActions) {
  /** @type {string[]} */
  let actions = [];
  let latest = opening;
  let chosen = 0;
  let busy = false;
  const member = () => latest.members[chosen];
  const down = () => member().role === 'Down';
  const split = () => latest.members.some(({ side }) => side);
  // Whether the chosen member is on a minority side of a network partition.
  const cutOff = () => 2 * latest.members.filter(({ side }) => side === member().side).length < latest.members.length;
  const problem = h('p', { class: 'tour-problem', role: 'alert' });
  const autoWait = h('input', { type: 'checkbox', checked: true });
  /** Each function refreshes one button's label and state. @type {(() => void)[]} */
  const updates = [];
  const update = () => updates.forEach((one) => one());

  /** Runs an action, such as "heal", on the node, and plays the resulting moments. @param {string} action */
  async function act(action) {
    const next = autoWait.checked && !action.startsWith('wait') ? [action, 'wait 400'] : [action];
    if (actions.length + next.length > maxActions) {
      throw new Error(`A session has at most ${maxActions} actions and waits. Start over to go on.`);
    }
    const { moments } = await getPlay(actions, next);
    if (!element.isConnected) return;
    actions.push(...next);
    latest = moments[moments.length - 1];
    // The first moment repeats the state before the action, which the player already has.
    player.append(moments.slice(1));
  }

  async function startOver() {
    actions = [];
    latest = opening;
    player.load([opening], 0);
  }

  /**
   * Returns a button that runs an action, unless another is running. `text` and `possible` are evaluated again at
   * each update.
   * @param {() => string} text
   * @param {() => Promise<void>} run
   * @param {() => boolean} [possible]
   */
  function button(text, run, possible = () => true) {
    const control = h('button', { async onclick() {
      if (busy || !possible()) return;
      busy = true;
      update();
      await run().then(() => fill(problem), (error) => fill(problem, error.message));
      busy = false;
      update();
    } });
    updates.push(() => fill(control, text()).setAttribute('aria-disabled', String(busy || !possible())));
    return control;
  }

  const onMember = (/** @type {string} */ verb) => act(`${verb} ${member().name}`);
  const element = h('section', { class: 'tour-actions', 'aria-label': 'Actions' },
    h('div', { class: 'row' },
      h('div', { class: 'tour-choice', role: 'radiogroup', 'aria-label': 'Member' },
        opening.members.map(({ name }, i) => h('label', {},
          h('input', { type: 'radio', name: 'tour-member', checked: i === 0, onchange() { chosen = i; update(); } }),
          name))),
      button(() => 'Write', () => onMember('write'), () => !down()),
      button(() => down() ? 'Restart' : 'Crash', () => onMember(down() ? 'restart' : 'crash')),
      button(() => cutOff() ? 'Reconnect' : 'Cut off', () => onMember('cut')),
      button(() => member().slowDisk ? 'Fast disk' : 'Slow disk', () => onMember(member().slowDisk ? 'fast' : 'slow'))),
    h('div', { class: 'row' },
      button(() => 'Heal', () => act('heal'), split),
      button(() => 'Wait 100 ms', () => act('wait 100')),
      h('label', { class: 'row small' }, autoWait, 'Wait 400 ms after each action'),
      button(() => 'Start over', startOver)),
    problem);
  update();
  return element;
}
