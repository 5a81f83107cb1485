import { h } from '../lib/dom.js';
import { request, setToken } from '../lib/http.js';
import { openDialog } from './dialog.js';
import { button, emptyState, field } from './parts.js';

/** Asks for a token, and keeps it if the node accepts it. */
export function signIn() {
  const input = h('input', { type: 'password', required: true, autocomplete: 'off', class: 'mono' });
  openDialog('Sign in', [
    h('p', { class: 'muted' }, 'Paste a store, ServiceAccount or admin token. Only this tab keeps it.'),
    field('Token', input),
  ], {
    label: 'Sign in',
    async run() {
      const candidate = input.value.trim();
      await request('whoami', { headers: { Authorization: `Bearer ${candidate}` } });
      setToken(candidate);
    },
  });
}

export function signInPrompt() {
  return emptyState('lock', 'Sign in to continue', ['This page needs a valid token. Paste one, or run ', h('code', {}, 'conclave console'), '.'],
    button('Sign in', signIn, 'primary'));
}
