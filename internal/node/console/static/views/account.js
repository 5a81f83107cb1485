// Shows the caller's identity and permissions, and the banner for a rejected token.
import { setToken, signOut, token } from '../lib/credential.js';
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { session } from '../lib/session.js';
import { edits } from '../lib/tray.js';
import { openDialog } from '../ui/dialog.js';
import { avatar, badge, bidiText, button, detailList, notice, timestamp } from '../ui/parts.js';
import { signIn } from '../ui/signin.js';
/** @import {Caller} from '../lib/rights.js' */

/** Returns the top bar's button: the caller's name, or "Sign in". */
export function accountButton() {
  const { caller, problem } = session;
  const who = problem?.status !== 401 && caller?.who !== 'anonymous' && caller?.who;
  return who
    ? button([avatar(who), bidiText(who)], showIdentity, 'quiet identity')
    : button('Sign in', signIn, 'quiet');
}

/** Returns the banner for a rejected or expired token. */
export function rejectedTokenNotice() {
  const expired = session.problem?.cause === 'expired';
  return token && notice('danger', expired ? 'Your token has expired.' : 'The node refused your token.',
    h('p', {}, expired ? 'This tab keeps your unsaved edits.' : session.problem?.message),
    button('Sign in again', signIn), button('Continue without a token', () => setToken('')));
}

// Opens the dialog with the caller's identity, permissions and the Sign out button.
function showIdentity() {
  const { who, groups, expires, warning } = session.caller ?? {};
  const unsaved = edits.size;
  const dialog = openDialog('Signed in', [
    detailList([
      ['Identity', bidiText(who)], ['Groups', groups?.join(', ')], ['Expires', expires && timestamp(expires)]
    ]),
    warning && notice('warn', 'You have no teams.', h('p', {}, warning)),
    session.caller && permissionsSection(session.caller),
    button('Use another token', () => {
      dialog.close();
      signIn();
    }),
    token && h('p', { class: 'muted' },
      'Signing out applies to every tab of this console, and discards their unsaved edits.'),
    unsaved > 0 && notice('warn', `Signing out discards ${count(unsaved, 'unsaved edit')}.`),
  ], token ? { label: 'Sign out', run: signOut } : undefined);
}

/** @param {Caller} caller */
function permissionsSection({ mode, grants }) {
  return h('section', { class: 'stack tight' },
    h('h3', {}, session.namespace ? `Your rights in ${session.namespace}` : 'Your rights on the whole store'),
    grants.map(({ may, keys }) => h('p', { class: 'row' }, may.map((right) => badge(right, 'accent')), 'on',
      keys.map((key) => (key ? h('code', {}, bidiText(key)) : h('span', {}, 'all keys'))))),
    grants.length === 0 && h('p', { class: 'muted' }, session.namespace
      ? 'No rule of this namespace names you.'
      : 'No rule for the whole store names you. Open a namespace to see your rights in it.'),
    mode !== 'enforced' && h('p', { class: 'muted' },
      `The mode is ${mode}, so anyone may read and write keys that aren't sensitive.`));
}
