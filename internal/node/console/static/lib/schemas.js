// Reads and writes JSON Schemas. Every write is conditional on the revision that the user saw.
import { forceHeader, get, request } from './http.js';
import { Problem } from './problem.js';
import { encodePath } from './route.js';

/** @typedef {{prefix: string, revision: number, time: string, bytes: number}} Listed */
/** @typedef {{prefix: string, revision: number, text: string}} Schema */

/** @param {string} namespace @param {string} prefix */
function schemaPath(namespace, prefix) {
  // The browser would resolve dot segments and send the request to another route.
  if (/(^|\/)\.\.?(\/|$)/.test(prefix)) {
    throw new Problem({
      status: 400, title: 'Invalid prefix', detail: 'A segment can\'t be "." or "..". Use a prefix such as db/.'
    });
  }
  return `schemas/${namespace}/${encodePath(prefix)}`;
}

/** @param {string} namespace @returns {Promise<Listed[]>} */
export const listSchemas = async (namespace) => (await get(`schemas/${namespace}`)).schemas;

/** @param {string} namespace @param {string} prefix @returns {Promise<Schema | null>} */
export async function readSchema(namespace, prefix) {
  try {
    const { body, headers } = await request(schemaPath(namespace, prefix), { raw: true });
    return { prefix, revision: Number(headers.get('ETag')?.replace(/\D/g, '')), text: new TextDecoder().decode(body) };
  } catch (error) {
    if (Problem.from(error).code === 'schema_not_found') return null;
    throw error;
  }
}

/**
 * Writes a schema if it is still at `revision`, where 0 means absent. Returns the node's warnings.
 * @param {string} namespace
 * @param {Schema} schema
 * @param {{dryRun?: boolean, force?: string, signal?: AbortSignal}} [options]
 */
export async function writeSchema(namespace, { prefix, revision, text }, { dryRun, force, signal } = {}) {
  const headers = {
    'Content-Type': 'application/json', ...forceHeader(force),
    ...(revision ? { 'If-Match': `"${revision}"` } : { 'If-None-Match': '*' })
  };
  const { warnings } = await request(schemaPath(namespace, prefix),
    { method: 'PUT', headers, query: dryRun ? { 'dry-run': 1 } : {}, body: text, signal });
  return warnings;
}

/** @param {string} namespace @param {{prefix: string, revision: number}} schema */
export async function removeSchema(namespace, { prefix, revision }) {
  await request(schemaPath(namespace, prefix), { method: 'DELETE', headers: { 'If-Match': `"${revision}"` } });
}
