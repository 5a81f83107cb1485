// Follows a Conclave channel, and reports whether each change works. Needs Node.js 18.3.
// Install it as the package conclave-reader, or copy this file unchanged.
// The variables CONCLAVE_ENDPOINT, CONCLAVE_CLIENT_TOKEN_FILE, CONCLAVE_CA and POD_NAME configure the connection.
import cluster from 'node:cluster';
import { realpathSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import http from 'node:http';
import https from 'node:https';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { isGeneratorObject } from 'node:util/types';

const MAX_BYTES = 16 << 20;
const RETRY_MILLISECONDS = 5000; // The last report and readOnce are retried for this long, which outlasts an election.
const READ_ONCE_TRIES = 3; // A silent member uses up RETRY_MILLISECONDS, but a new connection may reach another member.
const NO_REPORT = ''; // A request with this state names no reader.
// Connect as curl does: try each address of a host (from Node.js 18.13), and trust an intermediate CA without its
// root (from Node.js 20.18 and 22.9).
const CONNECTION = { agent: false, timeout: 5000, autoSelectFamily: true, allowPartialTrustChain: true };

/** Calls apply with a file of a channel, parsed as JSON, and again after each change. */
export class ConfigReader {
  #url;
  #name;
  #requiredHeaders;
  #apply;
  #stopping = new AbortController();
  /** @type {Promise<void> | undefined} */
  #following;
  #etag = ''; // It is empty until the first document arrives.
  #document = '';
  #warnings = new Set();
  #ready = false;
  #isCandidate = false;
  #inOutage = false;
  #state = 'applying';
  #facts = 'kind=program';

  /**
   * @param {string} namespace
   * @param {string} channel
   * @param {string} file An empty file selects all keys.
   * @param {(config: any) => unknown} apply It may be async, and runs one call at a time. To reject a document, it
   *   throws before it changes anything.
   * @param {{query?: string, name?: string}} [options] query has further parameters of the render, such as
   *   "prefix=app/". name must be unique among the file's readers, and defaults to POD_NAME or the host name.
   *   In a worker of node:cluster, the default ends with the process ID.
   */
  constructor(namespace, channel, file, apply, { query = '', name = '' } = {}) {
    const endpoint = (process.env.CONCLAVE_ENDPOINT ?? '').replace(/\/+$/, '');
    if (/,\s*https?:\/\//.test(endpoint)) {
      throw new Error("CONCLAVE_ENDPOINT has a list, but this reader takes one URL; use the cluster's Service");
    }
    if (!/^https?:\/\/[^\s@?#]+$/.test(endpoint) || endpoint.endsWith('/v1')) {
      throw new Error('set CONCLAVE_ENDPOINT to a URL such as http://cfg:8400, without a user, a query or /v1');
    }
    this.#name = name || defaultName();
    if (!/^[\w.:@/-]{1,253}$/.test(this.#name)) {
      throw new Error('name or POD_NAME must have 1 to 253 letters, digits and characters of . _ - : @ /');
    }
    const parameters = new URLSearchParams({ channel, format: 'json', ...(file ? { key: file } : {}) });
    this.#url = new URL(`${endpoint}/v1/render/${encodeURIComponent(namespace)}?${parameters}${query && `&${query}`}`);
    this.#requiredHeaders = file ? ['Conclave-Release', 'Conclave-Sources'] : ['Conclave-Release'];
    this.#apply = apply;
  }

  /**
   * Returns the stable release's file, parsed as JSON, or throws. It neither reports nor calls apply.
   * Use it instead of start in a command or a migration, which a rollout must not take for a restarted server.
   * @returns {Promise<any>}
   */
  async readOnce() {
    const keepAlive = setInterval(() => {}, 60_000); // The reader's sockets and timers keep no process alive.
    const request = this.#requestWithRetries(NO_REPORT, READ_ONCE_TRIES);
    const { response, body } = await request.finally(() => clearInterval(keepAlive));
    this.#checkResponse(response, body);
    for (const warning of response.headersDistinct['conclave-warning'] ?? []) {
      console.warn(`conclave: warning: ${warning}`);
    }
    return JSON.parse(body);
  }

  /** Starts to read in the background, which keeps no process alive. */
  start() {
    this.#following ??= this.#follow();
  }

  /** Whether apply has succeeded once. */
  get ready() {
    return this.#ready;
  }

  /**
   * Waits until apply has succeeded once, and returns whether it has.
   * @param {number} timeout in milliseconds
   */
  async waitReady(timeout) {
    const deadline = performance.now() + timeout;
    while (!this.#ready && !this.#stopped && performance.now() < deadline) {
      await sleep(20); // This timer keeps the process alive for the caller.
    }
    return this.#ready;
  }

  /**
   * Reports that this reader leaves, so that a rollout doesn't count it as failed. Waits up to 10 s.
   * Call it only on an orderly end. After an uncaught exception, it would hide the crash from the rollout.
   */
  async stop() {
    this.#stopping.abort();
    const timer = new AbortController();
    await Promise.race([this.#following, sleep(10_000, null, { signal: timer.signal })]);
    timer.abort();
  }

  get #stopped() {
    return this.#stopping.signal.aborted;
  }

  /**
   * Waits for a time, or until the reader stops. It ends early with the result of finished, if that comes first.
   * @param {number} milliseconds
   * @param {Promise<boolean>} [finished]
   */
  async #pause(milliseconds, finished) {
    if (this.#stopped) {
      return false;
    }
    // A sleep on the reader's own signal would keep its listener there after an early end.
    const timer = new AbortController();
    const end = () => {
      this.#stopping.signal.removeEventListener('abort', end);
      timer.abort();
    };
    this.#stopping.signal.addEventListener('abort', end);
    const slept = sleep(Math.max(milliseconds, 1), false, { ref: false, signal: timer.signal }).catch(() => false);
    return Promise.race([finished ?? slept, slept]).finally(end);
  }

  async #follow() {
    let backoff = 250;
    while (!this.#stopped) {
      const nextPoll = performance.now() + 1000;
      const changed = await this.#poll();
      const mustRetry = this.#etag && !this.#ready;
      if ((changed || mustRetry) && !this.#stopped) {
        await this.#applyWhileReporting();
      }
      // A rollout blames its candidate only for readers that worked on the stable release.
      if (this.#state !== 'applying' && !this.#isCandidate) {
        this.#facts = `kind=program; stable=${this.#state === 'accepted' ? 'worked' : 'failed'}`;
      }
      if (this.#inOutage || !this.#ready) {
        await this.#pause(backoff * (1 + Math.random()) / 2);
        backoff = Math.min(2 * backoff, 5000);
        continue;
      }
      backoff = 250;
      if (!changed) { // A proxy may respond without waiting.
        await this.#pause(nextPoll - performance.now());
      }
    }
    if (this.#etag) {
      await this.#requestWithRetries('leaving', 1).catch(() => {});
    }
  }

  /**
   * Repeats a request while no member serves it. After RETRY_MILLISECONDS and minTries, the last try decides.
   * @param {string} state
   * @param {number} minTries
   */
  async #requestWithRetries(state, minTries) {
    const deadline = performance.now() + RETRY_MILLISECONDS;
    let tries = 0;
    const isLastTry = () => tries >= minTries && performance.now() >= deadline;
    while (true) {
      tries++;
      try {
        const result = await this.#request(state, 0);
        if (Number(result.response.statusCode) < 500 || isLastTry()) {
          return result;
        }
      } catch (error) {
        if (isLastTry()) {
          throw error;
        }
      }
      await sleep(250, null, { ref: false });
    }
  }

  /** Reports the verdict, and returns whether a new document arrived. */
  async #poll() {
    if (this.#ready && !this.#inOutage) {
      try {
        return await this.#read(30);
      } catch { /* A proxy or a member may cut a long poll. Only a plain read shows an outage. */ }
    }
    try {
      const changed = await this.#read(0);
      if (this.#inOutage) {
        console.warn('conclave: reads work again');
      }
      this.#inOutage = false;
      return changed;
    } catch (error) {
      if (!this.#stopped) { // If a host has several addresses, each has an error of its own.
        console.warn(`conclave: read failed: ${error instanceof AggregateError ? error.errors : error}`);
      }
      this.#inOutage = true;
      return false;
    }
  }

  /** @param {number} wait in seconds */
  async #read(wait) {
    const { response, body } = await this.#request(this.#state, wait);
    const { statusCode, headers, headersDistinct } = response;
    const isCandidate = String(headers['conclave-release']).endsWith('; candidate');
    if (statusCode === 304 && this.#etag) {
      if (headers['conclave-release']) { // The candidate may have become the stable release.
        this.#isCandidate = isCandidate;
      }
      return false;
    }
    this.#checkResponse(response, body);
    if (isCandidate && headers['conclave-consistency'] === 'local') {
      throw new Error('no quorum answered, and the member offers a candidate that may have been withdrawn');
    }
    const warnings = new Set(headersDistinct['conclave-warning']);
    if (!headers.etag) {
      warnings.add('a proxy removes the ETag, so rollouts get no verdict; configure it to pass that header on');
    }
    for (const warning of warnings) {
      if (!this.#warnings.has(warning)) {
        console.warn(`conclave: warning: ${warning}`);
      }
    }
    this.#warnings = warnings;
    const changed = !this.#etag || body !== this.#document; // A proxy may change or remove the ETag.
    this.#etag = headers.etag || '"unknown"';
    this.#document = body;
    this.#isCandidate = isCandidate;
    if (changed) {
      this.#state = 'applying';
    }
    return changed;
  }

  /**
   * Throws unless the response is a document of the channel.
   * @param {http.IncomingMessage} response
   * @param {string} body
   */
  #checkResponse({ statusCode, headers }, body) {
    if (statusCode !== 200) {
      throw new Error(`status ${statusCode}: ${body.slice(0, 500).replace(/\p{Cc}/gu, ' ')}`);
    }
    const missing = this.#requiredHeaders.find((header) => !headers[header.toLowerCase()]);
    if (missing) {
      throw new Error(`the response has no ${missing} header; check the endpoint, and any proxy before it`);
    }
  }

  /** Calls apply, and reports each second meanwhile, so that a slow reader isn't listed as silent. */
  async #applyWhileReporting() {
    const state = this.#state;
    const applied = this.#tryApply().then(() => true);
    let finished = await this.#pause(1000, applied);
    while (!finished && !this.#stopped) {
      await this.#request(state, 0).catch(() => {});
      finished = await this.#pause(1000, applied);
    }
  }

  async #tryApply() {
    try {
      const result = await this.#apply(JSON.parse(this.#document));
      if (isGeneratorObject(result)) {
        throw new TypeError("apply is a generator, so its body didn't run; make it a plain or async function");
      }
      this.#state = 'accepted';
      this.#ready = true;
    } catch (error) {
      this.#state = 'rejected; reason=check';
      console.warn('conclave: rejected:', error instanceof Error ? String(error) : error);
    }
  }

  /**
   * Reports a state.
   * @param {string} state
   * @param {number} wait how many seconds the member may wait for a change
   */
  async #request(state, wait) {
    /** @type {Record<string, string>} */
    const headers = {};
    if (state !== NO_REPORT) {
      headers['Conclave-Reader'] = `${this.#name}; state=${state}`;
      headers['Conclave-Reader-Facts'] = this.#facts;
    }
    if (state !== NO_REPORT && this.#etag) {
      headers['If-None-Match'] = this.#etag;
    } else { // Without a quorum, start from values that are up to a day old.
      headers['Cache-Control'] = 'stale-if-error=86400';
    }
    if (wait) { // Unlike the parameter wait, this is no error if a proxy removes If-None-Match.
      headers.Prefer = `wait=${wait}`;
    }
    const { CONCLAVE_CLIENT_TOKEN_FILE, CONCLAVE_CA, CONCLAVE_OPTIONAL } = process.env;
    if (CONCLAVE_OPTIONAL) { // the overlays and files that may be absent
      headers['Conclave-Optional'] = encodeURI(CONCLAVE_OPTIONAL).replaceAll('%20', ' ');
    }
    if (CONCLAVE_CLIENT_TOKEN_FILE) { // The kubelet rotates the token and the CA, so read them for each request.
      headers.Authorization = `Bearer ${await readToken(CONCLAVE_CLIENT_TOKEN_FILE)}`;
    }
    const ca = CONCLAVE_CA ? await readFile(CONCLAVE_CA) : undefined;
    const signal = ['leaving', NO_REPORT].includes(state) ? undefined : this.#stopping.signal;
    return get(this.#url, { headers, ca, signal }, (wait + 10) * 1000);
  }
}

function defaultName() {
  const pod = process.env.POD_NAME || hostname();
  if (!cluster.isWorker) {
    return pod;
  }
  // Under a shared name, a healthy worker's reports would hide that another worker hangs.
  const suffix = `-${process.pid}`;
  return pod.slice(0, 253 - suffix.length) + suffix;
}

/**
 * Sends a request on a new connection, so that the Service can pick another member.
 * @param {URL} url
 * @param {https.RequestOptions} options
 * @param {number} timeout how many milliseconds the connection may be silent
 */
async function get(url, options, timeout) {
  const transport = url.protocol === 'http:' ? http : https;
  /** @type {http.IncomingMessage} */
  const response = await new Promise((resolve, reject) => {
    const request = transport.get(url, { ...options, ...CONNECTION }, resolve);
    request.setTimeout(timeout); // This replaces the 5 s once the socket has connected.
    request.on('socket', (socket) => socket.unref());
    request.on('timeout', () => request.destroy(new Error(`the request to ${url.host} timed out`)));
    request.on('error', reject);
  });
  const chunks = [];
  let size = 0;
  for await (const chunk of response) {
    size += chunk.length;
    if (size > MAX_BYTES) {
      throw new Error('the response is longer than 16 MiB');
    }
    chunks.push(chunk);
  }
  return { response, body: new TextDecoder().decode(Buffer.concat(chunks)) };
}

/** @param {string} path */
async function readToken(path) {
  const token = (await readFile(path, 'utf8')).trim().split('\n')[0].trim();
  if (!/^[!-~]{1,8192}$/.test(token)) {
    throw new Error(`${path} must start with a token of ASCII characters, without spaces or "Bearer"`);
  }
  return token;
}

// A demonstration, which an import doesn't run. The check of the name keeps it out of a bundle.
const isProgram = process.argv[1]?.endsWith('reader.mjs')
  && import.meta.url === pathToFileURL(realpathSync(process.argv[1])).href;
if (isProgram) {
  const demo = new ConfigReader('pay', 'live', '', ({ 'pool-size': poolSize }) => {
    if (!Number.isInteger(poolSize) || poolSize < 1) {
      throw new Error('pool-size must be a positive integer');
    }
    console.log(`pool size is ${poolSize}`);
  }, { query: 'prefix=app/' });
  const keepAlive = setInterval(() => {}, 60_000);
  for (const signal of ['SIGTERM', 'SIGINT']) {
    process.once(signal, () => demo.stop().then(() => clearInterval(keepAlive)));
  }
  demo.start();
}
