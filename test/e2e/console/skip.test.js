// Tests that the harness reports a skip, and fails it with STRICT=1.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

test('a Node.js that is too old for the provider fails only with STRICT=1', () => {
  const provider = new URL('harness/provider.js', import.meta.url);
  const script = `delete URL.parse; import(${JSON.stringify(provider)});`;
  for (const { strict, status } of [{ strict: '', status: 0 }, { strict: '1', status: 1 }]) {
    const env = { ...process.env, STRICT: strict };
    const result = spawnSync(process.execPath, ['--eval', script], { env, encoding: 'utf8' });
    assert.match(result.stdout, /^SKIPPED: /m, result.stderr);
    assert.equal(result.status, status);
  }
});
