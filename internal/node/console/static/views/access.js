// The Access pages of a namespace and of the cluster.
import {
  idOfToken, managesAccess, readRules, readStoreRules, readersOf, replaceRule, tokenState
} from '../lib/access.js';
import { h } from '../lib/dom.js';
import { pollWhileVisible } from '../lib/events.js';
import { watchChanges } from '../lib/follow.js';
import { get, post } from '../lib/http.js';
import { isPrefix } from '../lib/route.js';
import { icon } from '../ui/icons.js';
import { liveView } from '../ui/live.js';
import { avatar, badge, bidiText, button, noAccess, notice, timestamp } from '../ui/parts.js';
import { MODES, groupForm, modeForm, ruleForm, sensitiveForm, tokenForm } from './access-forms.js';
import { openReview } from './access-review.js';
/** @import {Reader, Rules} from '../lib/access.js' */
/** @import {Child} from '../lib/dom.js' */
/** @import {StoreContext} from './pages.js' */
/** @import {Context} from './workspace.js' */

/**
 * The badge colour of each mode and token state.
 * @type {Record<string, string>}
 */
const TONES = { enforced: 'ok', report: 'warn', open: 'warn', valid: 'ok', revoked: 'danger' };

/** Returns a namespace's Access page. @param {Context} context */
export function accessView({ namespace, path, caller, signal }) {
  if (!managesAccess(caller)) return noAccess('access');
  async function load() {
    // Ask the node whether a caller without credentials may read the path. `anyone` is its answer. `store` has the
    // cluster's rules, or is null if the user may not read them.
    const question = { right: 'read', namespace, [isPrefix(path) ? 'prefix' : 'key']: path, as: 'anonymous' };
    const [{ rules }, store, anyone] = await Promise.all([
      readRules(namespace, signal), readStoreRules(signal), post('can-i', question)
    ]);
    return { rules, store, anyone };
  }
  return liveView(signal, load, ({ rules, store, anyone }) => {
    const anonymousReason = whyAnyoneMayRead(path, rules, caller.mode, anyone);
    const readers = readersCard(namespace, path, readersOf(namespace, path, rules, store), anonymousReason,
      store === null);
    return h('div', { class: 'access stack' },
      // For a key or folder, the list of who may read comes first. For the whole namespace, it comes last.
      path && readers,
      h('div', { class: 'pair' },
        modeCard(namespace, rules, caller.mode), sensitiveCard(namespace, path, rules, caller.mode)),
      rulesCard(namespace, path, rules),
      !path && readers);
  });
}

/**
 * Returns why callers without credentials may read a path, or false if they may not.
 * @param {string} path
 * @param {Rules} rules
 * @param {string} mode the mode in force
 * @param {{allowed: boolean, mode: string}} anyone the node's answer for an anonymous caller
 */
function whyAnyoneMayRead(path, rules, mode, anyone) {
  if (anyone.allowed) return 'A rule names anonymous.';
  // The modes open and report serve requests that no rule allows, except under a sensitive prefix.
  if (mode === 'enforced' || rules.sensitive.some((prefix) => path.startsWith(prefix))) return false;
  const exception = anyone.mode === 'enforced' ? ', except for the sensitive keys' : '';
  return `The mode is ${mode}, so no rule is needed${exception}.`;
}

/** Returns the cluster's Access page. @param {StoreContext} context */
export function storeAccessView({ caller, signal }) {
  const heading = h('div', { class: 'stack tight' }, h('h1', {}, 'Access'),
    h('p', { class: 'muted' },
      'Rules, groups and tokens of the whole cluster. Each namespace has its own rules on its Access tab.'));
  if (!managesAccess(caller)) return [heading, noAccess('access')];
  watchChanges(signal);
  async function load() {
    // A node's flag can raise the default mode, so ask for the effective mode of an unused namespace.
    const [stored, { mode }] = await Promise.all([
      readRules('', signal), get('whoami', { namespace: `unused-${Date.now()}` }, signal)
    ]);
    return { rules: stored.rules, mode, states: stored.rules.tokens.map((token) => tokenState(token, stored)) };
  }
  return [heading, liveView(signal, load, ({ rules, mode, states }) =>
    h('div', { class: 'access stack' },
      modeCard('', rules, mode), rulesCard('', '', rules), groupsCard(rules), tokensCard(rules, states)),
  // A token expires without a change in the store.
  pollWhileVisible)];
}

/** @param {Child} title @param {Child} action @param {...Child} content */
const card = (title, action, ...content) =>
  h('section', { class: 'card table' },
    h('div', { class: 'card-head row spread' }, h('h2', {}, title), action), ...content);

/** @param {HTMLElement[]} items @param {string} empty */
const rows = (items, empty) =>
  (items.length ? h('ul', { class: 'rows' }, items) : h('p', { class: 'padded muted' }, empty));

/** @param {string} label @param {() => unknown} run */
const addButton = (label, run) => button([icon('plus'), label], run);

/** @param {'edit' | 'trash'} symbol @param {string} label @param {() => unknown} onclick */
const iconButton = (symbol, label, onclick) =>
  h('button', { 'type': 'button', 'class': 'quiet', 'aria-label': label, 'title': label, onclick }, icon(symbol));

/** @param {string} who */
const subject = (who) => h('span', { class: 'subject' }, avatar(who), bidiText(who));

/** @param {string} key */
const keyChip = (key) => (key ? h('code', { class: 'scope' }, bidiText(key)) : h('span', {}, 'all keys'));

/** @param {string} namespace @param {Rules} rules @param {string} mode the mode in force */
function modeCard(namespace, rules, mode) {
  const origin = modeOrigin(namespace, rules, mode);
  return card(namespace ? 'Mode' : 'Default mode', button('Change mode', () => modeForm(namespace, rules, mode)),
    h('div', { class: 'padded stack tight' },
      h('p', { class: 'row' }, badge(mode, `dot ${TONES[mode]}`), MODES[mode]),
      h('p', { class: 'muted small' }, origin, rules.auditReads ? ' Reads are audited.' : '')));
}

/**
 * Says where the mode in force comes from, unless it is the namespace's own.
 * @param {string} namespace empty for the cluster @param {Rules} rules @param {string} mode
 */
function modeOrigin(namespace, rules, mode) {
  if (!namespace) {
    const minimum = rules.minimumMode ? ` No namespace goes below ${rules.minimumMode}.` : '';
    return `Namespaces without a mode of their own use it.${minimum}`;
  }
  if (!rules.mode) return 'This is the default of the cluster.';
  if (rules.mode !== mode) return `The cluster's minimum overrides this namespace's mode, ${rules.mode}.`;
  return undefined;
}

/** @param {string} namespace @param {string} path @param {Rules} rules @param {string} mode */
function sensitiveCard(namespace, path, { sensitive }, mode) {
  const remove = (/** @type {string} */ prefix) => openReview(namespace, 'Remove a sensitive prefix', {
    apply: (next) => { next.sensitive = next.sensitive.filter((other) => other !== prefix); },
    effect: `Its values and their history are no longer hidden${mode === 'enforced' ? '' : ', and anyone can read them'}.`,
  });
  return card('Sensitive prefixes', addButton('Add prefix', () => sensitiveForm(namespace, path, mode)),
    rows(sensitive.map((prefix) =>
      h('li', {}, h('span', { class: 'row' }, icon('lock'), keyChip(prefix)),
        iconButton('trash', `Remove prefix ${prefix}`, () => remove(prefix)))),
    'None. Keys under such a prefix need a rule in every mode, and their values stay hidden until you reveal them.'));
}

/** @param {string} namespace @param {string} path @param {Rules} document */
function rulesCard(namespace, path, { rules }) {
  return card(namespace ? 'Rules' : 'Rules for every namespace', addButton('Add rule', () => ruleForm(namespace, path)),
    rows(rules.map((rule, index) =>
      h('li', { class: 'rule' },
        h('span', { class: 'muted small' }, index + 1),
        h('span', { class: 'stack tight' }, rule.who.map(subject)),
        h('span', { class: 'row' }, rule.may.map((right) => badge(right, right === 'access' ? 'warn' : 'accent'))),
        h('span', { class: 'row' }, h('span', { class: 'muted' }, 'on'), rule.keys.map(keyChip)),
        h('span', { class: 'tools' },
          iconButton('edit', `Edit rule ${index + 1}`, () => ruleForm(namespace, path, rule)),
          iconButton('trash', `Remove rule ${index + 1}`,
            () => openReview(namespace, 'Remove a rule', { apply: (next) => replaceRule(next, rule, undefined) }))))),
    'No rules yet. A rule gives rights on keys to people, teams, ServiceAccounts or tokens.'));
}

/**
 * Lists who may read a path. `partial` means that the caller can't see the cluster's rules.
 * @param {string} namespace
 * @param {string} path
 * @param {Reader[]} readers
 * @param {string | false} anonymousReason why callers without credentials may read
 * @param {boolean} partial
 */
function readersCard(namespace, path, readers, anonymousReason, partial) {
  // These identities may read without a rule in the access documents.
  const builtIn = ['admin', ...['configsets', 'configexports', 'configchannels'].map((kind) => `${kind}:${namespace}`)];
  return card(['Who may read ', h('code', {}, bidiText(`${namespace}/${path}`))], null,
    anonymousReason && notice('warn', 'Anyone who reaches the cluster', h('p', {}, anonymousReason)),
    h('ul', { class: 'rows' },
      // `source` says which rule applies. `only` lists the readable keys, if the rule covers just a part of the path.
      readers.map(({ who, source, only, members }) => h('li', {},
        h('span', { class: 'row' },
          subject(who), members && h('span', { class: 'muted small' }, bidiText(members.join(', ') || 'no members')),
          only.length > 0 && h('span', { class: 'muted' }, 'only'), only.map(keyChip)),
        h('span', { class: 'muted small' }, source))),
      h('li', {},
        h('span', { class: 'row wide' }, builtIn.map(subject)), h('span', { class: 'muted small' }, 'Built in'))),
    partial && notice('warn', 'This list may be incomplete.',
      h('p', {}, "The cluster's rules and groups also apply, and you may not read them.")));
}

/** @param {Rules} document */
function groupsCard({ groups }) {
  const remove = (/** @type {string} */ name) => openReview('', 'Remove a group', {
    apply: (next) => delete next.groups[name], effect: `Rules that name group:${name} stay, and match nobody.`,
  });
  return card('Groups', addButton('Add group', () => groupForm()), rows(Object.entries(groups).map(([name, members]) =>
    h('li', { class: 'named-row' },
      h('strong', {}, `group:${name}`), h('span', { class: 'row wide' }, members.map(subject)),
      h('span', { class: 'tools' }, iconButton('edit', `Edit group ${name}`, () => groupForm(name, members)),
        iconButton('trash', `Remove group ${name}`, () => remove(name))))),
  'No groups yet. A group lets one rule name many subjects.'));
}

/**
 * Lists the tokens. states[i] is the state of tokens[i], such as 'valid' or 'revoked'.
 * @param {Rules} document
 * @param {string[]} states
 */
function tokensCard({ tokens }, states) {
  const remove = (/** @type {string} */ sha256) => openReview('', 'Remove a token', {
    apply: (next) => { next.tokens = next.tokens.filter((token) => token.sha256 !== sha256); },
    effect: 'The token stops working at once.',
  });
  return card('Tokens', addButton('Create token', tokenForm), rows(tokens.map((token, index) =>
    h('li', { class: 'named-row' }, subject(`token:${token.name}`),
      h('span', { class: 'row' },
        badge(states[index], `dot ${TONES[states[index]] ?? ''}`), h('code', { class: 'muted' }, idOfToken(token)),
        h('span', { class: 'muted small' }, 'until ', timestamp(token.expires))),
      h('span', { class: 'tools' },
        iconButton('trash', `Remove token ${token.name} ${idOfToken(token)}`, () => remove(token.sha256))))),
  'No tokens yet. Programs outside Kubernetes, such as a CI job, sign in with one.'));
}
