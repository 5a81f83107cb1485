// Writes and reads test data through the API.
import { createHash, randomBytes } from 'node:crypto';
import { typeFor } from '../../../../internal/node/console/static/lib/value.js';

const keyURL = (path) => `/v1/kv/${path.split('/').map(encodeURIComponent).join('/')}`;

// Tests show broken states too, so the node must store their data even if it would harm readers.
const FORCE = { 'Conclave-Force': 'true' };

export const send = (cluster, method, path, document, token) => cluster.request(method, path, { body: JSON.stringify(document), token, headers: FORCE });

/** Writes NAMESPACE/KEY and returns the revision. */
export async function put(cluster, path, body, type = 'text/plain', token) {
  return Number((await cluster.request('PUT', keyURL(path), { body, type, token, headers: FORCE })).headers.get('Conclave-Revision'));
}

/** Writes several keys of a namespace as one revision, and returns it. A key's extension gives its media type, and null deletes it. */
export async function commit(cluster, namespace, values, { message, token, configSet } = {}) {
  const then = Object.entries(values).map(([key, text]) => (text === null ? { op: 'delete', key } : { op: 'put', key, type: typeFor(key), text }));
  const headers = { ...FORCE, ...(message && { 'Conclave-Reason': encodeURIComponent(message) }), ...(configSet && { 'Conclave-Assert': `configsets:${namespace}/${configSet}` }) };
  const reply = await cluster.request('POST', '/v1/txn', { body: JSON.stringify({ namespace, then }), headers, token: configSet ? cluster.operatorToken : token });
  return (await reply.json()).revision;
}

export async function entry(cluster, path) {
  return (await cluster.request('GET', `${keyURL(path)}?meta=1`)).json();
}

/** Writes `count` keys, named by keyOf(index). */
export async function putMany(cluster, namespace, count, keyOf) {
  for (let start = 0; start < count; start += 125) {
    const then = Array.from({ length: Math.min(125, count - start) }, (_, i) =>
      ({ op: 'put', key: keyOf(start + i), type: 'application/json', text: `{"index": ${start + i}}` }));
    await send(cluster, 'POST', '/v1/txn', { namespace, then });
  }
}

async function changeTokens(cluster, change) {
  const document = await (await cluster.request('GET', '/v1/access')).json();
  await send(cluster, 'PUT', '/v1/access', { ...document, tokens: change(document.tokens ?? []) });
}

export async function createToken(cluster, name) {
  const secret = `conclave_${randomBytes(32).toString('base64url')}`;
  const sha256 = createHash('sha256').update(secret).digest('hex');
  await changeTokens(cluster, (tokens) => [...tokens, { name, sha256, issued: new Date(Date.now() - 60_000), expires: new Date(Date.now() + 3_600_000) }]);
  return secret;
}

export function expireTokens(cluster, name) {
  return changeTokens(cluster, (tokens) => tokens.map((token) => (token.name === name ? { ...token, expires: new Date() } : token)));
}

export function enforce(cluster, namespace, ...rules) {
  return send(cluster, 'PUT', `/v1/access/${namespace}`, { mode: 'enforced', rules });
}

/** Has the node copy a field between two texts of one file. Returns undefined if it refuses. */
export async function copyField(cluster, name, field, source, target) {
  const body = JSON.stringify({
    target: { key: `prod/${name}`, type: 'text/plain', text: target },
    copy: { layers: ['prod/'], key: { name }, field, source: { type: 'text/plain', text: source } },
  });
  const reply = await fetch(`${cluster.url}/v1/edit/copies`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body });
  const { text, detail } = await reply.json();
  if (![200, 409].includes(reply.status)) throw new Error(`copy of ${field}: ${detail}`);
  return text;
}
