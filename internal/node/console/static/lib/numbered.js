// Checks whether a field of a numbered list, such as FLAGS_0_ENABLED or flags.0.enabled, is safe to copy between
// environments.
// The same index may hold a different item in the target. So, as in a revert, items are identified by name or content.
import { namesOf } from './outline.js';

/** Values by the names of their fields. @typedef {Map<string, string>} Values */
/** Items by their numbers. @typedef {Map<number, Values>} List */

/** Matches an index in a field name, with its separators. */
const ITEM_NUMBER = /\[(\d{1,9})\]\.?|(?<=^|[._])(\d{1,9})(?:[._]+|$)/g;
const NAMING_FIELD = /^(name|id|key)$/i;
const SWITCH = /^(true|false|yes|no|on|off)$/i;
const NUMBER = /^-?[\d.]+$/;

/** @param {string} pointer */
const dotted = (pointer) => namesOf(pointer).join('.');

/** Splits a name at each index: FLAGS_0_ENABLED gives the list FLAGS_, the number 0 and the field ENABLED. @param {string} name */
function cuts(name) {
  return [...name.matchAll(ITEM_NUMBER)].map((match) => ({
    list: name.slice(0, match.index),
    number: Number(match[1] ?? match[2]),
    field: name.slice(match.index + match[0].length),
  }));
}

/**
 * Returns the name of a list in which copying the field might change the wrong item, or undefined if the copy is
 * safe.
 * @param {string} pointer @param {Values} source by JSON pointer @param {Values} target
 */
export function unclearList(pointer, source, target) {
  const unclear = cuts(dotted(pointer)).find(({ list, number }) => !reachesItsItem(number, listOf(list, source), listOf(list, target)));
  return unclear?.list.replace(/[._]+$/, '');
}

/** Collects the items of one list. @param {string} name the part before the number @param {Values} values by JSON pointer @returns {List} */
function listOf(name, values) {
  const items = new Map();
  for (const [pointer, value] of values) {
    const cut = cuts(dotted(pointer)).find(({ list }) => list === name);
    if (!cut) continue;
    if (!items.has(cut.number)) items.set(cut.number, new Map());
    items.get(cut.number).set(cut.field, value);
  }
  return items;
}

/** Reports whether an index means the same item in both lists, or a new item that can be appended to the target. @param {number} number @param {List} source @param {List} target */
function reachesItsItem(number, source, target) {
  const numbersAreNames = !counts([...source.keys()]) && (target.size === 0 || !counts([...target.keys()])); // as in ERROR_404_PAGE
  if (numbersAreNames) return true;
  const item = source.get(number);
  const partner = target.get(number);
  if (!item || hasMoved(number, source, target)) return false;
  if (!partner) return isNextNewItem(number, source, target);
  const rowShowsBothWhole = new Set([...item.keys(), ...partner.keys()]).size === 1;
  if (rowShowsBothWhole) return !hasMoved(number, target, source);
  // A new item is promoted field by field, so the target may have only some of its fields.
  const isPartOfItem = bears(item, [...partner]);
  return isPartOfItem || bears(partner, identityOf(item, source));
}

/** Reports whether an item would leave no gap in the target, and resembles none of its items. @param {number} number @param {List} source @param {List} target */
function isNextNewItem(number, source, target) {
  const leavesGap = source.has(number - 1) && !target.has(number - 1);
  const identity = identityOf(/** @type {Values} */ (source.get(number)), source);
  const resemblesOne = [...target.values()].some((item) => identity.some((mark) => bears(item, [mark])));
  return !leavesGap && !resemblesOne;
}

/** Reports whether numbers run from 0 or 1 without a gap. @param {number[]} numbers */
function counts(numbers) {
  const first = numbers.includes(0) ? 0 : 1;
  return numbers.every((number) => number < first + numbers.length);
}

/** Reports whether the item at `number` in `list` has a different index in `other`. @param {number} number @param {List} list @param {List} other */
function hasMoved(number, list, other) {
  const identity = identityOf(/** @type {Values} */ (list.get(number)), list);
  return [...other].some(([at, item]) => at !== number && bears(item, identity));
}

/** Reports whether an item has all these fields with these values. It is false for no fields. @param {Values} item @param {[string, string][]} fields */
const bears = (item, fields) => fields.length > 0 && fields.every(([field, value]) => item.get(field) === value);

/** Returns the fields whose values are unique in the list. It prefers name fields, then strings, then numbers. @param {Values} item @param {List} list */
function identityOf(item, list) {
  const others = [...list.values()].filter((other) => other !== item);
  const marks = [...item].filter(([field, value]) => !SWITCH.test(value) && others.every((other) => other.get(field) !== value));
  const names = marks.filter(([field]) => NAMING_FIELD.test(field));
  if (names.length > 0) return names;
  const texts = marks.filter(([, value]) => !NUMBER.test(value));
  return texts.length > 0 ? texts : marks;
}
