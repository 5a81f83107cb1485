// Sets up a realm of the Keycloak that test/e2e/signin.sh has started. It changes only what docs/sign-in.md names.
import { randomUUID } from 'node:crypto';
import { click } from './page.js';

const { KEYCLOAK_URL: base, KC_BOOTSTRAP_ADMIN_USERNAME: username, KC_BOOTSTRAP_ADMIN_PASSWORD: password } = process.env;
const PASSWORD = randomUUID();

/** Sends a request to Keycloak's admin API. @param {string} method @param {string} path @param {unknown} [body] */
async function administer(method, path, body) {
  const grant = new URLSearchParams({ grant_type: 'password', client_id: 'admin-cli', username, password });
  const { access_token: token } = await (await fetch(`${base}/realms/master/protocol/openid-connect/token`, { method: 'POST', body: grant })).json();
  const reply = await fetch(`${base}/admin/realms${path}`, {
    method, body: JSON.stringify(body), headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
  });
  if (!reply.ok) throw new Error(`${method} ${path}: ${reply.status} ${await reply.text()}`);
  return method === 'GET' ? reply.json() : reply.headers.get('Location')?.split('/').pop();
}

export class Realm {
  name = `r${randomUUID().slice(0, 8)}`;
  issuer = `${base}/realms/${this.name}`;
  /** The IDs of users, by name. */
  users = {};

  send(method, path, body) {
    return administer(method, `/${this.name}${path}`, body);
  }

  /** Creates the realm. alice is in the group pay. bob has the role deployer, which includes the role shop-writer. */
  async create() {
    await administer('POST', '', { realm: this.name, enabled: true });
    await this.send('POST', '/groups', { name: 'pay' });
    for (const [name, groups] of [['alice', ['/pay']], ['bob', []]]) {
      this.users[name] = await this.send('POST', '/users', {
        username: name, email: `${name}@example.com`, emailVerified: true, firstName: name, lastName: 'Example', enabled: true, groups,
        credentials: [{ type: 'password', value: PASSWORD }],
      });
    }
    for (const name of ['deployer', 'shop-writer']) await this.send('POST', '/roles', { name });
    await this.send('POST', '/roles/deployer/composites', [await this.send('GET', '/roles/shop-writer')]);
    await this.send('POST', `/users/${this.users.bob}/role-mappings/realm`, [await this.send('GET', '/roles/deployer')]);
    return this;
  }

  /** Registers the public client conclave, with a Group Membership mapper. @param {string} origin the console's */
  register(origin) {
    return this.send('POST', '/clients', {
      clientId: 'conclave', publicClient: true, standardFlowEnabled: true, attributes: { 'oauth2.device.authorization.grant.enabled': 'true' },
      redirectUris: ['http://127.0.0.1/callback', `${origin}/console/`], webOrigins: [origin],
      protocolMappers: [{
        name: 'groups', protocol: 'openid-connect', protocolMapper: 'oidc-group-membership-mapper',
        config: { 'claim.name': 'groups', 'full.path': 'true', 'id.token.claim': 'true' },
      }],
    });
  }

  /** Turns on "Add to ID token" in the mapper "realm roles" of the client scope "roles". */
  async addRolesToIDToken() {
    const scope = (await this.send('GET', '/client-scopes')).find(({ name }) => name === 'roles');
    const mapper = scope.protocolMappers.find(({ name }) => name === 'realm roles');
    mapper.config['id.token.claim'] = 'true';
    await this.send('PUT', `/client-scopes/${scope.id}/protocol-mappers/models/${mapper.id}`, mapper);
  }

  disable(name) {
    return this.send('PUT', `/users/${this.users[name]}`, { enabled: false });
  }
}

/** Fills in Keycloak's login page. */
export async function enterPassword(page, name) {
  await page.locator('[name=username]').fill(name);
  await page.locator('[name=password]').fill(PASSWORD);
  await click(page, 'Sign In');
}
