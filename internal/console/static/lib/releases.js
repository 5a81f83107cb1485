// Reads and writes releases.
import { Problem, get, request } from './http.js';
/** @import {Options} from './http.js' */

/** @typedef {{name: string, prefix: string, revision: number, createRevision: number, time: string, by?: string, keys: number, bytes: number}} Release */

export const RELEASE_PATTERN = '[A-Za-z0-9][A-Za-z0-9._\\-]{0,127}';

/**
 * Finds a release within a prefix. It searches the list, so a name from an address never becomes a path.
 * @param {string} namespace @param {string} prefix @param {string | null} name @param {AbortSignal} signal
 */
export async function findRelease(namespace, prefix, name, signal) {
  /** @type {{releases: Release[]}} */
  const { releases } = await get(`releases/${namespace}`, { prefix }, signal);
  return releases.find((release) => release.name === name) ?? null;
}

/** Returns a function that writes a release. A repeat after a lost reply gets the first answer. @param {string} namespace */
export function releaseWriter(namespace) {
  let key = '';
  return async (/** @type {string} */ name, /** @type {Options} */ options) => {
    key ||= crypto.getRandomValues(new Uint32Array(4)).join('-');
    try {
      await request(`releases/${namespace}/${name}`, { ...options, headers: { 'Content-Type': 'application/json', 'Idempotency-Key': key } });
    } catch (error) {
      const { outcome, retryable } = Problem.from(error);
      if (outcome !== 'unknown' && !retryable) key = '';
      throw error;
    }
  };
}
