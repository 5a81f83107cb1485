// Prepares the override of a field that an environment inherits, such as db.pool of base/app.yaml in prod/app.yaml.
import { editOnNode, readFile } from './fields.js';
import { folderOf } from './route.js';
import { isSensitive } from './sensitive.js';
import { peekKey } from './store.js';
import { isText } from './value.js';
/** @import {Value} from './value.js' */

/**
 * Returns the value of `key` with the inherited field added, for the user to change. It returns the value unchanged
 * if the file has the field already, or if a copy isn't safe.
 * @param {string} namespace
 * @param {{key: string, value: Value | null}} file whose value is null if the file is new
 * @param {string} sourceKey the file that supplies the field
 * @param {string} pointer
 * @returns {Promise<Value | null>}
 */
export async function withInheritedField(namespace, { key, value }, sourceKey, pointer) {
  const source = await peekKey(namespace, sourceKey);
  if (!source || isSensitive(namespace, sourceKey)) return value;
  const target = value ?? { type: source.type, text: '' };
  // The copy has the value that readers get already, so the other layers can't matter.
  const layers = [folderOf(key)];
  const query = { name: key.slice(layers[0].length) };
  const { fields = [], profile, error } = await readFile(namespace, layers, query,
    { unsaved: { key, kind: 'edit', value: target } });
  if (error || fields.some(({ field }) => field === pointer)) return value;
  const copy = { layers, key: { ...query, profile }, field: pointer, source };
  const edited = await editOnNode(namespace, key, target, { copy });
  return typeof edited === 'string' || !isText(edited) ? value : edited;
}
