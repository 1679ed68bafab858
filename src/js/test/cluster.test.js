import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from 'bft-verifier';
import { fromHex } from '../dist/lib/bytes.js';
import { isSigned } from '../dist/lib/ed25519.js';
import { newFile } from './support/files.js';
import { program, run } from './support/program.js';
import { chain, committeeFile, keyOf, yaml } from './support/signer.js';
import { needsVectors, vectors } from './support/vectors.js';

const withLimits = limits => yaml.replace('windowSlots: 16', limits);

test('each way to write a value gives the id that bft check prints', async () => {
  for (const text of [
    withLimits('batch_bytes_max: 1.5 MiB, MessageBytesMax: 500kb, messageCountMax: "1,000", window-slots: 1_000'),
    withLimits('windowBytes: 32.2MiB, batchBytesMax: "5,000,000 bytes", tableBytesMax: 0.125M, messageBytesMax: .5Mi'),
    yaml.replace(/limits.*/, '').replace('test', '007').replace(/nonce.*/, `NONCE: ${'01'.repeat(32)}`),
    '\ufeff' + yaml.replace('test', '"gr\\u00f6ße"').replaceAll('\n', '\r\n')
      .replace(/[0-9a-f]{64}/g, digits => digits.toUpperCase().match(/../g).join(':')),
  ]) {
    const { stdout } = await run(program(), ['check', newFile('cluster.yaml', text)]);
    assert.match(stdout, new RegExp(`Cluster id: ${(await Cluster.parse(text)).id}`));
  }
});

test('an unusable cluster.yaml is refused with its reason', async () => {
  for (const [text, message] of [
    ['', /keys and values/],
    [Buffer.from(yaml), /as text/],
    ['['.repeat(500_000), /invalid/],
    [yaml + '#'.repeat(1 << 20), /1 MiB/],
    [yaml + 'Cluster: other', /repeats/],
    [yaml + '---\na: b', /single document/],
    [yaml + 'a: &a [b]\nc: *a', /anchors/],
    [yaml.replace('test', '!!str test'), /tags/],
    [yaml.replace('nonce: "', 'nonce: "0'), /64 hex/],
    [yaml.replace(keyOf('witness 1 0').hex, keyOf('witness 0 0').hex), /one key/],
    [withLimits('windowBytes: 32.000MB'), /ambiguous/],
    [withLimits('windowBytes: "32,000KB"'), /ambiguous/],
    [withLimits('windowSlots: 1.5'), /whole/],
    [withLimits('windowSlot: 1'), /unknown/],
    [withLimits('batchBytesMax: 1MiB'), /messageBytesMax must be/],
  ]) {
    await assert.rejects(Cluster.parse(text), { code: 'settings', message });
  }
});

test('E1: committee.bft needs a quorum of confirmations for each change', async () => {
  const parse = options => Cluster.parse(yaml, committeeFile(chain(2, options)));
  assert.equal((await parse()).epoch, 2);
  await assert.rejects(parse({ voters: [0, 1] }), { code: 'altered' });
  await assert.rejects(parse({ voters: [0, 1, 1] }), { code: 'malformed' });
  await assert.rejects(parse({ kind: 1 }), { code: 'altered' });
  await assert.rejects(Cluster.parse(yaml, 'text'), { code: 'settings' });
  await assert.rejects(Cluster.parse(withLimits(''), committeeFile(chain(1))), { code: 'wrong-cluster' });
});

test("an operator stays through a rotation, and a follower's entry counts only with the member's key", async () => {
  const followers = `followers: [{index: 1, key: "${keyOf('witness 1 1').hex}", operator: New},
    {index: 2, key: "${keyOf('unused').hex}", operator: Unused}]`;
  const cluster = await Cluster.parse(yaml + followers, committeeFile(chain(1)));
  assert.deepEqual([0, 1, 2].map(index => cluster.witness(index).operator), ['Acme', 'New', 'Initech']);
});

test('Ed25519 is as strict as libsodium', needsVectors, async () => {
  assert.ok(vectors().length > 150);
  for (const { key, message, signature, valid } of vectors()) {
    assert.equal(await isSigned(key, fromHex(message), fromHex(signature)), valid, signature);
  }
});

test('the neutral point, with which every message would verify, is no key', async () => {
  const neutral = '01'.padEnd(64, '0');
  assert.equal(await isSigned(neutral, fromHex('00'), fromHex('58'.padEnd(64, '6') + neutral)), false);
});
