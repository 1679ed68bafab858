import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BftError, Cluster } from 'bft-verifier';
import { fixtures, newFile, readText } from './files.js';
import { mutate, Random } from './mutations.js';
import { program, run } from './program.js';
import { verify } from './read.js';
import { scenario } from './scenarios.js';
import * as signer from './signer.js';

const seed = process.env.BFT_SEED ?? '1';
const filesAtOnce = 2500;

async function ourVerdict(cluster, bytes) {
  try {
    const { batches, messages, report } = await verify(cluster, bytes);
    const readable = messages.filter(message => message.kind !== 'unreadable');
    const time = report ? report.completeness?.asOf : batches.at(-1).timestamp?.existedBy;
    const purged = report?.completeness?.purgeCounter ? 1 : 0;
    return `valid ${messages.length} ${readable.length} ${Number(time ?? 0)} ${purged}`;
  } catch (error) {
    return error instanceof BftError ? `invalid ${error.message}` : `crashed ${error.stack}`;
  }
}

async function theirVerdicts(yaml, files) {
  const running = run(program('BFT_VERDICTS'), ['verdicts', newFile('cluster.yaml', yaml)], { maxBuffer: 1 << 26 });
  running.child.stdin.end(Buffer.concat(files.map(file => signer.sized(signer.u32, file.bytes))));
  const lines = (await running).stdout.trimEnd().split('\n');
  assert.equal(lines.length, files.length);
  return lines;
}

/** A live cluster has other keys in each run, so the seed alone would not bring these files back. */
function failWith(yaml, disagreements) {
  const folder = mkdtempSync(join(tmpdir(), 'bft-disagreements-'));
  const lines = disagreements.map(({ name, ours, theirs }, i) => `${i}: ${name} | here: ${ours} | program: ${theirs}`);
  writeFileSync(join(folder, 'cluster.yaml'), yaml);
  writeFileSync(join(folder, 'verdicts.txt'), lines.join('\n') + '\n');
  for (const [i, { bytes }] of disagreements.entries()) writeFileSync(join(folder, `${i}.bin`), bytes);
  assert.fail(`The verifiers disagree on ${lines.length} files, which are in ${folder}. The first is ${lines[0]}`);
}

async function compare(t, yaml, count, make) {
  const cluster = await Cluster.parse(yaml);
  const disagreements = [];
  let valid = 0;
  for (let first = 0; first < count && disagreements.length < 1000; first += filesAtOnce) {
    const length = Math.min(filesAtOnce, count - first);
    const files = Array.from({ length }, (_, i) => make(new Random(`${seed} ${first + i}`), first + i));
    const verdicts = await theirVerdicts(yaml, files);
    const queue = files.entries();
    await Promise.all(Array.from({ length: 16 }, async () => {
      for (const [i, file] of queue) {
        const ours = await ourVerdict(cluster, file.bytes);
        const theirs = verdicts[i];
        if (ours.startsWith('valid')) valid++;
        if (ours.startsWith('invalid') && theirs.startsWith('invalid')) continue;
        if (ours !== theirs) disagreements.push({ ...file, ours, theirs });
      }
    }));
  }
  if (disagreements.length > 0) failWith(yaml, disagreements);
  t.diagnostic(`The verifiers agree on ${count} files, of which ${valid} are valid.`);
  assert.ok(valid > count / 50 && valid < count * 0.9, 'The files must test both verdicts.');
}

export function compareMutations(t, yaml, files, count) {
  return compare(t, yaml, files.length + count, (random, i) => files[i] ?? mutate(random, files));
}

export async function compareFixtures(t, count) {
  const clusters = new Map();
  const all = fixtures();
  for (const fixture of all) {
    const yaml = readText(fixture.folder, 'cluster.yaml');
    const { id } = await Cluster.parse(yaml);
    clusters.set(id, { yaml, files: [...clusters.get(id)?.files ?? [], fixture] });
  }
  for (const { yaml, files } of clusters.values()) {
    await compareMutations(t, yaml, files, Math.ceil(count * files.length / all.length));
  }
}

/** Compares what `bft verify --json` says about the heads of a valid signed export. Returns whether it is whole. */
export async function compareHeads(bytes) {
  const { completeness } = (await verify(await Cluster.parse(signer.yaml), bytes)).report;
  const { whole, unconfirmed, undated, purgeCounter, deleted } = completeness;
  const { stdout } = await run(program(),
    ['verify', newFile('export', bytes), '--cluster', newFile('cluster.yaml', signer.yaml), '--json']);
  const theirs = JSON.parse(stdout);
  assert.deepEqual([theirs.whole, theirs.purged], [whole, purgeCounter > 0n || deleted.length > 0]);
  assert.deepEqual(theirs.heads.unconfirmed.toSorted(), unconfirmed.map(slots => slots.stream).sort());
  assert.equal(theirs.heads.unnamedBatches, undated.reduce((sum, it) => sum + Number(it.last - it.first) + 1, 0));
  return whole;
}

export function compareScenarios(t, count) {
  return compare(t, signer.yaml, count, random =>
    random.oneIn(3) ? mutate(random, [scenario(random), scenario(random)]) : scenario(random));
}
