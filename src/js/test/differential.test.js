import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from 'bft-verifier';
import { compareFixtures, compareHeads, compareMutations, compareScenarios } from './support/differential.js';
import { packageRoot, readText } from './support/files.js';
import * as orders from './support/orders.js';
import { verify } from './support/read.js';
import { first, other } from './support/relay.js';
import { chain, Stream, Writer } from './support/signer.js';

test('both verifiers judge mutations of recorded proofs alike', async t => {
  const recorded = JSON.parse(readText(packageRoot, 'test/recorded.json'));
  const cluster = await Cluster.parse(recorded.yaml);
  const files = recorded.files.map(({ name, base64 }) => ({ name, bytes: Buffer.from(base64, 'base64') }));
  for (const { name, bytes } of files) assert.ok((await verify(cluster, bytes)).messages.length > 0, name);
  await compareMutations(t, recorded.yaml, files, 2300);
});

test('both verifiers judge mutations of ordered proofs alike', t =>
  compareMutations(t, orders.recorded.yaml, orders.recorded.files, 1000));
test('both verifiers judge mutations of the fixtures alike', t => compareFixtures(t, 200));
test('both verifiers judge signed scenarios alike', t => compareScenarios(t, 500));

test('both verifiers find the same exports whole, and the same streams unconfirmed', async () => {
  const head = entry => ({ epoch: 1, entries: [first.entry(entry)] });
  const of = (batches, heads) => new Writer().record(5, chain(1)).batches(batches).round(heads).finish();
  const files = [
    of(first.batches, [head(), head(), head({ end: 2 })]),
    of([...new Stream().add('w', 'x', 'y', 'z').batches, ...other.batches], head()),
    of(first.batches, [head(), head(), head({ end: 4 })]),
    of(first.batches.slice(1), head({ floor: 1 })),
    of(first.batches, { ...head(), purge: 5 }),
  ];
  assert.deepEqual(await Promise.all(files.map(compareHeads)), [true, false, false, false, false]);
});
