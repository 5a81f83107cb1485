// The error that the console shows for a failed request.

/** Matches a route, a header or a parameter. Only a client of the API can follow advice that names one. */
const API_WORDS = /\/v1\/|\/openapi|Authorization:|ETag|Retry-After|Allow header|Idempotency-Key|Conclave-[A-Z]|oldestRevision|requestId|consistency=|with PUT/;

/** The console's remedies for the errors whose own remedy names a route. @type {Record<string, string>} */
const REMEDIES = {
  internal: "An admin finds the cause in the node's log. Check the stored value before you repeat a write.",
  pruned: 'Choose a later revision. To keep more history, an admin can use "conclave settings set".',
  quota_exceeded: 'Delete keys or releases, or ask an admin to raise the quota with "conclave settings set".',
  revision_not_reached: 'Choose an earlier revision.',
  schema_violation: 'Correct the value, or change its schema under Schemas.',
  too_many: 'Delete the unused ones.',
};

/**
 * Replaces the advice in a message of the node that only a client of the API can follow. A sentence with quotes stays,
 * because those hold a user's text.
 * @param {string} detail @param {string} code
 */
function inConsoleWords(detail, code) {
  const [cause, ...advice] = detail.replace('; send Authorization: Bearer TOKEN', '').split(/(?<=\.) (?=[A-Z])/);
  if (code === 'internal') return REMEDIES.internal; // Its detail has no cause.
  const kept = advice.filter((sentence) => sentence.includes('"') || !API_WORDS.test(sentence));
  return [cause, ...kept, kept.length < advice.length && REMEDIES[code]].filter(Boolean).join(' ');
}

/**
 * A failed request. Status 0 means that the node gave no complete reply. The outcome 'unknown' means that a write may
 * have been applied. An error with the code 'harmful_change' has `harms`, and the `digest` that overrides it.
 */
export class Problem extends Error {
  /**
   * @param {{status: number, title: string, detail: string, code?: string, cause?: string, outcome?: string,
   *   retryable?: boolean, errors?: {key?: string, pointer: string, message: string}[],
   *   harms?: {message: string}[], digest?: string}} body
   */
  constructor(body) {
    super(inConsoleWords(body.detail ?? '', body.code ?? ''), { cause: body.cause });
    this.status = body.status;
    this.title = body.title;
    this.code = body.code;
    this.outcome = body.outcome;
    // The console's reads are linearizable, so such a revision doesn't exist, and waiting for it could take forever.
    this.retryable = Boolean(body.retryable) && body.code !== 'revision_not_reached';
    this.violations = body.errors ?? [];
    this.harms = body.harms ?? [];
    this.digest = body.digest;
  }

  /** Reports whether the caller lacks a permission, or valid credentials. */
  get isDenial() {
    return this.status === 401 || this.status === 403;
  }

  /** Returns a Problem unchanged, and wraps any other error. @param {unknown} error */
  static from(error) {
    return error instanceof Problem
      ? error
      : new Problem({ status: 0, title: 'The console failed', detail: `${error}. Reload the page.` });
  }
}
