// Runs real node processes on loopback.
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

/** A shorter CONSOLE_TIMEOUT_MS makes a failing test end sooner. */
export const TIMEOUT = Number(process.env.CONSOLE_TIMEOUT_MS ?? 60_000);
const program = process.env.CONCLAVE_NODE ?? fileURLToPath(new URL('../../../../bin/node', import.meta.url));

/** Repeats check until it returns a truthy value without throwing. */
export async function until(what, check) {
  let cause;
  for (const deadline = Date.now() + TIMEOUT; Date.now() < deadline; await sleep(50)) {
    try {
      const result = await check();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`timeout: ${what}`, { cause });
}

/** Finds the ports of three members below the ephemeral range, so that they stay free across a restart. */
async function freeBasePort() {
  const free = (port) => new Promise((resolve) => {
    const server = createServer().on('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
  return until('free ports', async () => {
    const base = randomInt(12_000, 20_000);
    return (await Promise.all([0, 1, 2, 10, 11, 12, 20, 21, 22].map((offset) => free(base + offset)))).every(Boolean) && base;
  });
}

class Member {
  /** The log and the audit log of all runs, up to 1 MiB. */
  output = '';

  constructor(name, port, flags) {
    Object.assign(this, { name, flags, url: `http://127.0.0.1:${port}`, ops: `http://127.0.0.1:${port + 2}` });
  }

  async start() {
    const child = this.child = spawn(program, this.flags, { stdio: ['ignore', 'pipe', 'pipe'] });
    const kill = () => child.kill('SIGKILL');
    process.once('exit', kill);
    child.once('exit', () => process.off('exit', kill));
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => { this.output = (this.output + data).slice(-(2 ** 20)); });
    await once(child, 'spawn');
    const answers = async (path) => (await fetch(this.ops + path, { signal: AbortSignal.timeout(TIMEOUT) })).ok;
    await until(`${this.name} has a quorum`, async () => await answers('/readyz') && answers('/quorumz')).catch((cause) => {
      kill();
      throw new Error(`${this.name} did not start:\n${this.output.slice(-4000)}`, { cause });
    });
  }

  async kill() {
    if (this.child.kill('SIGKILL')) await once(this.child, 'exit');
  }
}

class Cluster {
  directory = mkdtempSync(join(tmpdir(), 'conclave-console-'));
  members = [];
  adminToken = '';
  operatorToken = '';

  get url() {
    return this.members[0].url;
  }

  /** Sends a request, as admin by default. It repeats retryable failures and throws on others. */
  async request(method, path, { body, type = 'application/json', token = this.adminToken, member = this.members[0], headers: more } = {}) {
    const headers = { ...(body !== undefined && { 'Content-Type': type }), ...(token && { Authorization: `Bearer ${token}` }), ...more };
    const reply = await until(`${method} ${path}`, async () => {
      const attempt = await fetch(member.url + path, { method, body, headers, signal: AbortSignal.timeout(TIMEOUT) });
      return ![503, 504].includes(attempt.status) && attempt;
    });
    if (!reply.ok) throw new Error(`${method} ${path}: ${await reply.text()}`);
    return reply;
  }

  /** Restarts a one-member cluster through `node recover`, which makes the revision jump. */
  async recover() {
    const [member] = this.members;
    const data = join(this.directory, member.name);
    const id = ['--cluster-id', randomBytes(16).toString('hex')];
    await member.kill();
    execFileSync(program, ['recover', '--data-dir', data, '--confirm', data, '--accept-data-loss', ...id], { stdio: 'pipe' });
    member.flags.push(...id);
    await member.start();
  }

  /** Restarts a one-member cluster without its data, which starts the revisions again. */
  async recreate() {
    const [member] = this.members;
    await member.kill();
    rmSync(join(this.directory, member.name), { recursive: true });
    await member.start();
  }

  async stop() {
    await Promise.all(this.members.map((member) => member.kill()));
    rmSync(this.directory, { recursive: true });
  }
}

/** Starts one to three members, each in its own process. */
export async function startCluster(size = 1, flags = []) {
  const cluster = new Cluster();
  const base = await freeBasePort();
  const tokenFile = join(cluster.directory, 'token');
  writeFileSync(tokenFile, cluster.adminToken = randomBytes(24).toString('hex'), { mode: 0o600 });
  const operatorFile = join(cluster.directory, 'operator-token');
  writeFileSync(operatorFile, cluster.operatorToken = randomBytes(24).toString('hex'), { mode: 0o600 });
  const names = Array.from({ length: size }, (_, i) => `conclave-${i}`);
  const address = (i, offset) => `127.0.0.1:${base + 10 * i + offset}`;
  cluster.members = names.map((name, i) => new Member(name, base + 10 * i, [
    '--name', name, '--data-dir', join(cluster.directory, name), '--admin-token-file', tokenFile, '--operator-token-file', operatorFile,
    '--http', address(i, 0), '--peer', address(i, 1), '--ops', address(i, 2),
    '--initial-peers', names.map((peer, j) => `${peer}=${address(j, 1)}`).join(), ...flags,
  ]));
  await Promise.all(cluster.members.map((member) => member.start()));
  return cluster;
}

/** Starts `node dev`. */
export async function startDev() {
  const cluster = new Cluster();
  const base = await freeBasePort();
  cluster.members = [new Member('dev', base, ['dev', '--dir', cluster.directory, '--base-port', String(base)])];
  await cluster.members[0].start();
  return cluster;
}
