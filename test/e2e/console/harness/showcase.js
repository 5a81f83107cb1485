// The store of the screenshots: a shop's services with environments, messages, a ConfigSet, a secret and a rollout.
import { commit, createToken, putMany, send } from './data.js';

const gateway = (timeout, attempts) => `# Services reload this without a restart.
host: cards.example.com
timeoutMillis: ${timeout}
retry:
  attempts: ${attempts}
  jitter: true
`;

/** Writes the data. Returns the token of the author on-call, and the time of each revision. */
export async function writeShowcase(cluster) {
  const tokens = {};
  for (const name of ['deploy', 'on-call', 'growth', 'rotation']) tokens[name] = await createToken(cluster, name);
  const write = (by, namespace, message, values) => commit(cluster, namespace, values, { message, token: tokens[by] });
  await putMany(cluster, 'search', 240, (i) => `shards/${String(i).padStart(3, '0')}`);
  await send(cluster, 'PUT', '/v1/access/payments', { sensitive: ['secrets/'], rules: [{ who: ['token:rotation', 'token:on-call'], may: ['read', 'write'], keys: [''] }] });
  await write('rotation', 'payments', 'Set up the ledger', { 'secrets/ledger-password': 'first', 'db/url': 'postgres://ledger.payments.svc/ledger', 'fraud/rules.yaml': 'review: 0.6\nblock: 0.92\n' });
  await write('deploy', 'notifications', 'Add the mail relay', { 'smtp/host': 'relay.example.com', 'smtp/port': '587', 'rate/per-minute': '600' });
  await commit(cluster, 'ingress', { 'limits/requests-per-second': '400', 'limits/burst': '800' }, { configSet: 'limits', message: 'git 3f9a1c2' });
  await write('deploy', 'storefront', 'Launch the new theme', { 'web/banner': 'Welcome', 'web/page-size': '24', 'web/theme': 'light' });
  await send(cluster, 'PUT', '/v1/channels/storefront/live', { prefix: 'web/' });
  await send(cluster, 'POST', '/v1/rollouts/storefront/live', { action: 'start' }, tokens.deploy);
  await write('deploy', 'checkout', 'Import from the chart', {
    'base/gateway.yaml': gateway(800, 2), 'base/db/pool': '8', 'base/log/level': 'info', 'base/flags/wallets.json': '{"enabled": false, "percent": 0}',
    'staging/db/host': 'db.staging.svc', 'staging/log/level': 'debug', 'staging/flags/wallets.json': '{"enabled": true, "percent": 100}',
    'prod/gateway.yaml': gateway(800, 2), 'prod/db/host': 'db.prod.svc', 'prod/db/pool': '24', 'prod/log/level': 'warn',
    'prod/flags/wallets.json': '{"enabled": true, "percent": 10}',
  });
  for (const name of ['staging', 'prod']) {
    await send(cluster, 'PUT', `/v1/channels/checkout/${name}`, { layers: ['base/', `${name}/`] });
    await send(cluster, 'POST', `/v1/rollouts/checkout/${name}`, { action: 'start' }, tokens.deploy);
  }
  await write('growth', 'checkout', 'Offer wallets to a quarter of customers', { 'prod/flags/wallets.json': '{"enabled": true, "percent": 25}' });
  await write('rotation', 'payments', 'Monthly rotation', { 'secrets/ledger-password': 'second' });
  await commit(cluster, 'ingress', { 'limits/requests-per-second': '600' }, { configSet: 'limits', message: 'git 8d41e07' });
  await write('growth', 'storefront', 'Announce free shipping', { 'web/banner': 'Free shipping this week', 'web/page-size': '36' });
  await send(cluster, 'POST', '/v1/rollouts/storefront/live', { action: 'start' }, tokens.growth);
  await write('on-call', 'checkout', 'The card gateway is slow', { 'prod/gateway.yaml': gateway(1500, 4), 'prod/db/pool': '32' });
  const { revisions } = await (await cluster.request('GET', '/v1/activity')).json();
  return { token: tokens['on-call'], times: revisions.map(({ time }) => Date.parse(time)) };
}
