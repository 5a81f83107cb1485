// A promotion or a revert changes exactly the chosen fields, or is refused. The node's parsers verify the result. The release tier runs 4,000 edits.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { startCluster } from './harness/cluster.js';
import { copyField, send } from './harness/data.js';
import { FORMATS, Random, edited, paths, print, randomField, randomFields, randomFormatting, randomValue } from './harness/files.js';

const cluster = await startCluster();
after(() => cluster.stop());

/** The number of edits for each format and kind. Every fourth uses files with unusual syntax. */
const EDITS = process.env.CONCLAVE_TIER === 'release' ? 400 : 20;
const SEED = Number(process.env.SEED ?? 1);

/** Stores texts as one revision. The file's name determines its format. */
const store = async (texts) => (await (await send(cluster, 'POST', '/v1/txn', {
  namespace: 'edits', then: Object.entries(texts).map(([key, text]) => ({ op: 'put', key, type: 'text/plain', text })),
})).json()).revision;

/** Returns a key's fields by JSON pointer, as the node parses them, or undefined if it can't. A list is one field. */
async function parse(key) {
  const reply = await fetch(`${cluster.url}/v1/render/edits?key=${key}&format=json`);
  const text = await reply.text();
  if (reply.status === 409) return undefined;
  assert.equal(reply.status, 200, text);
  const flat = (value, pointer) => (value?.constructor === Object
    ? Object.entries(value).flatMap(([name, member]) => flat(member, `${pointer}/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`)) : [[pointer, value]]);
  return Object.fromEntries(flat(JSON.parse(text), ''));
}

/** Promotes a field that differs between two files of one program. Returns undefined if there is none. */
async function promotion(random, format, key, awkward) {
  const fields = randomFields(random, awkward);
  const changed = paths(fields).filter(() => random.chance(60))
    .reduce((all, path) => edited(all, path, (field) => (random.chance(50) ? [] : [randomField(random, field.name)])), fields);
  const restyled = (list) => list.flatMap((field) => (field.fields?.length === 0 ? [] : [field.fields ? randomField(random, field.name, { fields: restyled(field.fields) }) : field]));
  const [source, target] = [fields, restyled(changed)].map((list) => print(format, list, randomFormatting(random, awkward)));
  await store({ [`source/${key}`]: source, [`target/${key}`]: target });
  const [from, into] = await Promise.all([parse(`source/${key}`), parse(`target/${key}`)]);
  const pointer = from && into && random.pick(Object.keys(from).filter((field) => !isDeepStrictEqual(from[field], into[field])));
  return pointer && { result: await copyField(cluster, key, pointer, source, target), want: { ...into, [pointer]: from[pointer] }, story: { pointer, source, target } };
}

/** Reverts an edit after another user edited other fields. Each edit changes, removes or adds one or two fields. */
async function revert(random, format, key, awkward) {
  const fields = randomFields(random, awkward);
  const free = paths(fields);
  const anyEdit = (mark) => {
    const steps = Array.from({ length: 1 + random.below(2) }, (_, i) => {
      const [path] = free.splice(random.below(free.length), 1);
      const [value, added] = [randomValue(random), randomField(random, `${mark}${i}`)];
      return path && [path, random.pick([(field) => [{ ...field, value }], (field) => [{ ...field, value }], (field) => [field, added], () => []])];
    });
    return (list) => steps.filter(Boolean).reduce((all, step) => edited(all, ...step), list);
  };
  const [bad, later, formatting] = [anyEdit('bad'), anyEdit('later'), randomFormatting(random, awkward)];
  const lastHabits = awkward && random.chance(30) ? randomFormatting(random, true) : formatting;
  const texts = [print(format, fields, formatting), print(format, bad(fields), formatting), print(format, later(bad(fields)), lastHabits)];
  const [revisions, parsed] = [[], []];
  for (const text of texts) {
    revisions.push(await store({ [key]: text }));
    parsed.push(await parse(key));
  }
  if (parsed.includes(undefined) || isDeepStrictEqual(parsed[0], parsed[1]) || texts[1] === texts[2]) return undefined;
  const want = { ...parsed[2] };
  for (const field of Object.keys({ ...parsed[0], ...parsed[1] }).filter((name) => !isDeepStrictEqual(parsed[0][name], parsed[1][name]))) {
    if (field in parsed[0]) want[field] = parsed[0][field];
    else delete want[field];
  }
  const { changes: [{ merged }] } = await (await send(cluster, 'POST', '/v1/revert/edits?dry-run=1', { revision: revisions[1] })).json();
  return { result: merged?.text, want, story: texts };
}

for (const edit of [promotion, revert]) {
  test(`a ${edit.name} changes exactly the chosen fields, or is refused`, async (t) => {
    const total = { ordinary: 0, refused: 0 };
    for (const [format, name] of Object.entries(FORMATS)) {
      const random = new Random(SEED);
      const refused = [0, 0];
      for (let done = 0, tries = 0; done < EDITS; tries++) {
        assert.ok(tries < 3 * EDITS, `${format}: too few generated files parse`);
        const awkward = done % 4 === 3;
        const { result, want, story } = await edit(random, format, name, awkward) || {};
        if (!want) continue;
        done++;
        if (result === undefined) {
          refused[Number(awkward)]++;
          if (!awkward) t.diagnostic(`refused: ${JSON.stringify(story)}`);
          continue;
        }
        await store({ [`result/${name}`]: result });
        assert.deepEqual(await parse(`result/${name}`), want, `${format}: ${JSON.stringify({ story, result })}`);
      }
      t.diagnostic(`${format}: refused ${refused[0]} of ${EDITS * 0.75} ordinary and ${refused[1]} of ${EDITS / 4} awkward edits`);
      total.ordinary += EDITS * 0.75;
      total.refused += refused[0];
    }
    assert.ok(total.refused <= 0.05 * total.ordinary, `${total.refused} of ${total.ordinary} ordinary edits were refused`);
  });
}
