// The drawer in which the user reviews pending changes, and publishes the ticked ones as one transaction.
import { fill, h, refill } from '../lib/dom.js';
import { childController, on } from '../lib/events.js';
import { count } from '../lib/format.js';
import { Problem } from '../lib/http.js';
import { checkItems, publishItems } from '../lib/publish.js';
import { readStorage, writeStorage } from '../lib/storage.js';
import { readKeys } from '../lib/store.js';
import { reloadLosesValues, restoreContents, setTicked, trayItems, unstage } from '../lib/tray.js';
import { sameEntry, sameValue } from '../lib/value.js';
import { clusterLine, openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { button, field, notice, problemNotice, toast } from '../ui/parts.js';
import { signIn } from '../ui/signin.js';
import { channelLink } from './rollout-summary.js';
import { affectedChannels, announceWrite } from './running.js';
import { itemCard } from './tray-item.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Finding} from '../lib/publish.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Item} from '../lib/tray.js' */
/** @import {Review} from '../ui/tray.js' */

/**
 * The result of a check. `theirs` has the current entry of each key with a conflict. The readers of `channels` get
 * the write only through a rollout.
 * @typedef {{accepted: boolean, findings: Finding[], theirs: Map<string, Entry | null>,
 *   channels: Channel[]}} CheckResult
 */

/**
 * Opens the drawer for a namespace, or for another one if this one has no changes. `only` lists the keys to tick.
 * @param {string} namespace
 * @param {Review} review
 */
export function showTray(namespace, { message, only }) {
  const openedNamespace = trayItems(namespace)[0]?.namespace ?? trayItems()[0]?.namespace;
  if (!openedNamespace || document.querySelector('dialog.drawer')) return;
  if (only) setTicked(trayItems(openedNamespace), ({ key }) => only.includes(key));
  new Drawer(openedNamespace).open(message);
}

class Drawer {
  // Aborts when the drawer closes.
  lifetime = new AbortController();
  // Aborts when the items change, which makes a running check obsolete.
  checking = new AbortController();
  /** @type {WeakMap<Item, ReturnType<typeof itemCard>>} */
  cards = new WeakMap();
  /** The check result that the drawer shows. @type {CheckResult | undefined} */
  checkResult;
  /** The items that are being published, if any. @type {Item[] | undefined} */
  publishing;
  // The user's earlier message, which a revert or restore replaced. It is restored after publishing.
  previousMessage = '';
  namespaces = h('div', { class: 'row' });
  list = h('div', { class: 'stack drawer-body' });
  status = h('div', { role: 'status', class: 'stack tight' });
  message = h('input', {
    placeholder: 'Why are you making this change?', maxlength: 250, autocomplete: 'off', autofocus: true,
    oninput: () => this.saveMessage()
  });
  summary = h('span', { class: 'muted small' });
  /**
   * The Publish button. When the check finds errors it stops being a submit button, and then handles its own click.
   * @type {HTMLButtonElement}
   */
  confirm = h('button', { class: 'primary', onclick: (event) => this.confirm.type === 'button' && this.submit(event) },
    'Publish');

  /** @param {string} namespace */
  constructor(namespace) {
    this.namespace = namespace;
    const close = h('button', {
      'type': 'button', 'class': 'quiet', 'aria-label': 'Close', 'onclick': () => this.close()
    }, icon('close'));
    this.dialog = h('dialog', { 'class': 'drawer', 'aria-label': 'Review changes', 'onclose': () => this.close() },
      h('header', { class: 'row' }, h('h2', {}, 'Review changes'), this.namespaces, close),
      this.list,
      h('form', { class: 'stack tight', onsubmit: (event) => this.submit(event) },
        this.status,
        field('Message', this.message),
        clusterLine(),
        h('div', { class: 'row' }, this.summary, button('Discard all', () => this.discard(), 'quiet'), this.confirm)));
  }

  /**
   * Shows the drawer. A revert or restore passes its own `message`, which replaces the saved one.
   * @param {string} [message]
   */
  open(message) {
    const { signal } = this.lifetime;
    const savedMessage = readStorage(`message.${this.namespace}`) ?? '';
    this.message.value = message ?? savedMessage;
    // Unticked items stay in the tray, and will need the saved message later. Items with `overwrites` don't count:
    // they are parts of a revert that start unticked because they would undo a later change.
    if (message && trayItems(this.namespace).some(({ skipped, overwrites }) => skipped && !overwrites)) {
      this.previousMessage = savedMessage;
    }
    this.saveMessage();
    // Redraw when the tray changes. But it also notifies when it merely learns that a key is sensitive, and update
    // would then cancel a Publish of the same items.
    on('tray', () => {
      if (!this.isPublishingTicked()) this.update();
    }, signal);
    on('token', () => this.update(), signal);
    addEventListener('hashchange', () => this.close(), { signal });
    document.body.append(this.dialog);
    this.dialog.showModal();
    this.update();
  }

  close() {
    this.lifetime.abort();
    this.dialog.close();
    this.dialog.remove();
  }

  saveMessage() {
    writeStorage(`message.${this.namespace}`, this.message.value);
  }

  // The items to publish: those whose checkbox is ticked, and whose value no reload has dropped.
  get ticked() {
    return trayItems(this.namespace).filter(({ skipped, value }) => !skipped && value !== undefined);
  }

  // Reports whether exactly the ticked items are being published.
  isPublishingTicked() {
    const { publishing, ticked } = this;
    return publishing?.length === ticked.length && ticked.every((item, i) => item === publishing[i]);
  }

  // Redraws and rechecks the items. It closes the drawer if none is left.
  async update() {
    const items = trayItems(this.namespace);
    if (items.length === 0) {
      writeStorage(`message.${this.namespace}`, '');
      return this.close();
    }
    const names = [...new Set(trayItems().map(({ namespace }) => namespace))];
    refill(this.namespaces, names.map((name) => h('button', {
      'type': 'button', 'class': 'chip', 'aria-pressed': String(name === this.namespace),
      'onclick': () => this.switchTo(name),
    }, `${name} · ${trayItems(name).length}`)));
    this.checking.abort();
    this.checking = childController(this.lifetime.signal);
    const { signal } = this.checking;
    this.checkResult = undefined;
    // A stripped item was saved without its possibly sensitive contents, so fetch them again.
    for (const item of items.filter(({ stripped }) => stripped)) {
      // Stop only for an error that a retry or a sign-in can fix. Others, such as a pruned version, affect just one
      // item.
      const problem = await restoreContents(item).catch(Problem.from);
      if (problem?.retryable || problem?.status === 401) return this.fail(problem);
    }
    if (signal.aborted) return undefined;
    this.draw();
    return this.check(signal).catch((error) => {
      if (!signal.aborted) this.fail(error);
    });
  }

  /** @param {string} name */
  switchTo(name) {
    this.close();
    showTray(name, {});
  }

  /**
   * Checks the ticked items on the node, and sets and shows checkResult. If the store already has some of the
   * changes, it removes those from the tray instead, which starts a new check.
   * @param {AbortSignal} signal
   */
  async check(signal) {
    const { ticked } = this;
    if (ticked.length === 0) return;
    const [{ accepted, findings = [] }, { channels }] = await Promise.all([
      checkItems(ticked, signal),
      affectedChannels(this.namespace, ticked.map(({ key }) => key), signal).catch(() => ({ channels: [] })),
    ]);
    const theirs = await readConflicts(this.namespace, ticked, findings);
    if (signal.aborted) return;
    // An earlier attempt may have been applied without a reply.
    const alreadyStored = ticked.filter(({ key, value }) => theirs.has(key) && sameValue(theirs.get(key), value));
    if (alreadyStored.length > 0) {
      toast(`The store already has ${count(alreadyStored.length, 'change')} of the tray`);
      unstage(this.namespace, ...alreadyStored.map(({ key }) => key));
      return;
    }
    this.checkResult = { accepted: accepted && theirs.size === 0, findings, theirs, channels };
    this.draw();
    this.list.querySelector('.notice.danger')?.scrollIntoView({ block: 'nearest' });
  }

  draw() {
    this.drawCards();
    this.drawFooter();
  }

  drawCards() {
    const { checkResult } = this;
    const elements = trayItems(this.namespace).map((item) => {
      const card = this.cards.get(item) ?? itemCard(item, () => this.close());
      this.cards.set(item, card);
      card.annotate(checkResult?.findings.filter(({ key }) => key === item.key) ?? [],
        checkResult?.theirs.get(item.key));
      return card.element;
    });
    // Refilling the list drops the keyboard focus, so do it only if the cards have changed.
    const shown = this.list.children;
    if (elements.length !== shown.length || elements.some((element, i) => element !== shown[i])) {
      const focused = this.list.contains(document.activeElement);
      fill(this.list, elements);
      if (focused) this.message.focus();
    }
  }

  // Draws the check's result and the Publish button.
  drawFooter() {
    const { checkResult, ticked } = this;
    // `accepted` means that the store would take the write. It can be true despite errors that affect only readers,
    // and the user may then publish anyway.
    const hasErrors = checkResult?.findings.some(isError);
    const mayOverride = Boolean(hasErrors && checkResult?.accepted);
    fill(this.summary, `${count(ticked.length, 'key')} in one revision`);
    fill(this.confirm, mayOverride ? 'Publish anyway' : 'Publish');
    // With errors, use a plain button, so that Enter in the message field doesn't press "Publish anyway".
    this.confirm.type = hasErrors ? 'button' : 'submit';
    this.confirm.classList.toggle('danger', mayOverride);
    this.confirm.ariaDisabled = String(ticked.length === 0 || checkResult?.accepted === false);
    fill(this.status,
      ticked.length === 0 ? h('p', { class: 'muted' }, 'Tick the keys to publish.') : checkSummary(checkResult),
      checkResult?.channels.map((channel) => channelNotice(this.namespace, channel)),
      reloadLosesValues() && h('p', { class: 'muted small' },
        'A reload drops values that are sensitive, or too large for the browser to store.'));
  }

  /** Shows an error, with a button to sign in or to check again. @param {unknown} error @param {string} [advice] */
  fail(error, advice) {
    const problem = Problem.from(error);
    const remedy = problem.status === 401 ? button('Sign in', signIn) : button('Check again', () => this.update());
    fill(this.status, problemNotice(problem, advice && h('p', {}, advice), remedy));
  }

  /**
   * Handles the Publish button. It ignores a second press while the first is being published.
   * @param {Event} event
   */
  async submit(event) {
    event.preventDefault();
    if (this.publishing || this.confirm.ariaDisabled === 'true') return;
    this.publishing = this.ticked;
    try {
      // Only "Publish anyway" arrives as a click. An ordinary Publish arrives as the form's submit event.
      await this.publish({ despiteErrors: event.type === 'click' });
    } finally {
      this.publishing = undefined;
    }
  }

  /**
   * Checks the ticked items again, and publishes them unless the check found something new.
   * @param {{despiteErrors: boolean}} options whether the user pressed Publish anyway
   */
  async publish({ despiteErrors }) {
    const { signal } = this.checking;
    const shownFindings = JSON.stringify(this.checkResult?.findings ?? []);
    try {
      await this.check(signal);
    } catch (error) {
      if (!signal.aborted) this.fail(error, 'Nothing was published. The tray keeps your changes.');
      return;
    }
    const { checkResult, ticked } = this;
    // Stop if the items have changed, or the store would refuse them.
    if (signal.aborted || !checkResult?.accepted) return;
    // The user must see new findings first. The drawer now shows them, so the next press can publish.
    const { findings } = checkResult;
    if (findings.length > 0 && JSON.stringify(findings) !== shownFindings) return;
    if (!despiteErrors && findings.some(isError)) return;

    fill(this.status, h('p', { class: 'muted' }, 'Publishing…'));
    const result = await publishItems(ticked, this.message.value).catch(Problem.from);
    if (result instanceof Problem) {
      // 412 means that a key has changed since the check. A new check shows the conflict.
      if (result.status === 412) this.update();
      else {
        this.fail(result, result.outcome === 'unknown'
          ? 'The write may have been applied. Publishing again is safe.'
          : 'Nothing was published. The tray keeps your changes.');
      }
      return;
    }
    this.finishPublishing(ticked, result);
  }

  /** Closes the drawer, and removes the published items. @param {Item[]} published @param {number} revision */
  finishPublishing(published, revision) {
    this.close();
    writeStorage(`message.${this.namespace}`, this.previousMessage);
    // The user may have closed the drawer and changed a key again in the meantime.
    const unchanged = trayItems(this.namespace).filter((item) => published.includes(item));
    unstage(this.namespace, ...unchanged.map(({ key }) => key));
    // When given a reason, announceWrite may offer a rollout action that gets the rollback to a channel's readers.
    const isRollback = published.some(({ kind }) => kind === 'revert' || kind === 'restore');
    const reason = isRollback ? this.message.value : undefined;
    const changes = published.map(({ key, base }) => ({ key, before: base }));
    const successMessage = `Published ${count(published.length, 'key')} as revision ${revision}`;
    announceWrite(this.namespace, changes, successMessage, reason);
  }

  discard() {
    const keys = trayItems(this.namespace).map(({ key }) => key);
    openDialog(`Discard ${count(keys.length, 'change')}?`, h('p', {}, 'The stored values stay as they are.'),
      { label: 'Discard', danger: true, run: () => unstage(this.namespace, ...keys) });
  }
}

/**
 * Returns the current entry of each key that no longer equals its `base`, the entry that the user saw. The node's
 * check isn't enough: it reports only the first conflict, and compares only revisions, which a re-created cluster
 * reuses.
 * @param {string} namespace @param {Item[]} items @param {Finding[]} findings of the node's check
 */
async function readConflicts(namespace, items, findings) {
  // A new key has no base, and is read only if the node has reported a conflict.
  const conflictReported = findings.some(({ kind }) => kind === 'conflict');
  const toRead = conflictReported ? items : items.filter(({ base }) => base);
  const current = await readKeys(namespace, toRead.map(({ key }) => key));
  /** @type {Map<string, Entry | null>} */
  const conflicts = new Map();
  for (const [i, entry] of current.entries()) {
    if (!sameEntry(entry, toRead[i].base)) conflicts.set(toRead[i].key, entry);
  }
  return conflicts;
}

/** @param {Finding} finding */
const isError = ({ severity }) => severity === 'error';

/** Warns that a channel's readers won't get the write. @param {string} namespace @param {Channel} channel */
function channelNotice(namespace, channel) {
  return notice('warn', `Publishing doesn't reach the readers of channel ${channel.name}`,
    h('p', {}, 'It changes the stored keys. The readers ',
      channel.stable ? `keep ${channel.stable}` : 'wait', ' until ',
      h('a', { href: channelLink(namespace, channel) }, 'a rollout or an undo'), '.'));
}

/** Sums up a check in one line, followed by the findings that belong to no key. @param {CheckResult} [checkResult] */
function checkSummary(checkResult) {
  if (!checkResult) return h('p', { class: 'checks muted' }, icon('clock'), 'Checking…');
  const { tone, text } = verdictOf(checkResult);
  const generalFindings = checkResult.findings.filter(({ key }) => !key);
  return [
    h('p', { class: `checks ${tone}` }, icon(tone === 'ok' ? 'check' : 'alert'), text),
    ...generalFindings.map((finding) => notice(isError(finding) ? 'danger' : 'warn', finding.message)),
  ];
}

/** Returns the colour and text for the worst outcome of a check. @param {CheckResult} checkResult */
function verdictOf({ accepted, findings }) {
  if (!accepted) return { tone: 'danger', text: "This can't be published. Fix or untick the marked keys." };
  const errors = findings.filter(isError).length;
  if (errors > 0) {
    return {
      tone: 'danger',
      text: `${count(errors, 'error')}. The store would accept this, but readers may fail. Only the button publishes it.`
    };
  }
  if (findings.length > 0) return { tone: 'warn', text: `${count(findings.length, 'warning')}. See the marked keys.` };
  return { tone: 'ok', text: 'Checks passed: syntax, schemas, renders, quotas and conflicts.' };
}
