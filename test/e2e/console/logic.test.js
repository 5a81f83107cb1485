// The modules that need no browser.
// Tier: ci
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { align, applySplices, merge, splicesBetween } from '../../../internal/node/console/static/lib/diff.js';
import { ago, parseTime } from '../../../internal/node/console/static/lib/format.js';
import { clusterName, diagnose, summarize } from '../../../internal/node/console/static/lib/health.js';
import { outline } from '../../../internal/node/console/static/lib/outline.js';
import { may, scopes } from '../../../internal/node/console/static/lib/rights.js';
import { readStorage, writeStorage } from '../../../internal/node/console/static/lib/storage.js';
import { typedRange } from '../../../internal/node/console/static/lib/typed-range.js';
import { fromEditor, isText, toEditor } from '../../../internal/node/console/static/lib/value.js';

function allStrings(alphabet, length) {
  return length === 0 ? [''] : ['', ...allStrings(alphabet, length - 1).flatMap((rest) => [...alphabet].map((first) => first + rest))];
}

function longestCommon(a, b) {
  if (!a || !b) return 0;
  return a[0] === b[0] ? 1 + longestCommon(a.slice(1), b.slice(1)) : Math.max(longestCommon(a.slice(1), b), longestCommon(a, b.slice(1)));
}

test('a diff is complete and minimal', () => {
  const texts = allStrings('abc', 4);
  for (const a of texts) {
    for (const b of texts) {
      const rows = align([...a], [...b]);
      assert.equal(rows.map(({ left }) => a[left]).join(''), a);
      assert.equal(rows.map(({ right }) => b[right]).join(''), b);
      assert.equal(rows.filter(({ same }) => same).length, longestCommon(a, b), `${a} to ${b}`);
    }
  }
});

test('a diff beyond the edit limit pairs lines by position', () => {
  const lines = (name) => Array.from({ length: 3000 }, (_, i) => name + i);
  assert.deepEqual(align(lines('a'), lines('b')), lines('').map((_, i) => ({ left: i, right: i, same: false })));
});

test('the editor returns untouched text unchanged, and edited text as typed', () => {
  const edits = allStrings('a\n', 4);
  for (const original of allStrings('a\r\n\uFEFF', 5)) {
    assert.equal(fromEditor(toEditor(original), original), original);
    for (const edit of edits) assert.equal(toEditor(fromEditor(edit, original)), edit);
  }
  assert.equal(fromEditor('new\na\nB\nc\nd\n', 'a\r\nb\nc\r'), 'new\r\na\r\nB\nc\rd\r');
});

test('text in another encoding is not editable', () => {
  assert.ok(isText({ type: 'text/plain; charset="UTF-8"', text: '' }));
  assert.ok(!isText({ type: 'text/plain', text: 'a\0' }));
  assert.ok(!isText({ type: 'text/plain; charset=shift_jis', text: 'a' }));
});

test('a merge keeps both edits or refuses', () => {
  const base = 'a\nb\nc\nd';
  assert.equal(merge(base, 'x\ny\nb\nc\nd', 'a\nb\nd'), 'x\ny\nb\nd');
  assert.equal(merge(base, 'a\nb\nc\nd\ne', `z\n${base}`), 'z\na\nb\nc\nd\ne');
  assert.equal(merge(base, 'x\nb\nc\nd', 'y\nb\nc\nd'), undefined);
  assert.equal(merge(base, `x\n${base}`, `y\n${base}`), undefined);
  assert.equal(merge(base, '', 'a\nB\nc\nd'), undefined);
  assert.equal(merge(base, 'a\nB\nc\nD', `z\n${base}`.replace('d', 'D').replace('b', 'B')), 'z\na\nB\nc\nD');
  assert.equal(merge(base, 'a\nB\nC\nd', 'a\nB\nc\nd'), undefined);
});

test('splices have the typed text, and none of the text around it', () => {
  const base = 'user: stored\r\nhost: stored\r\nport: stored';
  for (const [text, typed] of [
    [base, []], [`#\n${base}!`, ['#\n', '!']], [base.replace('host', 'name'), ['name']], ['', ['']], [base.replace('\r\nhost', '😀\r\nhost'), ['😀']],
    [base.replaceAll('stored', 'stored2'), ['2', '2', '2']], [base.replace(/^(?=\w)/gm, '#'), ['#', '#', '#']],
  ]) {
    const splices = splicesBetween(base, text);
    assert.deepEqual([splices.map((splice) => splice.text), applySplices(base, splices)], [typed, text]);
  }
});

test('a merge refuses an edit of a list that the other side sorted', () => {
  for (const write of [
    ([name, on]) => `- name: ${name}\n  zone: east\n  on: ${on}\n  weight: 1\n`,
    ([name, on], i) => `F_${i}_NAME=${name}\nF_${i}_ZONE=east\nF_${i}_ON=${on}\nF_${i}_WEIGHT=1\n`,
  ]) {
    const list = (...items) => items.map(write).join('');
    const [base, mine] = [list(['z', true], ['a', true]), list(['z', false], ['a', true])];
    assert.equal(merge(base, mine, list(['a', true], ['z', true])), undefined);
    assert.equal(merge(base, mine, list(['z', true], ['a', false])), list(['z', false], ['a', false]));
  }
});

test('a grant on a key is not a grant on a prefix', () => {
  const caller = { mode: 'enforced', grants: [{ may: ['read'], keys: ['db/', 'db/x/', 'db/url', 'app/a', 'app/a'] }] };
  assert.deepEqual(scopes(caller, 'read'), ['app/a', 'db/']);
  assert.deepEqual(scopes(caller, 'read', 'db/y/'), ['db/y/']);
  assert.deepEqual(['app/a', 'app/ab', 'app/a/', 'db'].map((path) => may(caller, 'read', path)), [true, false, false, false]);
  assert.ok(may({ mode: 'report', grants: [] }, 'write', ''));
});

test('a grant stops at its sensitive prefixes', () => {
  const grant = { may: ['read', 'write'], keys: ['db/', 'db/keys/public', 'app/'], stopsAt: ['db/keys/'] };
  const caller = { mode: 'enforced', grants: [grant] };
  const paths = ['db/', 'db/keys/', 'db/keys/private', 'db/keys/public', 'db/url', 'db/keys', 'db/pool/'];
  assert.deepEqual(paths.filter((path) => may(caller, 'read', path)), ['db/keys/public', 'db/url', 'db/keys', 'db/pool/']);
  assert.deepEqual(scopes(caller, 'read'), ['app/', 'db/keys/public']);
  assert.deepEqual(scopes(caller, 'write'), ['app/', 'db/']);
  for (const sensitive of ['app/', 'app']) {
    assert.equal(may({ mode: 'enforced', grants: [{ ...grant, stopsAt: [sensitive] }] }, 'read', 'app/a'), false);
  }
});

test('the diagnosis names members near a limit', () => {
  const [healthy] = diagnose({ ready: true, leader: 'a', members: Array(5).fill({ role: 'Voter', reachable: true }) });
  assert.equal(healthy.advice, 'Writes need 3 of 5 voters. It keeps working if 2 of them fail.');
  const members = [{ name: 'a', memoryBytes: 90, memoryLimitBytes: 100 }, { name: 'b', memoryBytes: 90 }];
  assert.deepEqual(diagnose({ ready: true, leader: 'a', members }).map(({ title }) => title), ['a is short of memory']);
});

test('the diagnosis names a stale member and the cause', () => {
  const member = { name: 'b', reachable: true, stale: true, staleCause: 'its disk is full' };
  const cluster = (report) => ({ name: 'a', ready: true, leader: 'a', members: [{}, { ...member, ...report }] });
  const titles = (report) => diagnose(cluster(report)).map(({ title }) => title);
  assert.deepEqual(titles({}), ['b is stale']);
  assert.match(diagnose(cluster({}))[0].advice, /Likely cause: its disk is full\./);
  assert.equal(summarize(cluster({}), { hasLeader: true }).label, '1 of 2 stale');
  assert.deepEqual(titles({ reachable: false }), ['b is unreachable']);
  assert.deepEqual(titles({ forked: true }), ['b has another history than the leader']);
});

test('the summary says "Healthy" only if every member has reported', () => {
  const label = (reachable, connection) => summarize({ ready: true, leader: 'a', members: reachable.map((value) => ({ role: 'Voter', reachable: value })) },
    { hasLeader: true, ...connection }).label;
  assert.deepEqual([
    label([true, true, true]), label([true, undefined, true]), label([true, false, true]), label([true, false, false]),
    label([true], { stale: true }), label([true], { hasLeader: false }), label([true], { offline: true }), summarize(undefined, { hasLeader: true }).label,
  ], ['Healthy', 'Has a leader', '1 of 3 down', 'No quorum', 'Stale', 'No leader', 'Offline', 'Health unknown']);
  const name = (...names) => clusterName({ clusterID: '0123456789abcdef', members: names.map((member) => ({ name: member })) }, 'prod.example');
  assert.deepEqual([name('cfg-0', 'cfg-1'), name('east', 'west')], ['cfg at prod.example', 'prod.example']);
});

test('times read and print as people write them', () => {
  const now = new Date(2026, 2, 2, 9, 0);
  assert.deepEqual(['90m', '8:30', '10:30', '2026-03-01T07:15', '25:00', 'soon 1'].map((text) => parseTime(text, now)),
    [new Date(2026, 2, 2, 7, 30), new Date(2026, 2, 2, 8, 30), new Date(2026, 2, 1, 10, 30), new Date(2026, 2, 1, 7, 15), undefined, undefined]);
  assert.deepEqual([-5, 59, 250, 7200, 200_000].map((seconds) => ago(new Date(now - 1000 * seconds).toISOString(), Number(now))),
    ['just now', 'just now', '4 min ago', '2 h ago', '2 d ago']);
});

test('a failed storage write leaves no older copy', (t) => {
  const stored = new Map([['conclave.drafts', '["discarded"]']]);
  const fullStorage = {
    getItem: (name) => stored.get(name),
    removeItem: (name) => stored.delete(name),
    setItem() {
      throw new Error('The quota is exceeded.');
    },
  };
  Object.defineProperty(globalThis, 'sessionStorage', { value: fullStorage, configurable: true });
  t.after(() => Reflect.deleteProperty(globalThis, 'sessionStorage'));
  assert.deepEqual(readStorage('drafts'), ['discarded']);
  assert.equal(writeStorage('drafts', ['large']), false);
  assert.equal(readStorage('drafts'), null);
});

test("typing over a field's range keeps its quotes, tag and anchor", () => {
  for (const [syntax, text, want] of [
    ['json', '{"a": "1.9"}', '{"a": "X"}'],
    ['json', '{"a": ""}', '{"a": "X"}'],
    ['yaml', 'a: !!str 1.9\n', 'a: !!str X\n'],
    ['yaml', 'a: &x 1 # one\nb: *x\n', 'a: &x X # one\nb: *x\n'],
    ['yaml', 'a:\nb: 1\n', undefined],
    ['yaml', 'a:\n- 1\n', undefined],
    ['properties', 'a\n', undefined],
    ['properties', 'a = !b\n', 'a = X\n'],
  ]) {
    const spans = outline(text, syntax);
    const range = typedRange(text, spans.get('/a') ?? spans.get('a'), syntax);
    assert.equal(range && `${text.slice(0, range.from)}X${text.slice(range.to)}`, want, text);
  }
});
