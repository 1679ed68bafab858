// Runs the real program, and clusters of it on loopback.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Cluster } from 'bft-verifier';
import { newFile, newFolder, readText } from './files.js';

export const run = promisify(execFile);
const children = new Set();
process.prependListener('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

export function program(variable = 'BFT') {
  assert.ok(process.env[variable], `Set ${variable} to the program's path. README.md says which.`);
  return resolve(process.env[variable]);
}

export async function until(condition, what, timeoutMs = 90_000) {
  for (const end = Date.now() + timeoutMs; !await condition(); await sleep(50)) {
    assert.ok(Date.now() < end, `Timed out while waiting for ${what}.`);
  }
}

function isFree(port) {
  return new Promise(done => {
    const server = createServer().on('error', () => done(false));
    server.listen(port, '127.0.0.1', () => server.close(() => done(true)));
  });
}

/** Five ports in a row, below those that the system gives to outgoing connections. */
async function freePorts() {
  for (;;) {
    const first = 26_000 + 5 * randomInt(1000);
    if ((await Promise.all([0, 1, 2, 3, 4].map(i => isFree(first + i)))).every(Boolean)) return first;
  }
}

async function end(child, signal) {
  if (!children.has(child)) return;
  child.kill(signal);
  await once(child, 'exit');
}

export class LiveCluster {
  folder = newFolder();
  path = join(this.folder, 'cluster.yaml');
  #started = [];
  #options = {
    cwd: this.folder,
    env: { PATH: process.env.PATH, DOTNET_ROOT: process.env.DOTNET_ROOT, HOME: this.folder, BFT_CLUSTER: this.path },
  };

  async start() {
    const port = await freePorts();
    await this.bft('init', '--out', '.', '--host', '127.0.0.1', '--port', port, '--client', 'alice', '--client', 'bob');
    appendFileSync(this.path, '  trimmed: {publish: ["*"], read: ["*"], retainBytes: 100}\n');
    this.yaml = readText(this.path);
    this.cluster = await Cluster.parse(this.yaml);
    this.url = `http://127.0.0.1:${port + 4}`;
    this.witnesses = await Promise.all([0, 1, 2, 3].map(index => this.#serve(/ready/, 'node', '--index', index)));
  }

  async bft(...args) {
    return (await run(program(), args.map(String), { ...this.#options, timeout: 120_000 })).stdout;
  }

  async #serve(ready, ...args) {
    const child = spawn(program(), args.map(String), { ...this.#options, stdio: ['ignore', 'pipe', 'pipe'] });
    children.add(child.on('exit', () => children.delete(child)));
    this.#started.push(child);
    child.log = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', text => { child.log += text; });
    await until(() => ready.test(child.log) || !children.has(child), args.join(' '));
    assert.ok(children.has(child), child.log);
    return child;
  }

  /** The gateway has bob's key, and the commands have alice's. */
  async startGateway(...args) {
    this.gateway = await this.#serve(/ready on/, 'gateway', '-i', 'bob', '--http', new URL(this.url).host, ...args);
  }

  async startOrderer(name) {
    await this.bft('client', 'add', name);
    return this.runOrderer(name);
  }

  /** Returns a function that stops it. */
  async runOrderer(name) {
    const child = await this.#serve(/ready as/, 'order', 'run', '-i', name);
    return () => end(child, 'SIGTERM');
  }

  stopGateway() {
    return end(this.gateway, 'SIGTERM');
  }

  /** Returns the receipts. */
  async publish(topic, lines, ...args) {
    const receipt = join(newFolder(), 'receipt');
    await this.bft('publish', topic, '-i', 'alice', '--lines', newFile('lines', lines), '--receipt', receipt, ...args);
    return readFileSync(receipt);
  }

  async export(topic, ...args) {
    const path = join(newFolder(), 'export');
    await this.bft('export', topic, '-i', 'alice', '--out', path, ...args);
    return readFileSync(path);
  }

  /** Begins the next epoch, in which this witness has a new key. */
  async rotate(index) {
    const [key] = /[0-9a-f]{64}/.exec(await this.bft('witness', 'rotate', '--key', `witness-${index}`));
    const witness = this.witnesses[index];
    witness.log = '';
    witness.kill('SIGHUP');
    await until(() => /reload/i.test(witness.log), 'the reload');
    const change = join(newFolder(), 'change.bft');
    const others = [0, 1, 2, 3].filter(other => other !== index).map(other => ['--key', `witness-${other}`]);
    await this.bft('committee', 'propose', '--rotate', `${index}=${key}`, '--out', change, ...others[0]);
    await Promise.all(others.map(other => this.bft('committee', 'approve', change, '--yes', ...other)));
    await this.bft('committee', 'status', '--wait', '90s', ...others[0]);
  }

  async stop() {
    await Promise.all(this.#started.map(child => end(child, 'SIGKILL')));
  }
}
