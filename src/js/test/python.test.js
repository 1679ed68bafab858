import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Cluster, textOf } from 'bft-verifier';
import { fixtureRoot, newFile, packageRoot, readText } from './support/files.js';
import { verify } from './support/read.js';
import { entries, first } from './support/relay.js';
import { cat, message, receipt, Stream, Writer, yaml } from './support/signer.js';

const [a, , c] = first.batches;

function sample(bytes, settings = yaml) {
  const script = join(packageRoot, '../../samples/verify_receipt.py');
  return spawnSync('/usr/bin/python3', [script, newFile('yaml', settings), newFile('r', bytes)], { encoding: 'utf8' });
}

test('the Python sample prints the messages that the library finds', async () => {
  const real = name => [
    readFileSync(join(fixtureRoot, 'c5e46e61/proofs', name)), readText(fixtureRoot, 'c5e46e61/cluster/cluster.yaml')];
  for (const [bytes, settings] of [real('orders.receipt'), real('one-order.receipt'), [receipt(a, { top: c }), yaml]]) {
    const { status, stdout, stderr } = sample(bytes, settings);
    assert.equal(status, 0, stderr);
    const { messages } = await verify(await Cluster.parse(settings), bytes);
    assert.deepEqual(stdout.trim().split('\n').map(line => JSON.parse(line)).map(it => [it.subject, it.payload]),
      messages.map(it => [it.subject, textOf(it.payload)]));
  }
});

test('the Python sample prints nothing of a file that is invalid or that it does not support', () => {
  const forged = receipt(a);
  forged[a.statement.length + 200] ^= 1;
  for (const [bytes, code, reason] of [
    [forged, 10, /Signature/],
    [receipt({ ...a, chunks: [a.chunks[0], message('x')] }), 10, /not the certified/],
    [receipt(a, { signers: [0, 1] }), 10, /quorum/],
    [receipt(a, { signers: [0, 1, 1] }), 10, /repeated/],
    [receipt(a, { top: c, base: 1 }), 10, /cover/],
    [cat(receipt(a), receipt(a)), 10, /twice/],
    [receipt(a).subarray(0, -1), 10, /cut off/],
    ['', 10, /empty/],
    [receipt(a, { epoch: 1 }), 1, /not support.*later epochs/],
    [receipt(a, { heads: [{ entries }, { entries }] }), 1, /not support.*timestamps/],
    [receipt(new Stream().addChunks([message('x')], { encoding: 2 })), 1, /not support.*unknown encoding/],
    [receipt(new Stream().addChunks([message('x', { 'bft-seal': '1' })])), 1, /not support encrypted/],
    [new Writer().finish(), 1, /not support exports/],
  ]) {
    const { status, stdout, stderr } = sample(bytes);
    assert.match(stderr, reason);
    assert.deepEqual([status, stdout], [code, '']);
  }
});
