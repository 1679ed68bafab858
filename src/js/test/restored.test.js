// restored.json has proofs that bft made of an append-only topic on four witnesses. The message "kept" came before the
// backup, "lost" between the backup and the restore, and "new" after the restore.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { Cluster, textOf } from 'bft-verifier';
import { newFile, packageRoot, readText } from './support/files.js';
import { program, run } from './support/program.js';
import { verify } from './support/read.js';

const { yaml, committee, files } = JSON.parse(readText(packageRoot, 'test/restored.json'));

async function theirReport(bytes, committeeBft) {
  const folder = dirname(newFile('cluster.yaml', yaml));
  if (committeeBft) writeFileSync(join(folder, 'committee.bft'), committeeBft);
  const { stdout } = await run(program(),
    ['verify', newFile('proof', bytes), '--cluster', folder, '--json', '--allow-partial']);
  return JSON.parse(stdout);
}

function compareReceipt({ epoch, restores, timestamp }, theirs) {
  assert.deepEqual([[epoch], restores], [theirs.epochs, theirs.restores ?? []]);
  assert.deepEqual(timestamp?.existedBy, theirs.existedBy && new Date(theirs.existedBy));
  assert.equal(timestamp?.epoch, theirs.timestampEpoch);
}

function compareExport({ verdict, epochs, restores, streams, completeness }, theirs) {
  const slots = ({ stream, first, last }) => `${stream} ${first}-${last}`;
  assert.deepEqual([epochs, restores], [theirs.epochs, theirs.restores ?? []]);
  assert.deepEqual(streams.map(slots), theirs.streams.map(slots));
  const { whole, epoch, asOf, existedBy, unconfirmed, appendOnly } = completeness;
  const { heads } = theirs;
  assert.deepEqual([verdict.kind, verdict.reasons, whole], [theirs.verdict, theirs.reasons, theirs.whole]);
  assert.deepEqual([epoch, asOf, existedBy], [heads.epoch, new Date(heads.asOf), new Date(heads.existedBy)]);
  assert.deepEqual(unconfirmed.map(it => it.stream), heads.unconfirmed);
  assert.equal(appendOnly && Number(appendOnly.fromCounter), heads.appendOnlyFrom);
  assert.equal(appendOnly?.coversAll ?? false, theirs.appendOnly);
}

for (const [name, payloads] of [
  ['before.receipt', ['lost']],
  ['before.export', ['kept', 'lost']],
  ['after.receipt', ['new']],
  ['after.export', ['kept', 'new']],
]) {
  for (const committeeBft of [undefined, committee]) {
    test(`bft verify agrees on ${name}, ${committeeBft ? 'with' : 'without'} a restore in committee.bft`, async () => {
      const bytes = Buffer.from(files[name], 'base64');
      const { batches: [receipt], messages, report } = await verify(await Cluster.parse(yaml, committeeBft), bytes);
      assert.deepEqual(messages.map(message => textOf(message.payload)), payloads);
      assert.deepEqual((report ?? receipt).restores, committeeBft || name.startsWith('after') ? [1] : []);
      const theirs = await theirReport(bytes, committeeBft);
      if (report) compareExport(report, theirs);
      else compareReceipt(receipt, theirs);
    });
  }
}
