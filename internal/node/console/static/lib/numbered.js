// Checks whether a field of a numbered list, such as FLAGS_0_ENABLED or flags.0.enabled, is safe to copy between
// environments. The same number may belong to a different item in the target, so items are matched by their content.
import { namesOf } from './outline.js';

// Example: staging has FLAGS_0_NAME=search, and prod has FLAGS_0_NAME=checkout. Copying FLAGS_0_ENABLED from staging
// (the source) to prod (the target) would switch the wrong flag. An item's identity is the fields that distinguish it
// from the other items of its list, here NAME.

/** Values by the names of their fields. @typedef {Map<string, string>} Values */
/** Items by their numbers. @typedef {Map<number, Values>} List */

/** Matches an index in a field name: `[0].` in flags[0].on (group 1), or `0_` in FLAGS_0_ON (group 2). */
const ITEM_NUMBER = /\[(\d{1,9})\]\.?|(?<=^|[._])(\d{1,9})(?:[._]+|$)/g;
const NAMING_FIELD = /^(name|id|key)$/i;
const BOOLEAN = /^(true|false|yes|no|on|off)$/i;
const NUMBER = /^-?[\d.]+$/;

/** Converts /flags/0/enabled to flags.0.enabled. @param {string} pointer */
const dotted = (pointer) => namesOf(pointer).join('.');

/**
 * Splits a name at each index: FLAGS_0_ENABLED gives the list FLAGS_, the number 0 and the field ENABLED.
 * @param {string} name
 */
function splitAtIndexes(name) {
  return [...name.matchAll(ITEM_NUMBER)].map((match) => ({
    list: name.slice(0, match.index),
    number: Number(match[1] ?? match[2]),
    field: name.slice(match.index + match[0].length),
  }));
}

/**
 * Returns the name of a list in which copying the field might change the wrong item, or undefined if the copy is
 * safe.
 * @param {string} pointer
 * @param {Values} source by JSON pointer
 * @param {Values} target
 */
export function findAmbiguousList(pointer, source, target) {
  const ambiguous = splitAtIndexes(dotted(pointer))
    .find(({ list, number }) => !targetsSameItem(number, listOf(list, source), listOf(list, target)));
  return ambiguous?.list.replace(/[._]+$/, '');
}

/**
 * Collects the items of one list.
 * @param {string} name the part before the number
 * @param {Values} values by JSON pointer
 * @returns {List}
 */
function listOf(name, values) {
  const items = new Map();
  for (const [pointer, value] of values) {
    const parts = splitAtIndexes(dotted(pointer)).find(({ list }) => list === name);
    if (!parts) continue;
    if (!items.has(parts.number)) items.set(parts.number, new Map());
    items.get(parts.number).set(parts.field, value);
  }
  return items;
}

/**
 * Reports whether an index means the same item in both lists, or a new item that can be appended to the target.
 * @param {number} number
 * @param {List} source
 * @param {List} target
 */
function targetsSameItem(number, source, target) {
  // Numbers that don't count up from 0 or 1 are part of a name, and so mean the same in both environments.
  // An example is ERROR_404_PAGE.
  const numbersAreNames = !areConsecutive([...source.keys()])
    && (target.size === 0 || !areConsecutive([...target.keys()]));
  if (numbersAreNames) return true;
  const item = source.get(number);
  const targetItem = target.get(number);
  if (!item || hasMoved(number, source, target)) return false;
  if (!targetItem) return isNextNewItem(number, source, target);
  // An item with one field, such as HOSTS_0, has no identity apart from the value that the copy replaces. So the copy
  // is safe unless the source has the target's value at another index.
  const haveOneField = new Set([...item.keys(), ...targetItem.keys()]).size === 1;
  if (haveOneField) return !hasMoved(number, target, source);
  // A new item is copied one field at a time, so the target may not have its identifying fields yet. It counts as the
  // same item if all the fields that it has so far equal the source's.
  const isPartOfItem = hasFieldValues(item, [...targetItem]);
  return isPartOfItem || hasFieldValues(targetItem, identityOf(item, source));
}

/**
 * Reports whether an item would leave no gap in the target, and resembles none of its items.
 * @param {number} number
 * @param {List} source
 * @param {List} target
 */
function isNextNewItem(number, source, target) {
  const leavesGap = source.has(number - 1) && !target.has(number - 1);
  const identity = identityOf(/** @type {Values} */ (source.get(number)), source);
  const resemblesOne = [...target.values()]
    .some((item) => identity.some((uniqueField) => hasFieldValues(item, [uniqueField])));
  return !leavesGap && !resemblesOne;
}

/** Reports whether numbers run from 0 or 1 without a gap. @param {number[]} numbers */
function areConsecutive(numbers) {
  const first = numbers.includes(0) ? 0 : 1;
  return numbers.every((number) => number < first + numbers.length);
}

/**
 * Reports whether the item at `number` in `list` has a different index in `other`.
 * @param {number} number
 * @param {List} list
 * @param {List} other
 */
function hasMoved(number, list, other) {
  const identity = identityOf(/** @type {Values} */ (list.get(number)), list);
  return [...other].some(([otherNumber, item]) => otherNumber !== number && hasFieldValues(item, identity));
}

/**
 * Reports whether an item has all these fields with these values. It is false for no fields.
 * @param {Values} item
 * @param {[string, string][]} fields
 */
const hasFieldValues = (item, fields) =>
  fields.length > 0 && fields.every(([field, value]) => item.get(field) === value);

/**
 * Returns the fields that identify an item in its list, such as [['NAME', 'search']]. Of the fields with
 * a unique value, it takes those called name, id or key. Without any, it takes the strings, and failing that the
 * numbers.
 * @param {Values} item
 * @param {List} list
 */
function identityOf(item, list) {
  const others = [...list.values()].filter((other) => other !== item);
  // A boolean never identifies an item, even if no other item has the same value.
  const uniqueFields = [...item]
    .filter(([field, value]) => !BOOLEAN.test(value) && others.every((other) => other.get(field) !== value));
  const names = uniqueFields.filter(([field]) => NAMING_FIELD.test(field));
  if (names.length > 0) return names;
  const texts = uniqueFields.filter(([, value]) => !NUMBER.test(value));
  return texts.length > 0 ? texts : uniqueFields;
}
