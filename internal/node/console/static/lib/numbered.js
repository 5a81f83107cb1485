// Names can spell a list, as in FLAGS_0_ENABLED and flags.0.enabled. Such a number is a position, which may hold
// another item in another environment. As in a revert, only an item's name or content identifies it.
import { namesOf } from './outline.js';

/** Values by the names of their fields. @typedef {Map<string, string>} Values */
/** Items by their numbers. @typedef {Map<number, Values>} List */

/** A number in a name, with the marks around it. */
const ITEM_NUMBER = /\[(\d{1,9})\]\.?|(?<=^|[._])(\d{1,9})(?:[._]+|$)/g;
const NAMING_FIELD = /^(name|id|key)$/i;
const SWITCH = /^(true|false|yes|no|on|off)$/i;
const NUMBER = /^-?[\d.]+$/;

/** @param {string} pointer */
const dotted = (pointer) => namesOf(pointer).join('.');

/** Cuts a name at each of its numbers. @param {string} name */
function cuts(name) {
  return [...name.matchAll(ITEM_NUMBER)].map((match) => ({
    list: name.slice(0, match.index),
    number: Number(match[1] ?? match[2]),
    field: name.slice(match.index + match[0].length),
  }));
}

/**
 * Returns the name of the list in which a copy of a field might change another item, or undefined if there is none.
 * @param {string} pointer @param {Values} source by JSON pointer @param {Values} target
 */
export function unclearList(pointer, source, target) {
  const unclear = cuts(dotted(pointer)).find(({ list, number }) => !reachesItsItem(number, listOf(list, source), listOf(list, target)));
  return unclear?.list.replace(/[._]+$/, '');
}

/** @param {string} name the part before the number @param {Values} values by JSON pointer @returns {List} */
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

/** @param {number} number @param {List} source @param {List} target */
function reachesItsItem(number, source, target) {
  const numbersAreNames = !counts([...source.keys()]) && (target.size === 0 || !counts([...target.keys()])); // as in ERROR_404_PAGE
  if (numbersAreNames) return true;
  const item = source.get(number);
  const partner = target.get(number);
  if (!item || hasMoved(number, source, target)) return false;
  if (!partner) return isNextNewItem(number, source, target);
  const rowShowsBothWhole = new Set([...item.keys(), ...partner.keys()]).size === 1;
  if (rowShowsBothWhole) return !hasMoved(number, target, source);
  // The first promotions of a new item leave such a part of it.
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

/** Reports whether another list has a list's item under another number. @param {number} number @param {List} list @param {List} other */
function hasMoved(number, list, other) {
  const identity = identityOf(/** @type {Values} */ (list.get(number)), list);
  return [...other].some(([at, item]) => at !== number && bears(item, identity));
}

/** @param {Values} item @param {[string, string][]} fields */
const bears = (item, fields) => fields.length > 0 && fields.every(([field, value]) => item.get(field) === value);

/** Returns what no other item of the list has: the item's name, or else its texts, or else its numbers. @param {Values} item @param {List} list */
function identityOf(item, list) {
  const others = [...list.values()].filter((other) => other !== item);
  const marks = [...item].filter(([field, value]) => !SWITCH.test(value) && others.every((other) => other.get(field) !== value));
  const names = marks.filter(([field]) => NAMING_FIELD.test(field));
  if (names.length > 0) return names;
  const texts = marks.filter(([, value]) => !NUMBER.test(value));
  return texts.length > 0 ? texts : marks;
}
