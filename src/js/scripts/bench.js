// Times `bft verify` and this library in turn on the same exports. Each run is a new process, and includes its start.
// Arguments: cluster.yaml and an export. Without them, a loopback cluster makes three exports.
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { newFile, packageRoot } from '../test/support/files.js';
import { LiveCluster, program, run } from '../test/support/program.js';

const verifier = `
  import { createReadStream, readFileSync } from 'node:fs';
  import { Cluster, readExport } from 'bft-verifier';
  const cluster = await Cluster.parse(readFileSync(process.argv[1], 'utf8'));
  for await (const event of readExport(cluster, createReadStream(process.argv[2]))) {
    if (event.kind === 'end') console.log(JSON.stringify({ messages: event.report.messages }));
  }`;

async function timed(command, args) {
  const start = performance.now();
  const { stdout } = await run(command, args, { cwd: packageRoot, maxBuffer: 1 << 28 });
  return { ...JSON.parse(stdout), seconds: (performance.now() - start) / 1000 };
}

async function measure(name, cluster, file) {
  const theirs = [];
  const ours = [];
  while (ours.length < 3) {
    theirs.push(await timed(program(), ['verify', file, '--cluster', cluster, '--json']));
    ours.push(await timed(process.execPath, ['--input-type=module', '--eval', verifier, cluster, file]));
  }
  const { messages, batches } = theirs[0];
  assert.equal(ours[0].messages, messages);
  const median = runs => runs.map(it => it.seconds).sort((a, b) => a - b)[1];
  console.log(`${name}: ${messages} messages, ${batches} batches, ${(statSync(file).size / 1e6).toFixed(1)} MB. `
    + `bft verify ${median(theirs).toFixed(2)} s, Node ${median(ours).toFixed(2)} s, `
    + `${(median(theirs) / median(ours)).toFixed(2)} of the rate.`);
}

async function makeExports(live) {
  await live.start();
  const lines = Array.from({ length: 1_000_000 }, (_, i) => `${i} `.padEnd(99, 'some text ') + '\n').join('');
  await live.publish('bulk', lines);
  await live.publish('compressed', lines, '--compress');
  await live.startGateway('--topic', 'single');
  for (let i = 0; i < 3000; i++) {
    const response = await fetch(`${live.url}/topics/single`, { method: 'POST', body: lines.slice(0, 100) });
    assert.ok(response.ok, await response.text());
  }
  const files = new Map();
  for (const topic of ['bulk', 'compressed', 'single']) files.set(topic, newFile(topic, await live.export(topic)));
  return files;
}

if (process.argv.length === 4) {
  await measure('export', resolve(process.argv[2]), resolve(process.argv[3]));
} else {
  const live = new LiveCluster();
  for (const [name, file] of await makeExports(live).finally(() => live.stop())) await measure(name, live.path, file);
}
