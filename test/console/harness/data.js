// Writes and reads test data through the API.
import { createHash, randomBytes } from 'node:crypto';

const keyURL = (path) => `/v1/kv/${path.split('/').map(encodeURIComponent).join('/')}`;

export const send = (cluster, method, path, document, token) => cluster.request(method, path, { body: JSON.stringify(document), token });

/** Writes NAMESPACE/KEY and returns the revision. */
export async function put(cluster, path, body, type = 'text/plain', token) {
  return Number((await cluster.request('PUT', keyURL(path), { body, type, token })).headers.get('Conclave-Revision'));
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
