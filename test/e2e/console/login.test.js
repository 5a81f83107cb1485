// The command line against a real OpenID Connect server.
import assert from 'node:assert/strict';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { User } from './harness/command.js';
import { enforce, put } from './harness/data.js';
import { click, see } from './harness/page.js';
import { consent, enterName, signInAs, startProvider } from './harness/provider.js';

const browser = await launch();
const provider = await startProvider();
const cluster = await startCluster(1, provider.flags);
after(() => Promise.all([browser.close(), cluster.stop(), provider.stop()]));
const [node] = cluster.members;
await enforce(cluster, 'pay', { who: ['team:pay'], may: ['read', 'write'], keys: [''] });

const alice = new User(cluster);
const expiry = (user) => until('the ID token expires', () => Date.now() > Date.parse(user.session.expires) + 50);
const refreshes = () => provider.grants.filter((type) => type === 'refresh_token').length;

/** Makes the next command renew the ID token. */
function outdate(user) {
  writeFileSync(user.file, JSON.stringify([{ ...user.session, renew: new Date(0), expires: new Date(0) }]));
}

async function logIn(t, user, name, answer) {
  const command = user.start(['login'], { input: 'y\n' });
  const [address] = await command.match(/^http\S+(?=\n)/m);
  assert.match(address, /code_challenge_method=S256/);
  assert.equal((await fetch(`${new URL(address).searchParams.get('redirect_uri')}?state=old&code=old`)).status, 400);
  assert.doesNotMatch(address, /prompt=/, 'Entra refuses the prompt to most users');
  const page = await open(t, browser, address, { failedRequests: /400|ERR_CONNECTION/ });
  await enterName(page, name);
  await consent(page, answer);
  return command.ended;
}

async function rejectionCause(token) {
  const reply = await fetch(`${cluster.url}/v1/kv/pay/pool`, { headers: { Authorization: `Bearer ${token}` } });
  const { cause, detail } = await reply.json();
  assert.equal(reply.status, 401);
  assert.match(detail, /; /, 'a remedy');
  provider.tokens.push(token);
  return cause;
}

test('a person signs in with a browser, has rights through a group, and is named', async (t) => {
  await alice.run(['get', 'pay', 'pool'], { status: 7 });
  assert.match(await alice.run(['login'], { input: 'n\n', status: 1 }), /client conclave at http.*pass --yes/s);
  assert.match((await logIn(t, alice, 'alice')).output, /Signed in as person:alice@example.com/);
  assert.match(await alice.run(['whoami', 'pay']), /person:alice@example.com.*team:pay.*read, write/s);
  await alice.run(['can-i', 'write', 'pay']);
  await alice.run(['put', 'pay', 'pool', '--value', '32']);
  assert.match(await alice.run(['history', 'pay', 'pool', '--authors']), /person:alice@example.com/);
  await alice.run(['access', 'get', 'pay'], { status: 7 });
  await until('the audit line', () => /"who":"person:alice@example.com".*"decision":"refused"/.test(node.output));
  assert.match(await alice.run(['whoami'], { env: { CONCLAVE_CLIENT_TOKEN: cluster.adminToken } }), /admin/);
  assert.equal(refreshes(), 0);
});

test('a person signs in with a device code', async (t) => {
  const carol = new User(cluster);
  const command = carol.start(['login', '--device', '--yes']);
  const [, address, code] = await command.match(/Open (\S+) and enter the code (\S+)\n/);
  const page = await open(t, browser, address);
  await page.locator('[name=user_code]').fill(code);
  await click(page, 'Continue');
  await see(page, 'Confirm Device');
  await click(page, 'Continue');
  await enterName(page, 'carol');
  assert.match((await command.ended).output, /Signed in as person:carol@example.com/);
  assert.match(await carol.run(['get', 'pay', 'pool'], { status: 7 }), /person:carol@example.com lacks read/);

  const { refreshToken } = carol.session;
  assert.equal(await carol.run(['logout']), 'Signed out\n');
  assert.deepEqual(Object.keys(carol.session), ['targets', 'provider']);
  assert.match(await carol.run(['whoami']), /anonymous/);
  writeFileSync(carol.file, JSON.stringify([{ ...carol.session, idToken: 'old', refreshToken }]));
  assert.match(await carol.run(['put', 'open', 'key', '--value', '1'], { status: 7 }), /sign-in has ended.*run: conclave login --endpoint/);
});

test('a person who refuses offline access is signed in until the ID token expires', async (t) => {
  const bob = new User(cluster);
  assert.match((await logIn(t, bob, 'bob', '[ Cancel ]')).output, /no refresh token.*your consent.*Signed in as person:bob@example.com/s);
  outdate(bob);
  assert.match(await bob.run(['whoami'], { status: 7 }), /run: conclave login/);
});

test("with the provider's default settings, each missing claim is named, and a person signs in by subject", async (t) => {
  const strict = await startProvider({});
  const own = await startCluster(1, strict.flags);
  t.after(() => Promise.all([own.stop(), strict.stop()]));
  strict.allow(own);
  await enforce(own, 'pay', { who: ['person:alice', 'person:Bob'], may: ['read', 'write'], keys: [''] });
  const user = new User(own);
  const refused = await logIn(t, user, 'alice');
  assert.equal(refused.status, 7);
  assert.match(refused.output, /lacks the claim email; .*conformIdTokenClaims: false.*or change scopes or nameClaim/);

  strict.writeIdentityFile({ oidc: { nameClaim: 'sub' } });
  await until('the node reloads', () => own.members[0].output.split('loaded the identity file').length > 2);
  assert.match((await logIn(t, user, 'alice')).output, /lacks the claim groups; .*conformIdTokenClaims: false.*Signed in as person:alice/s);
  outdate(user);
  await user.run(['put', 'pay', 'pool', '--value', 'thirty-two']);
  assert.equal(strict.grants.at(-1), 'refresh_token');
  const bob = { CONCLAVE_CLIENT_TOKEN: strict.token('bob', { groups: undefined }) };
  assert.match(await user.run(['get', 'pay', 'pool'], { env: bob, status: 7 }), /name "person:Bob", which differs in letter case.*lacks the claim groups/);

  const page = await open(t, browser, `${own.url}/console/#/keys/pay/pool`, { failedRequests: /401/ });
  await signInAs(page, 'alice', 'person:alice');
  await see(page, 'thirty-two');
  await page.getByRole('button', { name: 'person:alice' }).click();
  await see(page, 'lacks the claim groups');
  await page.close(); // before its node stops
});

test('login asks again if the cluster names another client', async () => {
  const session = alice.session;
  writeFileSync(alice.file, JSON.stringify([{ ...session, provider: { ...session.provider, clientID: 'former' } }]));
  assert.match(await alice.run(['login'], { status: 1 }), /used to name the client former.*pass --yes/s);
  writeFileSync(alice.file, JSON.stringify([session]));
});

test('parallel commands use a refresh token once', async () => {
  const before = refreshes();
  for (const round of [1, 2]) {
    outdate(alice);
    assert.deepEqual(await Promise.all(Array.from({ length: 6 }, () => alice.run(['get', 'pay', 'pool']))), Array(6).fill('32'));
    assert.equal(refreshes(), before + round);
  }
});

test('a rotated signing key works at once, and the withdrawn one ends', async () => {
  const old = alice.session.idToken;
  provider.rotateKey();
  outdate(alice);
  await alice.run(['get', 'pay', 'pool']);
  assert.equal(await rejectionCause(old), 'unknown_key');
});

test('a watch, a long poll and the console command handle the expiry of an ID token', async (t) => {
  provider.tokenSeconds = 3;
  t.after(() => { provider.tokenSeconds = 3600; });
  outdate(alice);
  await alice.run(['whoami']);
  // With a second endpoint, the console command runs its proxy.
  const connection = ['--endpoint', `${cluster.url},${cluster.url}`];
  const [watch, proxy] = [alice.start(['watch', 'pay', '--initial']), alice.start(['console', '--print-url'], { connection })];
  t.after(() => [watch.stop(), proxy.stop()]);
  await watch.match(/pool/);
  const [, base, secret] = await proxy.match(/(http\S+)\/console\/#token=(\S+)\n/);
  const headers = { Authorization: `Bearer ${alice.session.idToken}` };
  const tag = (await cluster.request('GET', '/v1/kv/pay/pool')).headers.get('ETag');
  const poll = fetch(`${cluster.url}/v1/kv/pay/pool?wait=50s`, { headers: { ...headers, 'If-None-Match': tag } });
  await expiry(alice);
  assert.equal((await (await poll).json()).cause, 'expired');
  provider.tokenSeconds = 3600;
  await put(cluster, 'pay/later', '1');
  await watch.match(/later/);
  const whoami = async (url, token) => (await fetch(`${url}/v1/whoami`, { headers: token && { Authorization: `Bearer ${token}` } })).json();
  assert.equal((await whoami(base, secret)).who, 'person:alice@example.com');
  assert.equal((await whoami(base)).who, 'anonymous');
  assert.equal((await whoami(cluster.url, secret)).cause, 'unknown_token');
});

test('each refused token gets a cause and a remedy', async (t) => {
  const now = Math.floor(Date.now() / 1000);
  assert.equal(await rejectionCause(provider.token('alice', { aud: 'wiki' })), 'audience');
  assert.equal(await rejectionCause(provider.token('alice', { iat: now - 600, exp: now - 1 })), 'expired');

  const user = new User(cluster);
  const { status, output } = await logIn(t, user, 'unverified');
  assert.deepEqual([status, readdirSync(user.home)], [7, []]);
  assert.match(output, /hasn't verified the address unverified@example.com; verify it/);

  const issuer = 'https://kubernetes.default.svc';
  const account = { sub: 'system:serviceaccount:pay:app', nbf: now, email: undefined, 'kubernetes.io': { namespace: 'pay', serviceaccount: { name: 'app' } } };
  provider.writeIdentityFile({ audience: 'cfg.pay.svc', issuers: [{ name: issuer }], keys: [] });
  await until('the node reloads', () => node.output.includes('cfg.pay.svc'));
  assert.equal(await rejectionCause(provider.token('alice', { ...account, iss: issuer, aud: 'cfg.pay.svc' })), 'issuer');
  assert.equal(await rejectionCause(provider.token('alice', account)), 'name');

  const bob = provider.token('bob');
  await cluster.request('GET', '/v1/kv/pay/pool', { token: bob });
  await user.run(['access', 'revoke', 'person:Bob@Example.com'], { env: { CONCLAVE_ADMIN_TOKEN: cluster.adminToken } });
  assert.equal(await rejectionCause(bob), 'revoked');
});

test('tokens work while the provider is down, until they expire or the node restarts', async () => {
  outdate(alice);
  await alice.run(['whoami']);
  provider.down = true;
  writeFileSync(alice.file, JSON.stringify([{ ...alice.session, renew: new Date(0) }]));
  await alice.run(['put', 'pay', 'pool', '--value', '33']);
  outdate(alice);
  assert.match(await alice.run(['get', 'pay', 'pool'], { status: 1 }), /renew your sign-in: reach the provider/);
  await node.kill();
  await node.start();
  assert.equal(await rejectionCause(alice.session.idToken), 'no_keys');
  await cluster.request('GET', '/v1/kv/pay/pool');
  provider.down = false;
  await node.kill();
  await node.start(); // A running node would retry within 10 s.
  assert.equal(await alice.run(['get', 'pay', 'pool']), '33');
});

test('tokens reach no log, no output and no file that others can read', () => {
  const directory = dirname(alice.file);
  assert.equal(statSync(directory).mode & 0o777, 0o700);
  assert.deepEqual(readdirSync(directory).map((name) => statSync(join(directory, name)).mode & 0o777), [0o600, 0o600]);
  assert.ok(provider.tokens.length > 20);
  for (const token of provider.tokens) assert.ok(!(node.output + alice.printed).includes(token.slice(-40)));
});

test('a cluster without a provider contacts nobody and offers no sign-in', async (t) => {
  const spy = await startProvider();
  const plain = await startCluster();
  t.after(() => Promise.all([plain.stop(), spy.stop()]));
  assert.match(await new User(plain).run(['login'], { status: 1 }), /offers no sign-in; an admin can set spec.access.oidc/);
  assert.equal((await fetch(`${plain.url}/v1/whoami`, { headers: { Authorization: `Bearer ${spy.token('alice')}` } })).status, 401);
  assert.match((await fetch(`${plain.url}/console/`)).headers.get('Content-Security-Policy'), /connect-src 'self';/);
  assert.deepEqual(spy.requests, []);
});
