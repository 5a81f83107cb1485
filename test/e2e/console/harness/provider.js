// Runs the OpenID Connect server oidc-provider on loopback, and signs people in at it.
import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Provider from 'oidc-provider';
import { createMemoryAdapter } from 'oidc-provider/lib/adapters/memory_adapter.js';
import { click, see } from './page.js';

if (!URL.parse) {
  console.log('SKIPPED: sign-in and approval: the test provider needs Node.js 20.18 or later');
  process.exit(process.env.STRICT === '1' ? 1 : 0);
}

const CLIENT = 'conclave';
const DAY = 86_400;

function newKey() {
  return { kid: randomUUID(), privateKey: generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey };
}

class Server {
  /** Claims by login name. The email is NAME@example.com, and any password works. */
  people = { alice: { groups: ['pay'] }, bob: { groups: ['pay', '/eng/on call'] }, carol: { groups: [] }, unverified: { email_verified: false } };
  /** The lifetime of the next ID tokens. */
  tokenSeconds = 3600;
  /** While set, the server drops every connection. */
  down = false;
  /** The paths that were requested, the grant type of each granted request, and all issued tokens. */
  requests = [];
  grants = [];
  tokens = [];
  directory = mkdtempSync(join(tmpdir(), 'conclave-provider-'));
  identityFile = join(this.directory, 'identity.json');
  /** The node's flags. */
  flags = ['--identity-file', this.identityFile];
  adapter = createMemoryAdapter();

  /** The redirect URIs of consoles. The provider allows their origins to fetch tokens. */
  consoles = [];

  /** @param {object} settings those that differ from the provider's defaults, besides the client, the accounts and the lifetimes */
  constructor(settings) {
    this.settings = settings;
  }

  async start() {
    this.http = createServer((request, response) => {
      this.requests.push(request.url.split('?')[0]);
      return this.down ? request.socket.destroy() : this.handle(request, response);
    });
    await once(this.http.listen(0, '127.0.0.1'), 'listening');
    this.issuer = `http://127.0.0.1:${this.http.address().port}`;
    this.writeIdentityFile();
    this.rotateKey();
    return this;
  }

  writeIdentityFile({ oidc, ...fields } = {}) {
    writeFileSync(this.identityFile, JSON.stringify({ oidc: { issuer: this.issuer, clientID: CLIENT, ...oidc }, ...fields }));
  }

  /** Restarts the provider with a new signing key, and withdraws the old one. Sessions survive. */
  rotateKey() {
    this.key = newKey();
    this.restart();
  }

  /** Registers the console of a cluster. */
  allow(cluster) {
    this.consoles.push(`${cluster.url}/console/`);
    this.restart();
  }

  restart() {
    const provider = new Provider(this.issuer, {
      // A native client may use any port of 127.0.0.1.
      clients: [{
        client_id: CLIENT, application_type: 'native', token_endpoint_auth_method: 'none',
        redirect_uris: ['http://127.0.0.1/callback', ...this.consoles],
        grant_types: ['authorization_code', 'refresh_token', ...this.settings.features ? ['urn:ietf:params:oauth:grant-type:device_code'] : []],
      }],
      jwks: { keys: [{ ...this.key.privateKey.export({ format: 'jwk' }), kid: this.key.kid }] },
      adapter: this.adapter,
      cookies: { keys: [this.directory] },
      claims: { email: ['email', 'email_verified'], groups: ['groups'] },
      ttl: { IdToken: () => this.tokenSeconds, AccessToken: DAY, DeviceCode: 600, Grant: DAY, Interaction: DAY, RefreshToken: DAY, Session: DAY },
      ...this.settings,
      findAccount: (_, name) => this.people[name] && {
        accountId: name, claims: () => ({ sub: name, email: `${name}@example.com`, email_verified: true, ...this.people[name] }),
      },
    });
    provider.use(async (context, next) => {
      await next();
      // The built-in pages would load a font from the internet.
      if (typeof context.body === 'string') context.body = context.body.replace(/@import url\(.*?\);/g, '').replace('<head>', '<head><link rel="icon" href="data:,">');
    });
    provider.on('grant.success', ({ oidc, body }) => {
      this.grants.push(oidc.params.grant_type);
      this.tokens.push(...[body.id_token, body.refresh_token].filter(Boolean));
    });
    this.handle = provider.callback();
  }

  /** Returns an ID token for a person without a sign-in, signed with the current key. `claims` replace the usual ones. */
  token(name, claims = {}) {
    const now = Math.floor(Date.now() / 1000);
    const signed = [{ alg: 'RS256', kid: this.key.kid }, {
      iss: this.issuer, aud: CLIENT, sub: name, iat: now, exp: now + 3600, email: `${name}@example.com`, email_verified: true, ...this.people[name], ...claims,
    }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    return `${signed}.${sign('sha256', Buffer.from(signed), this.key.privateKey).toString('base64url')}`;
  }

  stop() {
    this.http.close();
    this.http.closeAllConnections();
    rmSync(this.directory, { recursive: true });
  }
}

/** The provider settings that docs/sign-in.md asks for. */
const MANUAL = { conformIdTokenClaims: false, features: { deviceFlow: { enabled: true }, revocation: { enabled: true } } };

/** Starts the server. Pass its `flags` to startCluster. */
export const startProvider = (settings = MANUAL) => new Server(settings).start();

/** Fills in the provider's login and consent pages. */
export async function enterName(page, name) {
  await page.locator('[name=login]').fill(name);
  await page.locator('[name=password]').fill('any');
  await click(page, 'Sign-in');
  await click(page, 'Continue');
}

/** Answers the provider's page that asks for offline access. */
export async function consent(page, answer = 'Continue') {
  await see(page, 'is asking to have offline access');
  await click(page, answer);
}

/** Signs in from a page of the console, and stays signed in. Each person needs a browser profile of their own. */
export async function signInAs(page, name, who = `person:${name}@example.com`) {
  await click(page, 'Sign in');
  await page.getByRole('button', { name: 'Continue with 127.0.0.1' }).click();
  await enterName(page, name);
  await click(page, 'Stay signed in');
  await consent(page);
  await page.getByRole('button', { name: who }).waitFor();
}
