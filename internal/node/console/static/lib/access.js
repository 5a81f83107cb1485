// Reads, compares and writes access documents, which say who may do what. Each namespace has one. The namespace ''
// selects the cluster-wide document (the store's), which also holds the groups and tokens.
import { get, post, request } from './http.js';
import { Problem } from './problem.js';
import { covers, namesPartOf } from './rights.js';
import { isPrefix } from './route.js';
import { base64url } from './value.js';
/** @import {Caller} from './rights.js' */

/**
 * Gives the subjects in `who` the permissions in `may` on the keys and prefixes in `keys`.
 * @typedef {{who: string[], may: string[], keys: string[]}} Rule
 */
/** @typedef {{name: string, sha256: string, issued: string, expires: string}} Token */
/**
 * A whole access document, of which `rules` is one part. Every list is present, because a write that omits a list may
 * leave the stored list unchanged.
 * @typedef {{mode?: string, minimumMode?: string, auditReads?: boolean, rules: Rule[], sensitive: string[],
 *   groups: Record<string, string[]>,
 *   tokens: Token[], revocations: {who?: string, issuedBefore?: string, podUID?: string}[]}} Rules
 */
/**
 * An access document as it was read. `now` is the node's time.
 * @typedef {{rules: Rules, etag: string, now: number}} StoredRules
 */

/** @type {Record<string, string>} */
export const RIGHTS = {
  read: 'Read values, history and renders',
  write: 'Write and delete keys',
  rollback: 'Roll a prefix back',
  schemas: 'Attach and remove schemas',
  settings: 'Change quotas and settings',
  access: 'Change these rules',
};

/** The subject of the rule with which the operator marks the rules that a RaftCluster declares. It is no caller. */
const MARK_SUBJECT = 'user:declared-in-raftcluster';
const TOKEN_ID_DIGITS = 12;
export const DAY_MS = 86_400_000;

/** @param {string} namespace */
const pathOf = (namespace) => (namespace ? `access/${namespace}` : 'access');

/** Reports whether the caller may change access rules. That needs a rule in every mode. @param {Caller} caller */
export const managesAccess = (caller) => caller.grants.some(({ may }) => may.includes('access'));

/**
 * Reads an access document with its ETag.
 * @param {string} namespace
 * @param {AbortSignal} [signal]
 * @returns {Promise<StoredRules>}
 */
export async function readRules(namespace, signal) {
  const { body, headers } = await request(pathOf(namespace), { signal });
  // A proxy may have marked the ETag as weak (W/"7"). Writes need the original.
  const etag = headers.get('ETag')?.replace(/^W\//, '');
  if (!etag) {
    throw new Problem({
      status: 0, title: 'The reply has no ETag',
      detail: 'Configure the proxy in front of the nodes to pass that header on.'
    });
  }
  const rules = { rules: [], sensitive: [], groups: {}, tokens: [], revocations: [], ...body };
  return { rules, etag, now: Date.parse(headers.get('Date') ?? '') || Date.now() };
}

/** Returns the store's document, or null if the caller may not read it. @param {AbortSignal} [signal] */
export async function readStoreRules(signal) {
  return managesAccess(await get('whoami', {}, signal)) ? (await readRules('', signal)).rules : null;
}

/** Replaces a document if it still has the ETag. @param {string} namespace @param {Rules} rules @param {string} etag */
export function writeRules(namespace, rules, etag, dryRun = false) {
  // The ETag "0" means that no document is stored yet.
  const headers = {
    'Content-Type': 'application/json', ...(etag === '"0"' ? { 'If-None-Match': '*' } : { 'If-Match': etag })
  };
  return request(pathOf(namespace),
    { method: 'PUT', headers, query: dryRun ? { 'dry-run': 1 } : {}, body: JSON.stringify(rules) })
    .catch((error) => Promise.reject(Object.assign(error, { message: numberItems(error.message) })));
}

/** @type {Record<string, string>} */
const ITEM_NAMES = {
  rules: 'rule', tokens: 'token', keys: 'key', may: 'right', who: 'subject', sensitive: 'sensitive prefix',
};

/**
 * Names the items in an error about an access document as the page does: rules[2] is rule 3. Quoted text stays.
 * @param {string} message
 */
function numberItems(message) {
  return message.replace(/"(?:[^"\\]|\\.)*"|\b(rules|tokens|keys|may|who|sensitive)\[(\d+)\]/g,
    (text, list, index) => (list ? `${ITEM_NAMES[list]} ${Number(index) + 1}` : text));
}

/**
 * Asks the node whether the caller could still change a document after saving it.
 * @param {string} namespace
 * @param {Rules} policy
 */
export async function keepsAccess(namespace, policy) {
  const { allowed, who } = await post('can-i', { right: 'access', namespace, policy });
  if (namespace || !who.startsWith('token:')) return allowed;
  // The store's document also lists the tokens, so the caller's own token must still be in it.
  const { tokenID } = await get('whoami');
  return allowed && policy.tokens.some((token) => idOfToken(token) === tokenID);
}

/** The review looks up this many keys of a rule. */
const MAX_CHECKED_KEYS = 20;

/**
 * Describes the keys, tokens and groups of a rule that match nothing now, or a sensitive prefix that doesn't. They may
 * be meant for later, but are more often misspelled. It skips what the caller may not read.
 * @param {string} namespace @param {{who?: string[], keys?: string[], sensitive?: string}} names
 */
export async function unmatchedIn(namespace, { who = [], keys = [], sensitive }) {
  /** Returns the first key with a prefix, '' if no key has it, or undefined after an error. @param {string} prefix */
  const firstKey = (prefix) => get(`keys/${namespace}`, { prefix, limit: 1 })
    .then(({ entries }) => entries[0]?.key ?? '', () => undefined);
  const texts = [];
  for (const name of namespace ? [...keys.slice(0, MAX_CHECKED_KEYS), sensitive] : []) {
    const first = name ? await firstKey(name) : undefined;
    const isOneKey = name !== sensitive && !isPrefix(name ?? '');
    if (!name || first === undefined || (isOneKey ? first === name : first)) continue;
    let hint = '';
    if (name.startsWith(`${namespace}/`)) hint = ' Leave out the namespace.';
    else if (isOneKey && await firstKey(`${name}/`)) hint = ` For the folder, write ${name}/.`;
    texts.push(`${isOneKey ? 'There is no key' : 'No key starts with'} ${name}.${hint}`);
  }
  const store = who.some((subject) => /^(token|group):/.test(subject)) && await readStoreRules().catch(() => null);
  if (!store) return texts;
  const known = [...store.tokens.map(({ name }) => `token:${name}`), ...Object.keys(store.groups).map((name) => `group:${name}`)];
  const unknown = who.filter((subject) => /^(token|group):/.test(subject) && !known.includes(subject));
  return [...texts, ...unknown.map((subject) => `There is no ${subject}.`)];
}

/** @param {unknown} a @param {unknown} b */
export const sameJSON = (a, b) => JSON.stringify(a) === JSON.stringify(b);

/**
 * Adds a rule (no `old`), removes one (no `next`), or replaces `old` with `next`, in place. It finds `old` by
 * content, because a concurrent change may have moved it.
 * @param {Rules} document
 * @param {Rule | undefined} old
 * @param {Rule | undefined} next
 */
export function replaceRule({ rules }, old, next) {
  const at = rules.findIndex((rule) => sameJSON(rule, old));
  if (at >= 0) {
    if (next) rules[at] = next;
    else rules.splice(at, 1);
    return;
  }
  // The change may already be stored: the rule is removed, or `next` exists.
  if (!next || rules.some((rule) => sameJSON(rule, next))) return;
  // Someone else has changed or removed `old`.
  if (old) throw conflictError('rule');
  rules.push(next);
}

/** Returns the error for a rule or group that another user changed first. @param {string} noun */
export const conflictError = (noun) =>
  new Problem({
    status: 409, title: `Somebody else changed this ${noun}`,
    detail: `Nothing was saved. Cancel, and open the ${noun} again.`
  });

/** @param {Token} token */
export const idOfToken = (token) => token.sha256.slice(0, TOKEN_ID_DIGITS);

/**
 * Returns 'revoked', 'expired' or 'valid'. A revocation covers the tokens of one name that were issued before its
 * time.
 * @param {Token} token
 * @param {StoredRules} stored
 */
export function tokenState({ name, issued, expires }, { rules, now }) {
  const revoked = rules.revocations.some(({ who, issuedBefore = '', podUID }) =>
    who === `token:${name}` && !podUID && Date.parse(issued) < Date.parse(issuedBefore));
  if (revoked) return 'revoked';
  return Date.parse(expires) <= now ? 'expired' : 'valid';
}

/** Returns a secret of 256 random bits and its hash. It needs HTTPS or localhost. */
export async function newSecret() {
  const secret = `conclave_${base64url(crypto.getRandomValues(new Uint8Array(32)))}`;
  const digest = new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(secret)));
  return { secret, sha256: [...digest].map((byte) => byte.toString(16).padStart(2, '0')).join('') };
}

/** Formats a document as YAML with one setting on each line, for a diff. @param {Rules} document */
export function formatRules({ mode, minimumMode, auditReads, rules, sensitive, groups, tokens }) {
  const quote = (/** @type {string} */ text) => JSON.stringify(text);
  const list = (/** @type {string[]} */ items) => `[${items.map(quote).join(', ')}]`;
  const lines = [];
  if (mode) lines.push(`mode: ${mode}`);
  if (minimumMode) lines.push(`minimumMode: ${minimumMode}`);
  lines.push(`auditReads: ${Boolean(auditReads)}`);

  if (sensitive.length > 0) lines.push('sensitive:');
  for (const prefix of sensitive) lines.push(`- ${quote(prefix)}`);

  if (rules.length > 0) lines.push('rules:');
  for (const { who, may, keys } of rules) {
    lines.push(`- who: ${list(who)}`, `  may: [${may.join(', ')}]`, `  keys: ${list(keys)}`);
  }

  const groupNames = Object.keys(groups).sort();
  if (groupNames.length > 0) lines.push('groups:');
  for (const name of groupNames) {
    lines.push(`  ${name}:`);
    for (const member of groups[name]) lines.push(`  - ${quote(member)}`);
  }

  if (tokens.length > 0) lines.push('tokens:');
  for (const token of tokens) {
    const expiryMinute = new Date(token.expires).toISOString().slice(0, 16);
    lines.push(`- {name: ${token.name}, id: ${idOfToken(token)}, expires: ${expiryMinute}Z}`);
  }
  return lines.map((line) => `${line}\n`).join('');
}

/**
 * A subject that may read a path. If it may read just a part of the path, `only` lists that part.
 * @typedef {{who: string, source: string, only: string[], members?: string[]}} Reader
 */

/**
 * Lists the subjects whose rules let them read a key or prefix. `clusterRules` is null if the caller may not read the
 * cluster-wide document.
 * @param {string} namespace
 * @param {string} path
 * @param {Rules} namespaceRules
 * @param {Rules | null} clusterRules
 * @returns {Reader[]}
 */
export function readersOf(namespace, path, namespaceRules, clusterRules) {
  /** @param {Rules | null} document @param {string} owner */
  const readersIn = (document, owner) => (document?.rules ?? []).flatMap(({ who, may, keys }, index) => {
    if (!may.includes('read') || sameJSON(who, [MARK_SUBJECT])) return [];
    return who.flatMap((subject) => {
      // A rule for anonymous stops at each sensitive prefix, unless its key names a part of that prefix.
      const stopsAt = subject === 'anonymous' ? namespaceRules.sensitive : [];
      const usable = keys.filter((key) =>
        stopsAt.every((prefix) => !path.startsWith(prefix) || namesPartOf(key, prefix)));
      const coversPath = usable.some((key) => covers(key, path));
      const only = coversPath ? [] : usable.filter((key) => covers(path, key));
      if (!coversPath && only.length === 0) return [];
      const stopsInside = stopsAt.some((prefix) =>
        covers(path, prefix) && usable.some((key) => covers(key, prefix) || key === `${prefix}/`));
      const source = `Rule ${index + 1} of ${owner}${stopsInside ? ', except for sensitive keys' : ''}`;
      return { who: subject, source, only, members: membersOf(subject, clusterRules) };
    });
  });
  return [...readersIn(namespaceRules, namespace), ...readersIn(clusterRules, 'the cluster')];
}

/**
 * Returns a group's members, or undefined if the subject is no group or `clusterRules` is null.
 * @param {string} subject
 * @param {Rules | null} clusterRules
 */
function membersOf(subject, clusterRules) {
  if (!clusterRules || !subject.startsWith('group:')) return undefined;
  return Object.entries(clusterRules.groups).find(([name]) => `group:${name}` === subject)?.[1] ?? [];
}
