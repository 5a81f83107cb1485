// What stands beside the editor: the key's schemas and its readers.
import { fill, h } from '../lib/dom.js';
import { childOf } from '../lib/events.js';
import { may } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { listSchemas, readSchema } from '../lib/schemas.js';
import { live } from '../ui/live.js';
import { isolated } from '../ui/parts.js';
import { schemaSummary } from '../ui/schema.js';
import { readersOfKey } from './reader-summary.js';
/** @import {Context} from './workspace.js' */

export class Surroundings {
  element = h('div', { class: 'stack' });
  life = new AbortController();
  /** @type {string | undefined} */
  key;

  /** @param {Context} context */
  constructor(context) {
    this.context = context;
    this.show(context.path);
  }

  /** @param {string} key or the prefix of a key that has no name yet */
  show(key) {
    if (key === this.key) return;
    this.key = key;
    this.life.abort();
    const { signal } = this.life = childOf(this.context.signal);
    const { namespace, caller } = this.context;
    fill(this.element, h('section', { class: 'card padded stack tight' }, h('h2', {}, 'Schema'), this.schemas(key, signal)),
      readersOfKey({ namespace, key, caller, signal }));
  }

  /** @param {string} key @param {AbortSignal} signal */
  schemas(key, signal) {
    const { namespace, caller } = this.context;
    if (!may(caller, 'schemas', '') || !may(caller, 'read', '')) {
      return h('p', { class: 'muted small' }, 'The check applies any schema of this key. Reading one needs the schemas right.');
    }
    async function load() {
      const applying = (await listSchemas(namespace)).filter(({ prefix }) => key.startsWith(prefix));
      return (await Promise.all(applying.map(({ prefix }) => readSchema(namespace, prefix)))).flatMap((schema) => schema ?? []);
    }
    return live(signal, load, (schemas) => (schemas.length === 0
      ? h('p', { class: 'muted small' }, 'None applies. ', h('a', { href: link('schemas', namespace, key, { new: '1' }) }, 'Attach one'))
      : schemas.map(({ prefix, text }) => h('div', {},
        h('a', { class: 'small', href: link('schemas', namespace, prefix) }, prefix ? isolated(prefix) : 'All keys'), schemaSummary(text)))));
  }
}
