import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkAccessible, launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { put, send } from './harness/data.js';
import { activate, click, control, see } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));
const visit = (t, hash, options) => open(t, browser, `${cluster.url}/console/${hash}`, options);
const MARKUP = '<img src=x onerror=alert(1)>';
const text = (page) => page.getByRole('textbox', { name: 'Schema', exact: true });
const stored = async (path) => (await cluster.request('GET', `/v1/schemas/${path}`)).text();
const schema = (maximum) => `{\n  "properties": {\n    "port": {\n      "description": "${MARKUP}",\n      "maximum": ${maximum}\n    }\n  }\n}\n`;

test('the keyboard attaches, edits and removes a schema, and sees the keys that would violate it', async (t) => {
  await put(cluster, `web/listen/${MARKUP}`, 'host: h\nport: 8080\n', 'application/yaml');
  const page = await visit(t, '#/schemas/web/listen/', { failedRequests: /40[04]|422/ });
  await see(page, 'No schema applies');
  await activate(page, control(page, 'Attach a schema'));
  await text(page).fill('{\n"type": 7,\n');
  await page.locator('.editor-gutter .danger').waitFor();
  await text(page).fill('{"require": ["host"]}');
  await see(page, 'is misspelled, so it checks nothing; write "required"');
  await text(page).fill(schema(1024));
  await see(page, '1 key would violate this schema');
  await see(control(page, `listen/${MARKUP}`), MARKUP);
  assert.equal(await page.locator('.editor-gutter .warn').textContent(), '5');
  await checkAccessible(page, { all: true });
  await activate(page, control(page, 'Attach'));
  await see(page, 'Not saved');
  await assert.rejects(stored('web/listen/'), /schema_not_found/);

  await text(page).fill(schema('12345678901234567890'));
  await see(page, 'No stored key violates');
  await activate(page, control(page, 'Attach'));
  await see(page.locator('.schema-fields'), MARKUP);
  assert.equal(await stored('web/listen/'), schema('12345678901234567890'));
  assert.equal(await page.locator('main img').count(), 0);
  await checkAccessible(page, { all: true });

  await activate(page, control(page, 'Edit'));
  await text(page).fill(schema(9000));
  await activate(page, control(page, 'Save schema'));
  await see(page, '≤ 9000');
  await activate(page, control(page, 'Remove'));
  await activate(page, control(page, 'Remove schema'));
  await see(page, 'No schema applies');
});

test("an edit doesn't overwrite someone else's schema, and survives a reload", async (t) => {
  await send(cluster, 'PUT', '/v1/schemas/race/', { type: 'object' });
  const page = await visit(t, '#/schemas/race/?edit=1', { failedRequests: /412/ });
  await text(page).fill(schema(1));
  await see(page, 'No stored key violates');
  await send(cluster, 'PUT', '/v1/schemas/race/', { type: 'array' });
  await page.reload();
  await click(page, 'Save schema');
  await see(page, 'Someone else changed this schema');
  assert.deepEqual([await stored('race/'), await text(page).inputValue()], ['{"type":"array"}', schema(1)]);
});
