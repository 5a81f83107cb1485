// The error that the console shows for a failed request.

/** Matches a sentence of a node's remedy that only a client of the API can follow. */
const API_ADVICE = / (?=GET|Send|Use|Read|Retry|Wait|Fix|Replace|Raise|Lower|To keep)(?:[^.]|\.\S)*(?:\/v1\/|Authorization:|oldestRevision|ETag|Idempotency-Key|Retry-After|consistency=|with PUT)(?:[^.]|\.\S)*\./g;

/** @type {Record<string, string>} */
const ITEM_NAMES = { who: 'subject', sensitive: 'sensitive prefix' };

/** Rewrites a message of the node in the words of the console, which counts rules from 1. @param {string} detail */
function inConsoleWords(detail) {
  const numbered = detail.replace(/\b(rule|token|key|who|sensitive)s?\[(\d+)\]/g, (_, list, index) =>
    `${ITEM_NAMES[list] ?? list} ${Number(index) + 1}`);
  return numbered.replace(API_ADVICE, '').replace(/; send Authorization: Bearer TOKEN/, '');
}

/**
 * A failed request. Status 0 means that the node gave no complete reply. The outcome 'unknown' means that a write may
 * have been applied. A refusal with the code 'harmful_change' has `harms`, and the `digest` that overrides it.
 */
export class Problem extends Error {
  /**
   * @param {{status: number, title: string, detail: string, code?: string, cause?: string, outcome?: string,
   *   retryable?: boolean, errors?: {key?: string, pointer: string, message: string}[],
   *   harms?: {message: string}[], digest?: string}} body
   */
  constructor(body) {
    super(inConsoleWords(body.detail ?? ''), { cause: body.cause });
    this.status = body.status;
    this.title = body.title;
    this.code = body.code;
    this.outcome = body.outcome;
    this.retryable = body.retryable ?? false;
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
