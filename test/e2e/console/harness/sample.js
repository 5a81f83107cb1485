// A small store with authors, a schema and some history.
import { createToken, put, putMany, send } from './data.js';

const JSON_TYPE = 'application/json';
const YAML = 'application/yaml';

const gateway = (timeout, attempts) => `# Services reload this without a restart.
endpoint: "https://cards.example.com/v2"
currencies: ["EUR", "USD", "GBP"]
timeoutMillis: ${timeout}
retry:
  attempts: ${attempts}
  jitter: true
circuitBreaker:
  failureRate: 0.25
`;

/** Writes the sample data, and returns the token of the author on-call. */
export async function writeSample(cluster) {
  const deploy = await createToken(cluster, 'deploy');
  const onCall = await createToken(cluster, 'on-call');
  let revision;
  for (const [key, value, type] of [
    ['checkout/gateway.yaml', gateway(800, 2), YAML],
    ['checkout/limits.json', '{\n  "maxAmount": 500000,\n  "perMinute": 120,\n  "regions": ["eu", "us"]\n}\n', JSON_TYPE],
    ['checkout/receipt.txt', 'Thank you for your order.\r\nKeep this receipt.\r\n'],
    ['db/pool.json', '{"min": 4, "max": 32, "idleSeconds": 300}', JSON_TYPE],
    ['db/url', 'postgres://db.payments.svc:5432/ledger'],
    ['flags/instant-refunds', 'false', JSON_TYPE],
    ['flags/wallets', '{"enabled": true, "percent": 25}', JSON_TYPE],
    ['fraud/model.bin', Buffer.alloc(48_000, 0xfe), 'application/octet-stream'],
    ['fraud/rules.yaml', 'review: 0.6\nblock: 0.92\n', YAML],
    ['logging.properties', 'level=info\nsampleRate=0.1\n', 'text/x-java-properties'],
  ]) revision = await put(cluster, `payments/${key}`, value, type, deploy);
  await send(cluster, 'PUT', '/v1/schemas/payments/checkout/gateway', { properties: { timeoutMillis: { type: 'integer', maximum: 5000 } } });
  await send(cluster, 'PUT', '/v1/settings/payments', { quotaBytes: 128 * 1024 });
  await put(cluster, 'payments/flags/instant-refunds', 'true', JSON_TYPE, deploy);
  await send(cluster, 'POST', '/v1/rollback/payments', { to: revision, prefix: 'flags/', reason: 'Refunds time out' }, onCall);
  await put(cluster, 'payments/checkout/gateway.yaml', gateway(1500, 4), YAML, onCall);
  await putMany(cluster, 'search', 1000, (i) => `shards/${String(i).padStart(4, '0')}`);
  await put(cluster, 'storefront/banner', 'Free shipping this week');
  return onCall;
}
