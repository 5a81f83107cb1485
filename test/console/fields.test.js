import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findAmbiguousList } from '../../internal/node/console/static/lib/numbered.js';
import { lineAt, outline } from '../../internal/node/console/static/lib/outline.js';
import { copyField } from '../../internal/node/console/static/lib/copy-field.js';
import { UndoHistory } from '../../internal/node/console/static/lib/undo.js';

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

test('a promoted field changes only its own lines', () => {
  const source = 'db:\n  pool: 0755 # theirs\n  hosts:\n    - a\n    - b\n  note: |\n    x\n';
  for (const [syntax, pointer, from, target, want] of [
    ['yaml', '/db/pool', source, '\uFEFF# top\r\ndb:\r\n    pool: 8 # ours\r\nz: 1\r\n', '\uFEFF# top\r\ndb:\r\n    pool: 0755 # ours\r\nz: 1\r\n'],
    ['yaml', '/db/hosts', source, 'db:\n    pool: 8 # ours\nz: 1', 'db:\n    pool: 8 # ours\n    hosts:\n      - a\n      - b\nz: 1\n'],
    ['yaml', '/db/note', source, 'db:\n  note: y # ours', 'db:\n  note: | # ours\n    x\n'],
    ['yaml', '/db/pool', source, '', 'db:\n  pool: 0755 # theirs\n'],
    ['yaml', '/db/pool', source, '---\n# empty\n', '---\n# empty\ndb:\n  pool: 0755 # theirs\n'],
    ['yaml', '/db/pool', source, 'db:\nz: 1\n', 'db:\n  pool: 0755 # theirs\nz: 1\n'],
    ['yaml', '/db/pool', source, 'db: {host: h}\n', 'db: {host: h, pool: 0755}\n'],
    ['yaml', '/db/hosts', source, 'db: {host: h}\n', undefined],
    ['yaml', '/db/pool', source, 'db: text\n', undefined],
    ['yaml', '/db/pool', source, 'db:\n- item\n', undefined],
    ['yaml', '/db/pool', source, 'db: &db\n  pool: 1\nother: *db\n', undefined],
    ['yaml', '/db/pool', source, 'db:\n  pool: 1\n---\ndb:\n  pool: 2\n', undefined],
    ['yaml', '/db/note', source, 'db:\n  pool: 1\n    # would become text\n', undefined],
    ['yaml', '/db/note', source, 'db:\n  pool: 1\n       \nz: 1\n', undefined],
    ['yaml', '/db/pool', source, 'db:\n  key: |\n    would gain a newline', undefined],
    ['yaml', '/key', 'key: |\n  would gain a newline', 'z: 1\n', undefined],
    ['yaml', '/unit', 'unit: 5\u00A0\n', 'unit: 1\n', 'unit: 5\u00A0\n'],
    ['json', '/n', '{"n": 2// theirs\n}', '{\n  "z": 1 // ours\n}', '{\n  "z": 1, // ours\n  "n": 2\n}'],
    ['json', '/n', '{"n": 3}', '{"n": 1, "n": 2}', undefined],
    ['toml', '/db/n', '[db]\nn = 3\n', '[[db]]\nn = 1\n[[db]]\nn = 2\n', undefined],
    ['toml', '/s', 's = """say "a""""\n', 's = ""\n', 's = """say "a""""\n'],
    ['properties', '/n', 'n=3\n', 'n=1\n#---\nspring.config.activate.on-profile=eu\nn=2\n', undefined],
    ['dotenv', '/KEY', 'KEY= "a\nb"\n', '', 'KEY= "a\nb"\n'],
    ['json', '/a/n', '{"a": {"n": 1.10e+400}}', '{\n  "a": {"n": 1},\n  "z": 2\n}', '{\n  "a": {"n": 1.10e+400},\n  "z": 2\n}'],
    ['json', '/a/n', '{"a": {"n": [1]}}', '{\n  "z": 2\n}\n', '{\n  "z": 2,\n  "a": {"n": [1]}\n}\n'],
    ['json', '/n', '{"n": 1}', '', '{"n": 1}\n'],
    ['json', '/a/n', '{"a": {"n": 1}}', '{"a": 7}', undefined],
    ['toml', '/db/pool', '[db]\npool = 9\n', 'n = 1\n[db]\nhost = "h"\n[z]\n', 'n = 1\n[db]\nhost = "h"\npool = 9\n[z]\n'],
    ['toml', '/n', 'n = 2\n', '[db]\n', 'n = 2\n[db]\n'],
    ['properties', '/db/pool', 'db.pool=9\n', '# c\ndb.pool = 1\nz=1', '# c\ndb.pool=9\nz=1'],
    ['yaml', '/n', 'n: 2\nc: "a, *b"\n', 'a: &a 1\nb: *a\nn: 1\n', 'a: &a 1\nb: *a\nn: 2\n'],
    ['yaml', '/a', 'a: 2\n', 'a: &a 1\nb: *a\n', undefined],
    ['yaml', '/b', 'a: &a 2\nb: *a\n', 'a: &a 1\nb: 1\n', undefined],
    ['yaml', '/p/n', 'p:\n  n: 2\n', 'b: &b\n  n: 1\np:\n  <<: *b\n', 'b: &b\n  n: 1\np:\n  <<: *b\n  n: 2\n'],
    ['yaml', '/p/o/n', 'p:\n  o:\n    n: 2\n', 'b: &b\n  o: {m: 1}\np:\n  <<: *b\n', undefined],
    ['yaml', '/n', 'a: 1\n# why\nn: 2\n', 'a: 1\n', 'a: 1\n# why\nn: 2\n'],
    ['yaml', '/l', 'l: [b]\n', 'l: # ours\n- a\n', 'l: [b] # ours\n'],
    ['toml', '/db/pool', '[db]\npool = 9 # theirs\n', 'db.host = "h"\n[z]\n', 'db.host = "h"\ndb.pool = 9 # theirs\n[z]\n'],
    ['toml', '/db/pool', 'db.pool = 9\n', 'db = { host = "h" } # ours\n', 'db = { host = "h", pool = 9 } # ours\n'],
    ['toml', '/db/n', '[db]\nn = 3\n', '[[db]]\nn = 1\n', undefined],
    ['toml', '/db', 'db = 1\n', 'db.host = "h"\n', undefined],
    ['properties', '/l', 'l[0]=x\n', 'l[0]=a\nz=1\nl[1]=b\n', 'l[0]=x\nz=1\n'],
    ['properties', '/db', 'db=x\n', 'db.pool=1\n', undefined],
    ['dotenv', '/POOL', 'POOL=9 # theirs\n', 'export POOL="1" # ours\n', 'export POOL=9 # ours\n'],
    ['dotenv', '/POOL', 'POOL="9"\n', 'Z=1', 'Z=1\nPOOL="9"\n'],
    ['dotenv', '/POOL', 'POOL=9\n', 'export Z=1\n', 'export Z=1\nexport POOL=9\n'],
    ['dotenv', '/POOL', 'export POOL=9\n', '', 'export POOL=9\n'],
    ['dotenv', '/POOL', 'export POOL=9\n', '\uFEFFexport Z=1\r\n', '\uFEFFexport Z=1\r\nexport POOL=9\r\n'],
    ['json', '/n', '{"n": 2}', '{\n  "z": 1, /* ours */\n}', '{\n  "z": 1, /* ours */\n  "n": 2,\n}'],
    ['toml', '/db', '[[db]] # theirs\nn = 3\n[db.tls]\non = true\n[z]\n', '# ours\n[[db]]\nn = 1\n\n[[db]]\nn = 2\n\n# last\n[z]\n',
      '# ours\n[[db]] # theirs\nn = 3\n[db.tls]\non = true\n\n# last\n[z]\n'],
    ['toml', '/db', '[[db]]\n[y]\n[[db]]\n[[db.r]]\nn = 3', '[[db]]\nn = 1\n[z]\nm = 1\n[[db]]\nn = 2', '[[db]]\n\n[[db]]\n[[db.r]]\nn = 3\n[z]\nm = 1\n'],
    ['toml', '/in/cpu', '[[in.cpu]]\nn = 3\n', '[[in.disk]]\r\nn = 1\r\n', '[[in.disk]]\r\nn = 1\r\n\r\n[[in.cpu]]\r\nn = 3\r\n'],
    ['toml', '/db', '[[db]]\nn = 3\n', 'db = [\n  {n = 1},\n]\nz = 1\n', 'z = 1\n\n[[db]]\nn = 3\n'],
    ['toml', '/db', 'db = []\n', 'z = 1\n[[db]]\nn = 1\n', 'z = 1\ndb = []\n'],
    ['toml', '/db', '[[db]]\nn = 3\n', '[db]\nn = 1\n', undefined],
    ['toml', '/db/0/n', '[db.0]\nn = 3\n', '[[db]]\nn = 1\n', undefined],
    ['yaml', '/l/0/n', 'l:\n  0:\n    n: 2\n', 'l:\n- n: 1\n', undefined],
  ]) assert.equal(copyField(pointer, from, target, syntax), want, `${pointer} into ${JSON.stringify(target)}`);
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
