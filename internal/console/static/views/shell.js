// The top bar and the banner: connection, identity and unsaved edits.
import { byID, fill, h, refill } from '../lib/dom.js';
import { drafts, setDraft } from '../lib/drafts.js';
import { on } from '../lib/events.js';
import { count } from '../lib/format.js';
import { setToken, token } from '../lib/http.js';
import { session } from '../lib/session.js';
import { copyButtons } from '../ui/copy.js';
import { openDialog } from '../ui/dialog.js';
import { icon } from '../ui/icons.js';
import { badge, button, facts, isolated, notice, timestamp } from '../ui/parts.js';
import { signIn } from '../ui/signin.js';

let shown = '';

export function startShell() {
  on('session', update);
  on('drafts', update);
  byID('skip').addEventListener('click', focusContent);
  addEventListener('beforeunload', (event) => drafts.size > 0 && event.preventDefault());
}

export function focusContent() {
  (document.getElementById('content') ?? byID('main')).focus({ preventScroll: true });
}

/** @param {string} view */
export function markSection(view) {
  const links = [...byID('sections').querySelectorAll('a')];
  const current = links.find((a) => a.hash === `#/${view}`) ?? links[0];
  for (const a of links) a.ariaCurrent = a === current ? 'page' : null;
  return current.text;
}

function update() {
  const { caller, problem, hasLeader } = session;
  const state = JSON.stringify([caller?.who, problem?.message, hasLeader, drafts.size, Boolean(token)]);
  if (state === shown) return;
  shown = state;
  const refused = problem?.status === 401;
  const who = !refused && caller?.who !== 'anonymous' && caller?.who;
  const connection = (problem && badge('Offline', 'dot danger')) || (hasLeader ? badge('Live', 'dot ok') : badge('No leader', 'dot warn'));
  refill(byID('account'),
    drafts.size > 0 && button(badge(`${drafts.size} unsaved`, 'warn'), showDrafts, 'quiet drafts'),
    !refused && connection,
    who ? button([icon('user'), isolated(who)], showIdentity, 'quiet') : button('Sign in', signIn, 'quiet'));
  fill(byID('banner'), banner());
}

function banner() {
  const { problem, hasLeader } = session;
  if (problem?.status === 401) {
    const expired = problem.cause === 'expired';
    return token && notice('danger', expired ? 'Your token has expired.' : 'The node refused your token.',
      h('p', {}, expired ? 'This tab keeps your unsaved edits.' : problem.message),
      button('Sign in again', signIn), button('Continue without a token', () => setToken('')));
  }
  if (problem) return notice('warn', `${problem.title}.`, h('p', {}, 'Reconnecting… Keep this tab open to keep unsaved edits.'));
  return !hasLeader && notice('warn', 'The cluster has no leader.', h('p', {}, 'Reads and writes resume after an election.'), h('a', { href: '#/cluster' }, 'See the members'));
}

function showDrafts() {
  const dialog = openDialog('Unsaved edits', [...drafts].map(([address, draft]) => h('div', { class: 'row spread' },
    h('p', {}, h('a', { href: address, class: 'mono', onclick: () => dialog.close() }, `${address.split('/')[2]}/`, isolated(draft.key))),
    copyButtons(draft))));
}

function showIdentity() {
  const { who, groups, expires } = session.caller ?? {};
  function run() {
    for (const address of drafts.keys()) setDraft(address);
    setToken('');
  }
  const dialog = openDialog('Signed in', [
    facts([['Identity', isolated(who)], ['Groups', groups?.join(', ')], ['Expires', expires && timestamp(expires)]]),
    button('Use another token', () => {
      dialog.close();
      signIn();
    }),
    drafts.size > 0 && notice('warn', `Signing out discards ${count(drafts.size, 'unsaved edit')}.`),
  ], token ? { label: 'Sign out', run } : undefined);
}
