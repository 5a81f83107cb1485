import { setToken } from '../lib/credential.js';
import { fill, h } from '../lib/dom.js';
import { get, request } from '../lib/http.js';
import { finishLogin, startLogin } from '../lib/login.js';
import { edits } from '../lib/tray.js';
import { keepOpen, openDialog } from './dialog.js';
import { button, emptyState, field, notice } from './parts.js';
/** @import {Provider} from '../lib/login.js' */

/** Opens the sign-in dialog, which offers the cluster's identity provider and a token field. */
export function signIn() {
  openSignIn('');
}

/**
 * Completes a sign-in at the provider, and shows any error. If the token can't be renewed, it offers offline access.
 */
export async function finishSignIn() {
  const provider = await finishLogin().catch((error) => openSignIn(error.message));
  if (!provider) return;
  const text = `${new URL(provider.issuer).host} renews your sign-in only if you allow offline access. Without that, you sign in again when your token expires.`;
  keepOpen(openDialog('Stay signed in?', h('p', {}, text),
    { label: 'Stay signed in', run: () => startLogin(provider, true) }));
}

/** Opens the sign-in dialog, with the error of an earlier attempt, if any. @param {string} failure */
function openSignIn(failure) {
  const input = h('input', { type: 'password', required: true, autocomplete: 'off', class: 'mono' });
  const hint = h('p', { class: 'muted' },
    'Paste a store, ServiceAccount or admin token. The open tabs of this console share it.');
  keepOpen(openDialog('Sign in',
    [failure && notice('danger', 'The sign-in failed.', h('p', {}, failure)), hint, field('Token', input)], {
      label: 'Sign in',
      async run() {
        const candidate = input.value.trim();
        await request('whoami', { headers: { Authorization: `Bearer ${candidate}` } });
        setToken(candidate);
      },
    }));
  // Ignore a failure here. Submitting a token reports an unreachable node.
  get('login').catch(() => ({})).then((provider) => {
    if (!provider.issuer) return;
    const offer = providerOffer(provider);
    hint.before(offer, h('h3', {}, 'Or use a token'));
    if (!input.value) offer.querySelector('button')?.focus();
  });
}

/**
 * Returns the button for signing in at the provider, or a notice of why that is impossible.
 * @param {Provider} provider
 */
function providerOffer(provider) {
  const { host } = new URL(provider.issuer);
  const element = h('div', { class: 'stack' });
  /** @param {string} text */
  const unavailable = (text) => fill(element, notice('warn', `You can't sign in with ${host}.`, h('p', {}, text)));
  if (!isSecureContext) {
    return unavailable('Open the console over HTTPS, or run conclave login and then conclave console.');
  }
  if (!provider.authorizationEndpoint) {
    return unavailable(
      "The node hasn't reached the provider. Try again later, or ask an admin to read the node's log.");
  }
  return fill(element, button(`Continue with ${host}`,
    () => startLogin(provider).then(() => edits.saveForSignIn(), (error) => unavailable(error.message)), 'primary'));
}

/** Asks the user to sign in. It explains a `refusal` that a sensitive prefix has caused. @param {Error} [refusal] */
export function signInPrompt(refusal) {
  const [cause] = /prefix "[^"]*" is sensitive/.exec(refusal?.message ?? '') ?? [];
  return emptyState('lock', 'Sign in to continue',
    [cause ? `The ${cause}, so this page needs to know who you are.` : 'This page needs to know who you are.',
      ' Sign in, or run ', h('code', {}, 'conclave console'), '.'],
    button('Sign in', signIn, 'primary'));
}
