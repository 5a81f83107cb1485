// The console shows the node's errors in its own words.
// Tier: ci
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { Problem } from '../../../internal/node/console/static/lib/problem.js';

const messageOf = (detail, code) => new Problem({ status: 400, title: '', detail, code }).message;

test('no remedy of the node names a route or a header in the console', () => {
  const source = readFileSync(new URL('../../../internal/contract/remedy/remedy.go', import.meta.url), 'utf8');
  const remedies = [...source.matchAll(/^\t"(\w+)": +"(.*)",$/gm)];
  assert.ok(remedies.length > 40, `found only ${remedies.length} remedies`);
  // The node appends no remedy to these errors, whose causes name their own.
  const withoutRemedy = ['malformed', 'unsupported', 'invalid', 'unsupported_media_type'];
  for (const [, code, remedy] of remedies.filter(([, name]) => !withoutRemedy.includes(name))) {
    assert.doesNotMatch(messageOf(`the cause. ${remedy}`, code), /\/|\b(GET|PUT|DELETE|header|If-Match|Bearer)\b|[a-z][A-Z]|[A-Z]\w+-[A-Z]/, code);
  }
});

test('a message keeps its cause, and gets a remedy that a person can follow', () => {
  assert.equal(messageOf('the token is unknown. Send a valid token as Authorization: Bearer TOKEN.', 'unauthenticated'), 'the token is unknown.');
  assert.match(messageOf('history starts at revision 9. Use oldestRevision or later.', 'pruned'), /^history starts at revision 9\. Choose a later revision\./);
});

test("a message keeps the user's names", () => {
  for (const detail of [
    'key "a.b" is too large. Split it into smaller values or requests.',
    'the copy would also change the field "/rules[0]/keys[1]"',
    'app.properties: line 3: tokens[0] is set twice',
    'key "Read me. Use /v1/ETag" is too large.',
  ]) assert.equal(messageOf(detail, 'too_large'), detail);
});
