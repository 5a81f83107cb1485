// Prepares the override of a field that an environment inherits, such as db.pool of base/app.yaml in prod/app.yaml.
import { editOnNode } from './fields.js';
import { namesOf, outline, syntaxOf } from './outline.js';
import { folderOf } from './route.js';
import { isSensitive } from './sensitive.js';
import { peekKey } from './store.js';
import { isText, toEditor } from './value.js';
/** @import {Value} from './value.js' */

/**
 * Returns the value of `key` with the inherited field added, for the user to change. It returns the value unchanged
 * if that has the field already, or if a copy isn't safe.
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
  const syntax = syntaxOf(key, target.type);
  if (!syntax || !isText(target)) return value;

  // Properties and dotenv files name a field db.host instead of /db/host, and a list by its items.
  const flatName = namesOf(pointer).join('.');
  const spans = outline(toEditor(target.text ?? ''), syntax);
  if ([pointer, flatName, `${flatName}[0]`].some((name) => spans.has(name))) return value;
  // The copy has the value that readers get already, so the other layers can't matter.
  const layer = folderOf(key);
  const copy = { layers: [layer], key: { name: key.slice(layer.length) }, field: pointer, source };
  const edited = await editOnNode(namespace, key, target, { copy });
  return typeof edited === 'string' || !isText(edited) ? value : edited;
}
