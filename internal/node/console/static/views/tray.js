// The drawer in which the user reviews pending changes, and publishes the ticked ones as one transaction.
import { fill, h, refill } from '../lib/dom.js';
import { childController, on } from '../lib/events.js';
import { count } from '../lib/format.js';
import { get } from '../lib/http.js';
import { Problem } from '../lib/problem.js';
import { checkItems, isHarm, publishItems } from '../lib/publish.js';
import { may } from '../lib/rights.js';
import { session, tokenHasEnded } from '../lib/session.js';
import { readKeys } from '../lib/store.js';
import { storedValue } from '../lib/transaction.js';
import { edits, restoreContents, settledCaller } from '../lib/tray.js';
import { sameEntry, sameValue } from '../lib/value.js';
import { clusterLine, openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { button, field, notice, problemNotice, toast } from '../ui/parts.js';
import { signIn } from '../ui/signin.js';
import { channelLink } from './rollout-summary.js';
import { affectedChannels, announceWrite } from './running.js';
import { itemCard } from './tray-item.js';
import { environmentPreviews } from './tray-preview.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Finding} from '../lib/publish.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Item} from '../lib/edit-store.js' */
/** @import {Caller} from '../lib/rights.js' */

/**
 * The result of a check. `theirs` has the current entry of each key with a conflict. The readers of `channels` get
 * the write only through a rollout.
 * @typedef {{accepted: boolean, findings: Finding[], theirs: Map<string, Entry | null>,
 *   channels: Channel[]}} CheckResult
 */

/** Opens the drawer for a namespace, or for another one if this one has no changes. @param {string} namespace */
export function showTray(namespace) {
  const [first] = [...edits.items(namespace), ...edits.items()];
  if (first && !document.querySelector('dialog.drawer')) new Drawer(first.namespace).open();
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
  /** The user's permissions in the namespace, once they are known. @type {Caller | undefined} */
  caller;
  /** What each environment gets from the ticked items, once they are checked. @type {HTMLElement | undefined} */
  previews;
  // Whether the footer shows an error instead of the check result.
  showsFailure = false;
  namespaces = h('div', { class: 'row' });
  list = h('div', { class: 'stack drawer-body' });
  status = h('div', { role: 'status', class: 'stack tight' });
  /** @type {HTMLInputElement} */
  message = h('input', {
    placeholder: 'Why are you making this change?', maxlength: 250, autocomplete: 'off', autofocus: true,
    oninput: () => edits.setMessage(this.namespace, this.message.value)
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

  open() {
    const { signal } = this.lifetime;
    // Redraw when the tray changes. But it also notifies when it merely learns that a key is sensitive, and update
    // would then cancel a Publish of the same items.
    on('tray', () => {
      if (!this.isPublishingTicked()) this.update();
    }, signal);
    let seen = this.sessionState;
    const followSession = () => {
      const previous = seen;
      seen = this.sessionState;
      if (previous.isCovered !== seen.isCovered) this.update();
      if (!seen.isCovered && (previous.isCovered || previous.revision !== seen.revision)) this.followStore();
    };
    on('token', followSession, signal);
    on('session', followSession, signal);
    addEventListener('hashchange', () => this.close(), { signal });
    document.body.append(this.dialog);
    this.dialog.showModal();
    this.followStore();
    this.update();
  }

  close() {
    this.lifetime.abort();
    this.dialog.close();
    this.dialog.remove();
  }

  // The drawer shows no value while the token has ended, or while a new one is being checked.
  get sessionState() {
    return { isCovered: tokenHasEnded() || !settledCaller(), revision: session.revision };
  }

  // Hides the values that the user may no longer read, or that have become sensitive. Also shows a new conflict.
  async followStore() {
    const { namespace } = this;
    const caller = await get('whoami', { namespace }).catch(() => this.caller);
    const readable = () => edits.items(namespace).filter((item) => item.base && this.mayRead(item));
    const before = readable().length;
    this.caller = caller;
    if (readable().length !== before) {
      this.cards = new WeakMap();
      this.previews = undefined;
      this.draw();
    }
    const { checkResult } = this;
    const items = edits.items(namespace).filter(({ key }) => !caller || may(caller, 'read', key));
    // The reply's headers name the sensitive prefixes.
    const current = await readKeys(namespace, items.map(({ key }) => key), false).catch(() => []);
    // A recheck must not replace the message about a failed Publish.
    if (!checkResult || checkResult !== this.checkResult || this.publishing || this.showsFailure) return;
    const isOutdated = current.some((entry, i) => {
      const { key, base, skipped, value } = items[i];
      const checked = checkResult.theirs.has(key) ? checkResult.theirs.get(key) : base;
      return !skipped && value !== undefined && entry?.revision !== checked?.revision;
    });
    if (isOutdated) this.update();
  }

  /** @param {Item} item */
  mayRead({ key, base }) {
    return !base || !this.caller || may(this.caller, 'read', key);
  }

  get ticked() {
    return edits.ticked(this.namespace);
  }

  // Reports whether exactly the ticked items are being published.
  isPublishingTicked() {
    const { publishing, ticked } = this;
    return publishing?.length === ticked.length && ticked.every((item, i) => item === publishing[i]);
  }

  // Redraws and rechecks the items. It closes the drawer if none is left.
  async update() {
    const items = edits.items(this.namespace);
    if (items.length === 0 && !this.sessionState.isCovered) return this.close();
    const message = edits.message(this.namespace);
    if (this.message.value !== message) this.message.value = message;
    const names = [...new Set(edits.items().map(({ namespace }) => namespace))];
    refill(this.namespaces, names.map((name) => h('button', {
      'type': 'button', 'class': 'chip', 'aria-pressed': String(name === this.namespace),
      'onclick': () => this.switchTo(name),
    }, `${name} · ${edits.items(name).length}`)));
    this.checking.abort();
    this.checking = childController(this.lifetime.signal);
    const { signal } = this.checking;
    this.checkResult = undefined;
    this.previews = undefined;
    if (this.sessionState.isCovered) return this.draw();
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
    showTray(name);
  }

  /**
   * Checks the ticked items on the node, and sets and shows checkResult. If the store already has some of the
   * changes, it removes those from the tray instead, which starts a new check.
   * @param {AbortSignal} signal
   */
  async check(signal) {
    const { ticked } = this;
    if (ticked.length === 0) return;
    const [{ accepted, findings = [] }, { viewScope, channels }] = await Promise.all([
      checkItems(ticked, signal),
      affectedChannels(this.namespace, ticked.map(({ key }) => key), signal)
        .catch(() => ({ viewScope: undefined, channels: [] })),
    ]);
    const theirs = await readConflicts(this.namespace, ticked, findings);
    if (signal.aborted) return;
    // An earlier attempt may have been applied without a reply.
    const alreadyStored = ticked.filter((item) => theirs.has(item.key) && sameValue(theirs.get(item.key), storedValue(item)));
    if (alreadyStored.length > 0) {
      toast(`The store already has ${count(alreadyStored.length, 'change')} of the tray`);
      edits.markPublished(alreadyStored, ({ key }) => theirs.get(key)?.revision ?? 0);
      return;
    }
    this.checkResult = { accepted: accepted && theirs.size === 0, findings, theirs, channels };
    this.previews ??= viewScope && environmentPreviews(viewScope, ticked, channels);
    this.draw();
    this.list.querySelector('.notice.danger')?.scrollIntoView({ block: 'nearest' });
  }

  draw() {
    if (this.sessionState.isCovered) {
      fill(this.list, h('p', { class: 'muted' }, 'The tray keeps your changes, and shows them once you are signed in.'));
      fill(this.status, button('Sign in', signIn));
      this.confirm.ariaDisabled = 'true';
      this.cards = new WeakMap(); // They may have revealed values.
      return;
    }
    this.drawCards();
    this.drawFooter();
  }

  drawCards() {
    const { checkResult } = this;
    /** @type {HTMLElement[]} */
    const elements = edits.items(this.namespace).map((item) => {
      const card = this.cards.get(item) ?? itemCard(item, () => this.close(), this.mayRead(item));
      this.cards.set(item, card);
      card.annotate(checkResult?.findings.filter(({ key }) => key === item.key) ?? [],
        checkResult?.theirs.get(item.key));
      return card.element;
    });
    if (this.previews) elements.push(this.previews);
    // Moving a card drops its keyboard focus, so only add and remove.
    const hadFocus = this.list.contains(document.activeElement);
    for (const old of [...this.list.children]) if (!elements.some((element) => element === old)) old.remove();
    for (const [i, element] of elements.entries()) {
      if (element !== this.list.children[i]) this.list.insertBefore(element, this.list.children[i]);
    }
    if (hadFocus && !this.list.contains(document.activeElement)) this.message.focus();
  }

  // Draws the check's result and the Publish button.
  drawFooter() {
    const { checkResult, ticked } = this;
    this.showsFailure = false;
    // `accepted` can be true despite errors that affect only readers, and the user may then publish anyway.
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
      edits.reloadLosesValues && h('p', { class: 'muted small' },
        'A reload drops values that are sensitive, or too large for the browser to store.'));
  }

  /** Shows an error, with a button to sign in or to check again. @param {unknown} error @param {string} [advice] */
  fail(error, advice) {
    const problem = Problem.from(error);
    this.showsFailure = true;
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
    const result = await publishItems(ticked, this.message.value, findings.some(isHarm)).catch(Problem.from);
    if (result instanceof Problem) {
      // A key has changed since the check. A new check shows the conflict or the harm.
      if (result.status === 412 || result.code === 'harmful_change') this.update();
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
    edits.markPublished(published, () => revision);
    // When given a reason, announceWrite may offer a rollout action that gets the rollback to a channel's readers.
    const isRollback = published.some(({ messages }) => messages);
    const reason = isRollback ? this.message.value : undefined;
    const changes = published.map(({ key, base }) => ({ key, before: base }));
    const successMessage = `Published ${count(published.length, 'key')} as revision ${revision}`;
    announceWrite(this.namespace, changes, successMessage, reason, published[0].origin);
  }

  discard() {
    const items = edits.items(this.namespace);
    openDialog(`Discard ${count(items.length, 'change')}?`, h('p', {}, 'The stored values stay as they are.'),
      { label: 'Discard', danger: true, run: () => edits.discard(items) });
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
      text: `${count(errors, 'error')}. Readers may fail with this. Only the button publishes it.`
    };
  }
  if (findings.length > 0) return { tone: 'warn', text: `${count(findings.length, 'warning')}. See the marked keys.` };
  return { tone: 'ok', text: 'Checks passed: syntax, schemas, renders, quotas and conflicts.' };
}
