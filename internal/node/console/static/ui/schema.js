// Summarizes a JSON Schema as a list of fields and their rules.
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { badge, bidiText } from './parts.js';

const MAX_FIELDS = 60;
const MAX_RULE = 120;
/** @type {Record<string, string>} */
const WORDS = {
  minimum: '≥', maximum: '≤', exclusiveMinimum: '>', exclusiveMaximum: '<', enum: 'one of', const: '=',
  pattern: 'matches'
};
/** Keywords that aren't constraints, or that the list shows in another way. */
const UNLISTED = [
  '$schema', '$id', '$comment', '$defs', 'definitions', 'title', 'description', 'examples', 'type', 'properties'
];

/** @typedef {{name: string, schema: any, required: boolean}} Field */

/**
 * Yields a schema's fields recursively, with dotted names.
 * @param {any} schema
 * @param {string} name
 * @param {boolean} required
 * @returns {Generator<Field>}
 */
function* fieldsOf(schema, name, required) {
  // An object that only groups other fields gets no line of its own.
  if (!schema?.properties || required || schema.description || rulesOf(schema).length > 0) {
    yield { name, schema, required };
  }
  for (const [member, inner] of Object.entries(schema?.properties ?? {})) {
    yield* fieldsOf(inner, name ? `${name}.${member}` : member,
      Array.isArray(schema.required) && schema.required.includes(member));
  }
}

/** Returns a schema's constraints as short phrases. @param {any} schema */
function rulesOf(schema) {
  // A schema may be just `true` or `false`.
  if (typeof schema !== 'object') return [schema ? 'anything' : 'not allowed'];
  // The keyword `required` needs no phrase if each field that it names has its own line, which gets a badge.
  const shownAsBadges = Array.isArray(schema.required)
    && schema.required.every((/** @type {string} */ name) => Object.hasOwn(schema.properties ?? {}, name));
  return Object.entries(schema)
    .filter(([keyword]) => !UNLISTED.includes(keyword) && !(keyword === 'required' && shownAsBadges))
    .map(([keyword, value]) => {
      if (keyword === 'additionalProperties' && value === false) return 'no other fields';
      const rule = `${Object.hasOwn(WORDS, keyword) ? WORDS[keyword] : keyword} ${JSON.stringify(value)}`;
      return rule.length > MAX_RULE ? `${rule.slice(0, MAX_RULE)}…` : rule;
    });
}

/** @param {string} text a schema that the node accepted */
export function schemaSummary(text) {
  const fields = [...fieldsOf(JSON.parse(text), '', false)];
  return h('ul', { class: 'schema-fields' },
    fields.slice(0, MAX_FIELDS).map(({ name, schema, required }) => h('li', {},
      h('span', { class: 'row' }, name ? h('code', {}, bidiText(name)) : 'The value', required && badge('required')),
      h('span', { class: 'muted small' },
        bidiText([[schema.type ?? []].flat().join(' or '), ...rulesOf(schema)].filter(Boolean).join(', '))),
      typeof schema.description === 'string' && h('span', { class: 'small about' }, bidiText(schema.description)))),
    fields.length > MAX_FIELDS && h('li', { class: 'muted small' }, count(fields.length - MAX_FIELDS, 'more field')));
}
