// Sign-in at the cluster's OpenID Connect provider: the authorization code flow with PKCE, and renewal.
import { credential, shareCredential } from './credential.js';
import { sleep } from './events.js';
import { readStorage, writeStorage } from './storage.js';
import { base64url } from './value.js';

/**
 * @typedef {{issuer: string, clientID: string, scopes: string[], authorizationEndpoint?: string,
 *   tokenEndpoint?: string}} Provider
 * @typedef {{provider: Provider, refreshToken: string, due: number, expires: number}} Renewal times are by this
 *   browser's clock
 */

const TIMEOUT_MS = 10_000;
const RETRY_MS = 4000;
/** How long before its expiry a token is renewed, at most. */
const MARGIN_MS = 90_000;
// Marks an error after which the refresh token is useless, so that renewals stop.
const ENDED = 'the sign-in has ended';
const REDIRECT = new URL('./', location.href).href;

const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

/**
 * Redirects to the provider's sign-in page. It needs a secure context.
 * @param {Provider} provider
 * @param {boolean} [offline] asks for consent to a refresh token that outlives the session at the provider
 */
export async function startLogin(provider, offline = false) {
  // The redirect unloads the page, so save what finishLogin needs. `hash` is the console's page to return to.
  const attempt = { provider, offline, state: random(), nonce: random(), verifier: random(), hash: location.hash };
  if (!writeStorage('login', attempt)) {
    throw new Error('Signing in needs session storage. Allow site data for this page.');
  }
  const url = new URL(provider.authorizationEndpoint ?? '');
  const parameters = {
    response_type: 'code', client_id: provider.clientID, redirect_uri: REDIRECT, state: attempt.state,
    nonce: attempt.nonce,
    scope: provider.scopes.filter((scope) => offline || scope !== 'offline_access').join(' '),
    ...(offline && { prompt: 'consent' }),
    code_challenge_method: 'S256',
    code_challenge: base64url(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(attempt.verifier))),
  };
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  location.assign(url);
}

/**
 * Completes a sign-in if the URL holds the provider's response, and returns to the page where the sign-in began.
 * @returns {Promise<Provider | undefined>} the provider, if it gave no refresh token but may with offline access
 */
export async function finishLogin() {
  const callback = new URLSearchParams(location.search);
  if (!callback.has('state')) return undefined;
  const attempt = readStorage('login');
  writeStorage('login', null);
  history.replaceState(null, '', REDIRECT + (attempt?.hash ?? ''));
  if (callback.get('state') !== attempt?.state
      || (callback.has('iss') && callback.get('iss') !== attempt.provider.issuer)) {
    throw new Error("The provider's answer belongs to another sign-in. Try again in this tab.");
  }
  if (callback.has('error')) throw providerError(Object.fromEntries(callback));
  const grant = {
    grant_type: 'authorization_code', code: callback.get('code') ?? '', redirect_uri: REDIRECT,
    code_verifier: attempt.verifier
  };
  const next = await redeem(attempt.provider, grant, attempt.nonce);
  shareCredential(next);
  return !next.renewal && !attempt.offline && attempt.provider.scopes.includes('offline_access')
    ? attempt.provider
    : undefined;
}

/**
 * Converts the provider's error response to an Error. The cause is ENDED if the grant is no longer valid.
 * @param {Record<string, string>} reply
 * @param {number} [status]
 */
function providerError({ error, error_description: description }, status) {
  // Dex answers a dead refresh token with invalid_request, which it also uses, with status 500, for its own failures.
  const ended = error === 'invalid_grant' || (error === 'invalid_request' && status === 400);
  return new Error(`The provider refused: ${`${description ?? error}`.slice(0, 300)}`, { cause: ended && ENDED });
}

/**
 * Exchanges an authorization code or a refresh token for a new ID token.
 * @param {Provider} provider
 * @param {Record<string, string>} grant
 * @param {string} [nonce]
 */
async function redeem(provider, grant, nonce) {
  const [reply, status] = await fetch(provider.tokenEndpoint ?? '', {
    method: 'POST', body: new URLSearchParams({ ...grant, client_id: provider.clientID }), redirect: 'error',
    credentials: 'omit',
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).then(async (response) => [await response.json(), response.status]).catch(() => {
    throw new Error(`No usable reply from ${provider.issuer}. Check that the provider is up and allows the web origin ${location.origin}.`);
  });
  if (reply.error) throw providerError(reply, status);
  const claims = claimsOf(reply.id_token);
  if (claims.iss !== provider.issuer || (nonce && claims.nonce !== nonce)) {
    throw new Error('The provider sent no ID token for this sign-in. Try again.');
  }
  // Capping at the token's lifetime corrects for a local clock that is behind. The minimum of 2 s keeps a clock that
  // is ahead from causing constant renewals.
  const now = Date.now();
  const remainingMs = Math.max(Math.min(claims.exp * 1000 - now, (claims.exp - claims.iat) * 1000), 2000);
  const refreshToken = reply.refresh_token ?? grant.refresh_token;
  return {
    token: reply.id_token,
    renewal: refreshToken && {
      provider, refreshToken, due: now + remainingMs - Math.min(MARGIN_MS, remainingMs / 2), expires: now + remainingMs
    }
  };
}

/** Decodes a JWT's claims without verifying them. The node verifies the token. @param {string} token */
function claimsOf(token) {
  try {
    return JSON.parse(atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/')));
  } catch {
    return {};
  }
}

/**
 * The latest renewal attempt. `retry` is the earliest time of the next attempt for the same credential.
 * @type {{stamp: number, done: Promise<unknown>, retry: number}}
 */
let lastRenewal = { stamp: -1, done: Promise.resolve(), retry: 0 };

/** Renews the ID token if a renewal is due. It waits for the result only if the token has expired. */
export async function renewIfDue() {
  const { renewal, stamp } = credential;
  if (!renewal || Date.now() < renewal.due) return;
  if (lastRenewal.stamp !== stamp || Date.now() > lastRenewal.retry) {
    lastRenewal = { stamp, done: renew(renewal, stamp), retry: Date.now() + RETRY_MS };
  }
  if (Date.now() >= renewal.expires) await lastRenewal.done;
}

/**
 * Renews the ID token, or waits for another tab to do so. Providers end a session whose refresh token is used twice.
 * So the renewing tab keeps its lock for MARGIN_MS, which gives the other tabs time to receive the new token.
 * @param {Renewal} renewal
 * @param {number} stamp
 */
async function renew({ provider, refreshToken }, stamp) {
  // A credential's stamp changes whenever any tab renews it, signs in or signs out.
  const isStillCurrent = () => credential.stamp === stamp;
  let failed = false;
  navigator.locks.request(`conclave.renew.${stamp}`, { ifAvailable: true }, async (lock) => {
    // Another attempt, usually in another tab, holds the lock. The loop below waits for its result.
    if (!lock) return;
    try {
      const next = await redeem(provider, { grant_type: 'refresh_token', refresh_token: refreshToken });
      if (isStillCurrent()) shareCredential({ ...next, since: credential.since });
      await sleep(MARGIN_MS);
    } catch (error) {
      failed = true; // Once the node rejects the expired token, the page offers a new sign-in.
      if (isStillCurrent() && error instanceof Error && error.cause === ENDED) {
        shareCredential({ ...credential, renewal: undefined });
      }
    }
  });
  const deadline = Date.now() + TIMEOUT_MS;
  while (isStillCurrent() && !failed && Date.now() < deadline) await sleep(50);
}
