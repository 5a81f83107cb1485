// The undo history of a text. The browser's built-in history is lost whenever a script changes the text.

const MAX_STEPS = 500;
/** The oldest steps are dropped when the history holds more characters than this. */
const MAX_CHARACTERS = 16 * 2 ** 20;

/**
 * One edit: the text `added` replaced the text `removed` at the offset `at`.
 * @typedef {{at: number, removed: string, added: string}} Step
 */

/**
 * Returns the one replacement that turns `before` into `after`.
 * @param {string} before
 * @param {string} after
 * @returns {Step}
 */
function stepBetween(before, after) {
  const limit = Math.min(before.length, after.length);
  let at = 0;
  let tail = 0;
  while (at < limit && before.charCodeAt(at) === after.charCodeAt(at)) at++;
  while (at + tail < limit && before.charCodeAt(before.length - 1 - tail) === after.charCodeAt(after.length - 1 - tail)) {
    tail++;
  }
  // Clone the slices, because a slice would keep the whole text in memory.
  return structuredClone({
    at, removed: before.slice(at, before.length - tail), added: after.slice(at, after.length - tail)
  });
}

export class UndoHistory {
  /** @type {Step[]} */
  done = [];
  /** @type {Step[]} */
  undone = [];
  // Whether typing may extend the last step.
  typing = false;

  /** @param {string} text */
  constructor(text) {
    this.text = text;
  }

  /** Notes that the text changed. The letters of one word are one step. @param {string} text @param {boolean} typed */
  record(text, typed) {
    if (text === this.text) return;
    const step = stepBetween(this.text, text);
    const last = this.done.at(-1);
    // Extend the last step if the user keeps typing at its end. White space or a deletion starts a new step.
    const keepsTyping = typed && this.typing && !step.removed && /\S/.test(step.added);
    const followsLast = last && step.at === last.at + last.added.length;
    if (keepsTyping && followsLast) last.added += step.added;
    else this.done.push(step);
    this.text = text;
    this.typing = typed;
    this.undone = [];
    this.dropOldSteps();
  }

  /** Keeps the newest steps that fit MAX_STEPS and MAX_CHARACTERS. */
  dropOldSteps() {
    let kept = 0;
    let characters = 0;
    for (let i = this.done.length - 1; i >= 0 && kept < MAX_STEPS; i--) {
      characters += this.done[i].removed.length + this.done[i].added.length;
      if (characters > MAX_CHARACTERS) break;
      kept++;
    }
    this.done.splice(0, this.done.length - kept);
  }

  /** Returns the step that undoes a change (if `back`) or redoes one, for the caller to apply. @param {boolean} back */
  move(back) {
    const [from, to] = back ? [this.done, this.undone] : [this.undone, this.done];
    const last = from.pop();
    if (!last) return undefined;
    // Invert the step. `undone` holds inverted steps, so inverting one again redoes the edit.
    const step = { at: last.at, removed: last.added, added: last.removed };
    to.push(step);
    this.text = this.text.slice(0, step.at) + step.added + this.text.slice(step.at + step.removed.length);
    this.typing = false;
    return step;
  }
}
