// Follows a Conclave channel, and reports whether each change works. Needs Node.js 18 or later.
import { readFile } from 'node:fs/promises';
import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const { CONCLAVE_ENDPOINT, CONCLAVE_CLIENT_TOKEN_FILE, CONCLAVE_CA, POD_NAME } = process.env;
if (!CONCLAVE_ENDPOINT || !POD_NAME) {
  throw new Error('set CONCLAVE_ENDPOINT and POD_NAME');
}
const render = new URL('/v1/render/pay?prefix=app/&channel=live', CONCLAVE_ENDPOINT);
const transport = render.protocol === 'http:' ? http : https;
let etag = '';
let state = 'applying';

/**
 * Replace this with your own code. To reject the document, throw before you change anything.
 * @param {string} document
 */
async function apply(document) {
  const poolSize = JSON.parse(document)['pool-size'];
  if (!Number.isInteger(poolSize) || poolSize < 1) {
    throw new Error('pool-size must be a positive integer');
  }
  console.log(`pool size is ${poolSize}`);
}

/**
 * Sends the verdict on the document that etag names. Returns the current ETag, and the document if it changed.
 * @param {string} query
 * @param {number} timeout in milliseconds
 * @param {AbortSignal} [signal]
 */
async function report(query, timeout, signal) {
  /** @type {Record<string, string>} */
  const headers = { 'Conclave-Reader': `${POD_NAME}; state=${state}`, 'Conclave-Reader-Facts': 'kind=program' };
  if (etag) {
    headers['If-None-Match'] = etag;
  } else { // Without a quorum, start from values that are up to a day old.
    headers['Cache-Control'] = 'stale-if-error=86400';
  }
  if (CONCLAVE_CLIENT_TOKEN_FILE) { // The kubelet rotates the token and the CA, so read them for each request.
    const token = await readFile(CONCLAVE_CLIENT_TOKEN_FILE, 'utf8');
    headers.Authorization = `Bearer ${token.trim()}`;
  }
  const ca = CONCLAVE_CA ? await readFile(CONCLAVE_CA) : undefined;
  /** @type {http.IncomingMessage} */
  const response = await new Promise((resolve, reject) => {
    // "agent: false" opens a new connection, so that the Service can pick another member.
    const request = transport.get(render.href + query, { headers, ca, timeout, signal, agent: false }, resolve);
    request.on('timeout', () => request.destroy(new Error(`no response in ${timeout} ms`)));
    request.on('error', reject);
  });
  const document = await text(response);
  if ((response.statusCode !== 200 && response.statusCode !== 304) || !response.headers.etag) {
    throw new Error(`status ${response.statusCode}: ${document}`);
  }
  return { etag: response.headers.etag, document };
}

/** @param {AbortSignal} signal ends the wait for a change */
async function poll(signal) {
  const current = etag ? await report('&wait=30s', 40_000, signal) : await report('', 10_000, signal);
  if (current.etag === etag) {
    return;
  }
  etag = current.etag;
  try {
    await apply(current.document);
    state = 'accepted';
  } catch (error) {
    console.error(`rejected: ${error}`);
    state = 'rejected; reason=check';
  }
}

const stop = new AbortController();
process.once('SIGTERM', () => stop.abort());
process.once('SIGINT', () => stop.abort());
let backoff = 250;
while (!stop.signal.aborted) {
  try {
    await poll(stop.signal);
    backoff = 250;
  } catch (error) {
    if (!stop.signal.aborted) {
      console.error(`read failed: ${error}`);
      await sleep(backoff * (1 + Math.random()) / 2);
      backoff = Math.min(2 * backoff, 5000);
    }
  }
}
// Without this report, a rollout would blame its candidate for the reader's silence.
state = 'leaving';
await report('', 5000).catch((error) => console.error(`last report failed: ${error}`));
