// Tier: ci
// A promotion changes only the chosen item of a list, or the chosen list. The model knows which item is which,
// and writes the expected file.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { findAmbiguousList } from '../../../internal/node/console/static/lib/numbered.js';
import { startCluster } from './harness/cluster.js';
import { copyField } from './harness/data.js';
import { FORMATS, Random } from './harness/files.js';

const cluster = await startCluster();
after(() => cluster.stop());

/** The number of random edit histories for each file layout. */
const HISTORIES = 400;
/** The set of values is small, so that items often look alike. */
const VALUES = { enabled: ['true', 'false'], weight: ['1', '2', '3'], zone: ['east', 'west', 'north'] };

/** Returns two lists that began as one. Both were sorted, grown, shrunk and edited since. `id` names the field with an item's identity. */
function anyHistory(dice) {
  const id = dice.pick(['name', 'host']);
  const fields = Object.keys(VALUES).slice(dice.below(3));
  let made = 0;
  const newItem = () => ({ [id]: `${dice.pick([...'abcdefgh'])}${made++}`, ...Object.fromEntries(fields.map((field) => [field, dice.pick(VALUES[field])])) });
  function changed(list, steps) {
    const items = structuredClone(list);
    for (let i = 0; i < steps; i++) {
      const [step, at, field, order] = [dice.below(10), dice.below(items.length), dice.pick(fields), dice.pick([id, ...fields])];
      if (step === 0) items.sort((a, b) => a[order].localeCompare(b[order]));
      else if (step === 1) items.splice(dice.below(items.length + 1), 0, newItem());
      else if (step === 2 && items.length > 1) items.splice(at, 1);
      else if (step === 3) items[at] = newItem();
      else items[at][field] = dice.pick(VALUES[field]);
    }
    return items;
  }
  const first = Array.from({ length: 1 + dice.below(6) }, newItem);
  return { id, source: changed(first, 1 + dice.below(3)), target: changed(first, dice.below(3)) };
}

/** Returns histories whose source has a field that the target lacks or has differently, at the same position. */
function histories(seed) {
  const dice = new Random(seed);
  const all = [];
  while (all.length < HISTORIES) {
    const history = anyHistory(dice);
    const differing = history.source.flatMap((item, at) => Object.keys(item).filter((field) => item[field] !== history.target[at]?.[field]).map((field) => ({ at, field })));
    if (differing.length > 0) all.push({ ...history, ...dice.pick(differing) });
  }
  return all;
}

/** A new table may get a blank line, and a new name quotes. */
const normalized = (text) => text.replace(/\n+/g, '\n').replace(/^"(flags\[.*?)":/gm, '$1:');

const eachField = (items, write) => items.flatMap((item, at) => Object.entries(item).map(([field, value], i) => write({ at, field, value, first: i === 0 })));
const eachList = (write) => (lists) => Object.entries(lists).flatMap(([name, items]) => eachField(items, (one) => write(name, one))).join('');

for (const [seed, syntax, write] of [
  [1, 'json', (lists) => JSON.stringify(lists, null, 2)],
  [2, 'yaml', eachList((name, { at, field, value, first }) => `${at === 0 && first ? `${name}:\n` : ''}${first ? '-' : ' '} ${field}: "${value}"\n`)],
  [3, 'toml', eachList((name, { field, value, first }) => `${first ? `\n[[${name}]]\n` : ''}${field} = "${value}"\n`)],
  [4, 'properties', eachList((name, { at, field, value }) => `${name}[${at}].${field}=${value}\n`)],
]) {
  test(`a list in ${syntax} is promoted whole, and its neighbours stay`, async () => {
    for (const { source, target } of histories(seed).slice(0, 100)) {
      const result = await copyField(cluster, FORMATS[syntax], '/flags', write({ flags: source, flags2: source }), write({ old: target, flags: target, flags2: target }));
      assert.equal(normalized(result), normalized(write({ old: target, flags: source, flags2: target })));
    }
  });
}

for (const [seed, syntax, pointerOf, lineOf] of [
  [5, 'dotenv', ({ at, field }) => `/FLAGS_${at}_${field}`, ({ at, field, value }) => `FLAGS_${at}_${field}=${value}\n`],
  [6, 'properties', ({ at, field }) => `/flags/${at}/${field}`, ({ at, field, value }) => `flags.${at}.${field}=${value}\n`],
  [7, 'yaml', ({ at, field }) => `/flags[${at}].${field}`, ({ at, field, value }) => `flags[${at}].${field}: "${value}"\n`],
]) {
  const valuesOf = (items) => new Map(eachField(items, (one) => [pointerOf(one), one.value]));
  const textOf = (items) => eachField(items, lineOf).join('');
  test(`a numbered name in ${syntax} is promoted to its own item, or refused`, async (t) => {
    const total = { possible: 0, promoted: 0 };
    for (const { id, source, target, at, field } of histories(seed)) {
      const own = target.findIndex((item) => item[id] === source[at][id]);
      const position = own < 0 ? target.length : own;
      total.possible += Number(position === at);
      const pointer = pointerOf({ at, field });
      if (findAmbiguousList(pointer, valuesOf(source), valuesOf(target)) !== undefined) continue;
      total.promoted++;
      const want = [...target];
      want[position] = { ...target[position], [field]: source[at][field] };
      const result = await copyField(cluster, FORMATS[syntax], pointer, textOf(source), textOf(target));
      assert.equal(normalized(result), normalized(textOf(want)), JSON.stringify({ pointer, source, target, result }));
    }
    t.diagnostic(`promoted ${total.promoted} of ${HISTORIES}; in ${total.possible} the item had the same number`);
    assert.ok(total.promoted >= 0.6 * total.possible, 'too many promotions were refused');
  });
}
