import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster, verify } from 'bft-verifier';
import { fixtures, newFile, readText } from './files.js';
import { mutate, Random } from './mutations.js';
import { program, run } from './program.js';
import { scenario } from './scenarios.js';
import * as signer from './signer.js';

const seed = process.env.BFT_SEED ?? '1';
const filesAtOnce = 2500;

/** The line that tests/Bft.Fuzz/Verdicts.cs writes. */
async function ourVerdict(cluster, bytes) {
  const batches = [];
  const keep = batch => batches.push(batch);
  const { kind, reasons, summary, report } = await verify(cluster, bytes, { onBatch: keep, onReceipt: keep })
    .catch(error => ({ kind: 'crashed', summary: error.stack }));
  if (kind === 'invalid' || kind === 'crashed') return `${kind} ${summary}`;
  const messages = batches.flatMap(batch => batch.messages);
  const heads = report?.completeness;
  const numbers = [
    messages.length, messages.filter(message => message.kind !== 'unreadable').length,
    (report ? heads : batches.at(-1).timestamp)?.existedBy ?? 0,
    heads?.unconfirmed.reduce((sum, slots) => sum + slots.last - slots.first + 1n, 0n) ?? 0,
    heads?.appendOnly?.coversAll ?? 0, report?.streams.filter(stream => stream.signed).length ?? 0,
  ];
  return `${kind} [${reasons}] ${numbers.map(Number).join(' ')} ${summary}`;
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
  const kinds = { whole: 0, partial: 0, valid: 0, invalid: 0 };
  for (let first = 0; first < count && disagreements.length < 1000; first += filesAtOnce) {
    const length = Math.min(filesAtOnce, count - first);
    const files = Array.from({ length }, (_, i) => make(new Random(`${seed} ${first + i}`), first + i));
    const verdicts = await theirVerdicts(yaml, files);
    const queue = files.entries();
    await Promise.all(Array.from({ length: 16 }, async () => {
      for (const [i, file] of queue) {
        const ours = await ourVerdict(cluster, file.bytes);
        const theirs = verdicts[i];
        kinds[ours.split(' ')[0]]++;
        if (ours.startsWith('invalid') && theirs.startsWith('invalid')) continue;
        if (ours !== theirs) disagreements.push({ ...file, ours, theirs });
      }
    }));
  }
  if (disagreements.length > 0) failWith(yaml, disagreements);
  t.diagnostic(`The verifiers agree on ${count} files: ${JSON.stringify(kinds)}`);
  return kinds;
}

async function compareMany(t, yaml, count, make) {
  const genuine = count - (await compare(t, yaml, count, make)).invalid;
  assert.ok(genuine > count / 50 && genuine < count * 0.9, 'The files must test genuine and invalid ones.');
}

/** Fails unless both verifiers say the same about each of these files. */
export function compareFiles(t, yaml, files) {
  return compare(t, yaml, files.length, (_, i) => files[i]);
}

export function compareMutations(t, yaml, files, count) {
  return compareMany(t, yaml, files.length + count, (random, i) => files[i] ?? mutate(random, files));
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

export function compareScenarios(t, count) {
  return compareMany(t, signer.yaml, count, random =>
    random.oneIn(3) ? mutate(random, [scenario(random), scenario(random)]) : scenario(random));
}
