// A reporter for node --test. It appends each result to the file $TEST_EVENTS, in the format of go test -json.
// The runner of the tiers reads that file for its summary.
import { appendFileSync } from 'node:fs';
import { basename } from 'node:path';

/**
 * @param {AsyncIterable<import('node:test/reporters').TestEvent>} source
 * @returns {AsyncGenerator<string>}
 */
export default async function* report(source) {
  for await (const { type, data } of source) {
    if (type !== 'test:pass' && type !== 'test:fail') continue;
    const name = data.name.replaceAll('/', ' '); // To the runner, a slash means a subtest.
    const test = { Package: `test/e2e/console/${basename(data.file ?? '')}`, Test: data.nesting > 0 ? `subtest/${name}` : name };
    if (data.skip) {
      record({ ...test, Action: 'output', Output: `${basename(data.file ?? '')}:${data.line}: ${data.skip}\n` });
      record({ ...test, Action: 'skip' });
    } else {
      record({ ...test, Action: type === 'test:pass' ? 'pass' : 'fail', Elapsed: data.details.duration_ms / 1000 });
    }
  }
  yield '';
}

/** @param {object} event */
function record(event) {
  if (process.env.TEST_EVENTS) appendFileSync(process.env.TEST_EVENTS, `${JSON.stringify(event)}\n`);
}
