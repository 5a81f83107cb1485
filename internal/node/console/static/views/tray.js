// The drawer in which the user reviews pending changes, and publishes the ticked ones as one transaction.
import { token } from '../lib/credential.js';
import { fill, h, refill } from '../lib/dom.js';
import { childController, on } from '../lib/events.js';
import { count } from '../lib/format.js';
import { Problem } from '../lib/problem.js';
import { checkItems, isHarm, publishItems } from '../lib/publish.js';
import { session, tokenHasEnded } from '../lib/session.js';
import { readKeys } from '../lib/store.js';
import { storedValue } from '../lib/transaction.js';
import { edits, restoreContents } from '../lib/tray.js';
import { sameEntry, sameValue } from '../lib/value.js';
import { clusterLine, keepOpen, openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { button, field, loading, notice, problemNotice, toast } from '../ui/parts.js';
import { signIn } from '../ui/signin.js';
import { channelLink } from './rollout-summary.js';
import { affectedChannels, announceWrite } from './running.js';
import { itemCard } from './tray-item.js';
import { environmentPreviews } from './tray-preview.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Finding} from '../lib/publish.js' */
/** @import {Entry} from '../lib/store.js' */
/** @import {Item} from '../lib/edit-store.js' */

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
  /** Each environment's merged changes, once the ticked items are checked. @type {HTMLElement | undefined} */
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
  confirm = h('button', { class: 'primary' }, 'Publish');

  /** @param {string} namespace */
  constructor(namespace) {
    this.namespace = namespace;
    const close = h('button', {
      'type': 'button', 'class': 'quiet', 'aria-label': 'Close', 'onclick': () => this.close()
    }, icon('close'));
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      if (this.confirm.ariaDisabled !== 'true') this.submit({ despiteErrors: false });
    };
    this.dialog = h('dialog', { 'class': 'drawer', 'aria-label': 'Review changes', 'onclose': () => this.close() },
      h('header', { class: 'row' }, h('h2', {}, 'Review changes'), this.namespaces, close),
      this.list,
      h('form', { class: 'stack tight', onsubmit },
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
    let { revision } = session;
    on('session', () => {
      if (revision !== session.revision) this.recheckIfOutdated();
      revision = session.revision;
    }, signal);
    addEventListener('hashchange', () => this.close(), { signal });
    // The drawer shows only edits, and draws them again when a change of access covers them.
    document.body.append(keepOpen(this.dialog));
    this.dialog.showModal();
    this.update();
  }

  close() {
    this.lifetime.abort();
    this.dialog.close();
    this.dialog.remove();
  }

  // Shows a new conflict.
  async recheckIfOutdated() {
    const { checkResult } = this;
    const items = this.ticked.filter(({ read }) => read);
    const current = await readKeys(this.namespace, items.map(({ key }) => key), false).catch(() => []);
    // A recheck must not replace the message about a failed Publish.
    if (!checkResult || checkResult !== this.checkResult || this.publishing || this.showsFailure) return;
    const checked = items.map(({ key, base }) => (checkResult.theirs.has(key) ? checkResult.theirs.get(key) : base));
    if (current.some((entry, i) => entry?.revision !== checked[i]?.revision)) this.update();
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
    if (items.length === 0 && !edits.isCovered) return this.close();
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
    if (edits.isCovered) return this.drawCovered();
    for (const item of items.filter(({ stripped }) => stripped)) {
      const problem = await restoreContents(item).catch(Problem.from);
      if (signal.aborted) return undefined;
      // A denial concerns just one item.
      if (problem && !problem.isDenial) return this.fail(problem);
    }
    const message = edits.message(this.namespace);
    if (this.message.value !== message) this.message.value = message;
    this.draw();
    return this.check(signal).catch((error) => {
      if (!signal.aborted) this.fail(error, error.isDenial && "This can't be published.");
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

  drawCovered() {
    fill(this.list, tokenHasEnded()
      ? h('p', { class: 'muted' }, 'The tray keeps your changes, and shows them once you are signed in.')
      : loading());
    fill(this.status, tokenHasEnded() && button('Sign in', signIn));
    this.confirm.ariaDisabled = 'true';
    this.cards = new WeakMap();
  }

  draw() {
    this.drawCards();
    this.drawFooter();
  }

  drawCards() {
    const { checkResult } = this;
    /** @type {HTMLElement[]} */
    const elements = edits.items(this.namespace).map((item) => {
      const drawn = this.cards.get(item);
      const card = drawn && drawn.stripped === item.stripped ? drawn : itemCard(item, () => this.close());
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
    fill(this.summary, `${count(ticked.length, 'key')} in one revision`);
    this.confirm.ariaDisabled = String(ticked.length === 0 || checkResult?.accepted === false || Boolean(hasErrors));
    refill(this.status,
      ticked.length === 0 ? h('p', { class: 'muted' }, 'No key is ticked.') : checkSummary(checkResult),
      // The override is a separate button, so that a second click on Publish can't hit it.
      hasErrors && checkResult?.accepted
        && h('p', {}, button('Publish anyway', () => this.submit({ despiteErrors: true }), 'danger')),
      !token && edits.items(this.namespace).some(({ stripped }) => stripped) && button('Sign in', signIn),
      checkResult?.channels.map((channel) => channelNotice(this.namespace, channel)),
      edits.reloadLosesValues && h('p', { class: 'muted small' },
        'A reload drops values that are sensitive, or too large for the browser to store.'));
  }

  /** Shows an error, with a button to sign in or to check again. @param {unknown} error @param {string | false} [advice] */
  fail(error, advice) {
    const problem = Problem.from(error);
    this.showsFailure = true;
    const remedy = problem.status === 401 ? button('Sign in', signIn) : button('Check again', () => this.update());
    fill(this.status, problemNotice(problem, advice && h('p', {}, advice), remedy));
  }

  /** Publishes, and ignores a second press meanwhile. @param {{despiteErrors: boolean}} options */
  async submit(options) {
    if (this.publishing) return;
    this.publishing = this.ticked;
    try {
      await this.publish(options);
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
