import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from 'bft-verifier';
import { compareFixtures, compareMutations, compareScenarios } from './support/differential.js';
import { packageRoot, readText } from './support/files.js';
import * as orders from './support/orders.js';
import { verify } from './support/read.js';

test('both verifiers judge mutations of recorded proofs alike', async t => {
  const recorded = JSON.parse(readText(packageRoot, 'test/recorded.json'));
  const cluster = await Cluster.parse(recorded.yaml);
  const files = recorded.files.map(({ name, base64 }) => ({ name, bytes: Buffer.from(base64, 'base64') }));
  for (const { name, bytes } of files) assert.ok((await verify(cluster, bytes)).messages.length > 0, name);
  await compareMutations(t, recorded.yaml, files, 900);
});

test('both verifiers judge mutations of ordered proofs alike', t =>
  compareMutations(t, orders.recorded.yaml, orders.recorded.files, 400));
test('both verifiers judge mutations of the fixtures alike', t => compareFixtures(t, 200));
test('both verifiers judge signed scenarios alike', t => compareScenarios(t, 500));
