import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findAmbiguousList } from '../../../internal/node/console/static/lib/numbered.js';
import { lineAt, outline } from '../../../internal/node/console/static/lib/outline.js';
import { UndoHistory } from '../../../internal/node/console/static/lib/undo.js';

/** Returns the line and text of each field. */
const read = (text, syntax) => Object.fromEntries([...outline(text, syntax)].filter(([field]) => field)
  .map(([field, { start, from, to }]) => [field, [lineAt(text, start), text.slice(from, to).trim()]]));

test('an outline has the line and text of each field', () => {
  assert.deepEqual(read('# c\na:\n  "b/c": x y # c\n  t: |\n    k: v\n    # text\nl:\n- n: 1\n  m: {p: [1, "]"]}\n- z\nu: http://h:1\n', 'yaml'), {
    '/a': [2, '"b/c": x y # c\n  t: |\n    k: v\n    # text'], '/a/b~1c': [3, 'x y'], '/a/t': [4, '|\n    k: v\n    # text'],
    '/l': [7, '- n: 1\n  m: {p: [1, "]"]}\n- z'], '/l/0': [8, 'n: 1\n  m: {p: [1, "]"]}'], '/l/0/n': [8, '1'], '/l/0/m': [9, '{p: [1, "]"]}'],
    '/l/0/m/p': [9, '[1, "]"]'], '/l/0/m/p/0': [9, '1'], '/l/0/m/p/1': [9, '"]"'], '/l/1': [10, 'z'], '/u': [11, 'http://h:1'],
  });
  assert.deepEqual(read('{"a":{"\\u0062":12345678901234567890}, // c\n"s":"}\\"",\n"e":[]}', 'json'), {
    '/a': [1, '{"\\u0062":12345678901234567890}'], '/a/b': [1, '12345678901234567890'], '/s': [2, '"}\\""'], '/e': [3, '[]'],
  });
  assert.deepEqual(read('n = 1 # c\n[db."a.b"]\nl = [\n 1,\n]\n', 'toml'), { '/n': [1, '1'], '/db/a.b': [2, ''], '/db/a.b/l': [3, '[\n 1,\n]'], '/db/a.b/l/0': [4, '1'] });
  assert.deepEqual(read('# a=1\nb\\ c = x\\\n y\nd:2', 'properties'), { 'b c': [2, 'x\\\n y'], 'd': [4, '2'] });
  assert.deepEqual(read("export A='x\nB=y'\nC=3", 'dotenv'), { A: [1, "'x\nB=y'"], C: [3, '3'] });
});

test('outline terminates for any text, and its spans lie within it', () => {
  const pieces = ['a', ':', ': ', '\n', '  ', '- ', '{', '}', '[', ']', ',', '"', "'", '#', ' #', '|', '\\', '=', '---', '&x ', '/*'];
  let seed = 1;
  const random = (below) => (seed = (seed * 48271) % 2147483647) % below;
  const texts = Array.from({ length: 2000 }, () => Array.from({ length: random(30) }, () => pieces[random(pieces.length)]).join(''));
  for (const text of [...texts, ...pieces.map((piece) => piece.repeat(20_000))]) {
    for (const syntax of ['yaml', 'json', 'toml', 'properties', 'dotenv']) {
      for (const { start, to } of outline(text, syntax).values()) assert.ok(start <= to && to <= text.length, `${syntax} ${JSON.stringify(text.slice(0, 99))}`);
    }
  }
});

test('outline gives no span to a field deeper than 64 levels', () => {
  const indented = (line) => Array.from({ length: 100 }, (_, depth) => ' '.repeat(depth) + line).join('\n');
  const dotted = (depth) => Array(depth).fill('a').join('.');
  for (const [name, syntax, text] of [
    ['indented names', 'yaml', indented('a:')],
    ['indented items', 'yaml', indented('-')],
    ['items on one line', 'yaml', '- '.repeat(100)],
    ['brackets in items', 'yaml', '- '.repeat(60) + '['.repeat(40)],
    ['brackets', 'json', '['.repeat(100)],
    ['dotted names', 'toml', `${dotted(64)} = 1\nb.${dotted(64)} = 1`],
    ['a field of a table', 'toml', `[${dotted(64)}]\nb = 1`],
    ['arrays of tables', 'toml', `[[${dotted(64)}]]\n[[${dotted(65)}]]\nb = 1`],
  ]) {
    const depths = [...outline(text, syntax).keys()].map((pointer) => pointer.split('/').length - 1);
    assert.equal(Math.max(...depths), 64, name);
  }
  assert.deepEqual(read(`[${dotted(100)}]\nb = 1`, 'toml'), {});

  const fields = read(`${indented('a:')} end\nz: 1`, 'yaml');
  assert.match(fields['/a'.repeat(64)][1], /^a:.* end$/s);
  assert.deepEqual(fields['/z'], [101, '1']);
});

test('a numbered name is promoted only where its number means the same item', () => {
  const values = (text) => new Map(text.split(' ').map((pair) => `/${pair}`.split('=')));
  for (const [name, source, target, want] of [
    ['F_0_ON', 'F_0_ID=a F_0_ON=yes F_1_ID=b', 'F_0_ID=a F_0_ON=no', undefined],
    ['F_0_ON', 'F_0_ID=a F_0_ON=yes F_1_ID=b', 'F_0_ID=b F_0_ON=no F_1_ID=a', 'F'],
    ['F__0__R__0__N', 'F__0__ID=a F__0__R__0__ID=x F__0__R__0__N=2', 'F__0__ID=a F__0__R__0__ID=y F__0__R__0__N=1', 'F__0__R'],
    ['DB_1_POOL', 'DB_1_HOST=a DB_1_POOL=2', 'DB_1_HOST=b DB_1_POOL=1', 'DB'],
    ['HOST_1', 'HOST_1=x HOST_2=b', 'HOST_1=a HOST_2=b', undefined],
    ['HOST_1', 'HOST_1=x HOST_2=a', 'HOST_1=a', 'HOST'],
    ['HOST_3', 'HOST_1=a HOST_2=b HOST_3=c', 'HOST_1=a', 'HOST'],
    ['F_1_ID', 'F_0_ID=a F_1_ID=b F_1_ON=yes', 'F_0_ID=a F_1_ON=yes', undefined],
    ['E_404_PAGE', 'E_404_PAGE=a E_500_PAGE=b', 'E_404_PAGE=b E_500_PAGE=a', undefined],
    ['S3_URL', 'S3_URL=a S3_ID=a', 'S3_URL=b S3_ID=b', undefined],
  ]) assert.equal(findAmbiguousList(`/${name}`, values(source), values(target)), want, `${name} into ${target}`);
});

test('undo steps back by words, and redo returns', () => {
  const history = new UndoHistory('');
  for (const text of ['a', 'ab', 'ab ', 'ab c']) history.record(text, true);
  history.record('x c', false);
  const walk = (back) => [1, 2, 3, 4].map(() => history.move(back) && history.text);
  assert.deepEqual(walk(true), ['ab c', 'ab', '', undefined]);
  assert.deepEqual(walk(false), ['ab', 'ab c', 'x c', undefined]);
});
