// Runs the command line as one user, with a home directory of its own.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { until } from './cluster.js';

const program = process.env.CONCLAVE ?? fileURLToPath(new URL('../../../../bin/conclave', import.meta.url));

export class User {
  /** The combined output of all the user's commands. */
  printed = '';

  constructor(cluster) {
    this.connection = cluster.connection ?? ['--endpoint', cluster.url];
    this.env = cluster.env;
    this.home = mkdtempSync(join(cluster.directory, 'home-'));
    this.file = join(this.home, '.config/conclave/logins.json');
  }

  get session() {
    return JSON.parse(readFileSync(this.file))[0];
  }

  /** Starts a command. `ended` gives its status and output, and `match` waits for output. */
  start(args, { input = '', env, connection = this.connection } = {}) {
    const child = spawn(program, [...args, ...connection, '--timeout', '1m'], {
      env: { HOME: this.home, PATH: process.env.PATH, BROWSER: 'true', ...this.env, ...env },
    });
    const stop = () => child.kill();
    process.once('exit', stop);
    child.stdin.on('error', () => {}).end(input);
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => { output += data; this.printed += data; });
    return {
      stop,
      match: (pattern) => until(`conclave ${args[0]} prints ${pattern}`, () => pattern.exec(output) ?? Promise.reject(new Error(output))),
      ended: once(child, 'close').then(([status]) => {
        process.off('exit', stop);
        return { status, output };
      }),
    };
  }

  /** Runs a command, checks its exit status and returns its output. */
  async run(args, { status: expected = 0, ...options } = {}) {
    const { status, output } = await this.start(args, options).ended;
    if (status !== expected) throw new Error(`conclave ${args.join(' ')}: status ${status}, not ${expected}:\n${output}`);
    return output;
  }
}
