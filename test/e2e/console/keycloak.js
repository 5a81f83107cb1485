// Sign-in at a real Keycloak, with its default lifetimes. test/e2e/signin.sh runs this file.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { launch, open } from './harness/browser.js';
import { startCluster, until } from './harness/cluster.js';
import { User } from './harness/command.js';
import { Realm, enterPassword } from './harness/keycloak.js';
import { click, editor, go, save, see } from './harness/page.js';

const { KEYCLOAK_URL, NODE_EXTRA_CA_CERTS: CA, CONCLAVE_IMAGE, KUBECONFIG } = process.env;
const browser = await launch([new URL(KEYCLOAK_URL).hostname, '10.244.*']); // The second are the pods of test/harness/kube.
const directory = mkdtempSync(join(tmpdir(), 'conclave-keycloak-'));
after(() => browser.close().then(() => rmSync(directory, { recursive: true })));

/** Starts a node with an identity file. `configure` changes the provider's settings, and waits for the node. */
async function localSite(t, oidc) {
  const file = join(directory, 'identity.json');
  const write = (fields) => writeFileSync(file, JSON.stringify({ oidc: { ...oidc, ca: readFileSync(CA, 'utf8'), ...fields } }));
  write();
  const cluster = await startCluster(1, ['--identity-file', file]);
  t.after(() => cluster.stop());
  return Object.assign(cluster, {
    async configure(fields) {
      write(fields);
      await until('the node reloads', () => cluster.members[0].output.split('loaded the identity file').length > 2);
    },
  });
}

/** Creates the sample RaftCluster in mode Enforced. The command line reaches it by name, and the browser over HTTPS. */
async function kubernetesSite(_, oidc) {
  const kubectl = async (...args) => (await promisify(execFile)('kubectl', ['--namespace', 'shop', ...args])).stdout;
  async function configure(fields) {
    const access = { mode: 'Enforced', oidc: { ...oidc, caConfigMap: 'keycloak-ca', ...fields } };
    const generation = await kubectl('patch', 'raftcluster/cfg', '--type=merge', '--patch', JSON.stringify({ spec: { access } }), '--output=jsonpath={.metadata.generation}');
    for (const goal of [`jsonpath={.status.observedGeneration}=${generation}`, 'condition=Ready', 'condition=IdentityReady']) {
      await kubectl('wait', `--for=${goal}`, '--timeout=5m', 'raftcluster/cfg');
    }
  }
  await kubectl('create', 'namespace', 'shop');
  await kubectl('create', 'configmap', 'keycloak-ca', `--from-file=ca.crt=${CA}`);
  await kubectl('create', '--filename', fileURLToPath(new URL('../../../config/samples/raftcluster.yaml', import.meta.url)));
  await configure();
  const [image, address] = (await kubectl('get', 'pod/cfg-0', '--output=jsonpath={.spec.containers[0].image} {.status.podIP}')).split(' ');
  assert.equal(image, CONCLAVE_IMAGE);
  return { url: `https://${address}:8443`, directory, connection: ['--cluster', 'cfg', '-n', 'shop'], env: { KUBECONFIG }, configure };
}

const visit = (t, address) => open(t, browser, address, { ignoreHTTPSErrors: true, failedRequests: /40[014]|ERR_CONNECTION/ });

async function logIn(t, user, name) {
  const command = user.start(['login', '--yes', '--provider-ca', CA]);
  const [address] = await command.match(/^http\S+(?=\n)/m);
  await enterPassword(await visit(t, address), name);
  return (await command.ended).output;
}

async function logInByDevice(t, user, name) {
  const command = user.start(['login', '--device', '--yes', '--provider-ca', CA]);
  const [, address, code] = await command.match(/Open (\S+) and enter the code (\S+)\n/);
  const page = await visit(t, address);
  await page.locator('[name=device_user_code]').fill(code);
  await click(page, 'Submit');
  await enterPassword(page, name);
  await click(page, 'Yes');
  return (await command.ended).output;
}

/** Makes the next command renew the ID token. */
const outdate = (user) => writeFileSync(user.file, JSON.stringify([{ ...user.session, renew: new Date(0), expires: new Date(0) }]));

async function runScenario(t, startSite) {
  const realm = await new Realm().create();
  const site = await startSite(t, { issuer: realm.issuer, clientID: 'conclave' });
  await realm.register(site.url);
  const [root, alice, bob] = [new User(site), new User(site), new User(site)];
  const admin = (args, input) => root.run([...args, '--admin'], { input, env: { CONCLAVE_ADMIN_TOKEN: site.adminToken } });
  for (const [namespace, who] of [['pay', 'team:/pay'], ['shop', 'team:shop-writer']]) {
    await admin(['access', 'set', namespace, '-'], JSON.stringify({ mode: 'enforced', rules: [{ who: [who], may: ['read', 'write'], keys: [''] }] }));
  }
  const passed = (step) => t.diagnostic(`EVIDENCE ${t.name}: ${step}`);

  assert.match(await logIn(t, alice, 'alice'), /^Sign in.*\nhttp\S+\nSigned in as person:alice@example.com\n$/);
  await alice.run(['put', 'pay', 'pool', '--value', 'thirty-two']);
  assert.match(await alice.run(['get', 'shop', 'pool'], { status: 7 }), /person:alice@example.com lacks read/);
  passed('browser sign-in, and a right through a group');

  assert.match(await logInByDevice(t, bob, 'bob'), /lacks the claim groups.*Signed in as person:bob@example.com/s);
  await bob.run(['get', 'pay', 'pool'], { status: 7 });
  passed('device sign-in');

  const page = await visit(t, `${site.url}/console/#/keys/pay/pool`);
  await click(page, 'Sign in');
  await page.getByRole('button', { name: 'Continue with' }).click();
  await enterPassword(page, 'alice');
  await see(page, 'thirty-two');
  passed('console sign-in');

  const held = () => page.evaluate(() => JSON.parse(sessionStorage.getItem('conclave.credential')));
  const [first, firstInPage] = [alice.session.idToken, await held()];
  const seconds = Math.ceil((firstInPage.renewal.expires - Date.now()) / 1000) + 2;
  await sleep(seconds * 1000);
  assert.match(await root.run(['whoami'], { env: { CONCLAVE_CLIENT_TOKEN: first }, status: 7 }), /ID token expired/);
  await go(page, '#/edit/pay/pool');
  await editor(page).fill('sixty-four');
  await save(page);
  assert.notEqual((await held()).token, firstInPage.token);
  assert.match(await alice.run(['get', 'pay', 'pool']), /sixty-four/);
  passed(`the command line and the console work ${seconds} s later, when their first ID tokens have expired`);

  await realm.disable('alice');
  await admin(['access', 'revoke', 'person:Alice@Example.com']);
  assert.match(await alice.run(['put', 'pay', 'pool', '--value', '1'], { status: 7 }), /is revoked/);
  await page.reload();
  await see(page, 'is revoked');
  await page.close();
  outdate(alice);
  assert.match(await alice.run(['whoami'], { status: 7 }), /sign-in has ended.*run: conclave login/);
  passed('a revocation ends both ID tokens, and a disabled person gets no new one');

  await site.configure({ groupsClaim: 'realm_access.roles' });
  await bob.run(['put', 'shop', 'pool', '--value', '1'], { status: 7 });
  assert.match(await bob.run(['whoami']), /lacks the claim realm_access.roles; .*Add to ID token/);
  await realm.addRolesToIDToken();
  outdate(bob);
  await bob.run(['put', 'shop', 'pool', '--value', '1']);
  passed('a right through a composite role in realm_access.roles');

  const session = bob.session;
  assert.equal(await bob.run(['logout']), 'Signed out\n');
  writeFileSync(bob.file, JSON.stringify([session]));
  outdate(bob);
  assert.match(await bob.run(['whoami'], { status: 7 }), /sign-in has ended/);
  passed('logout revokes the refresh token');
}

describe('Keycloak', { concurrency: true }, () => {
  test('a local node', (t) => runScenario(t, localSite));
  test('the image on Kubernetes', { skip: !CONCLAVE_IMAGE }, (t) => runScenario(t, kubernetesSite));
});
