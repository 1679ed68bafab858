import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, readExport, textOf, verifyReceipt } from 'bft-verifier';
import { collect, verify, words } from './support/read.js';
import { entries, first, linked, other, streams } from './support/relay.js';
import {
  cat, chain, committeeFile, keyOf, message, receipt, sha, Stream, u32, Writer, yaml,
} from './support/signer.js';

const cluster = await Cluster.parse(yaml);
const [a, b, c] = first.batches;
const everything = () => new Writer().batches(streams.flatMap(stream => stream.batches));
const completenessOf = async writer => (await verify(cluster, writer.finish())).report.completeness;
const refused = (bytes, code) => assert.rejects(verify(cluster, bytes), { name: 'BftError', code });
const ranges = slots => slots.map(it => [it.first, it.last]);

test('C1: a certificate needs a quorum of distinct members, and must cover the batch', async () => {
  const { witnesses } = await verifyReceipt(cluster, receipt(a, { top: c }));
  assert.deepEqual(witnesses.map(witness => witness.operator), ['Acme', 'Globex', 'Initech']);
  await refused(receipt(a, { signers: [0, 1] }), 'altered');
  await refused(receipt(a, { signers: [0, 1, 1] }), 'malformed');
  await refused(receipt(a, { signers: [0, 1, 4] }), 'altered');
  await refused(receipt(a, { top: c, base: 1 }), 'altered');
});

test("a damaged signature of the publisher is reported, and leaves the receipt valid", async () => {
  const bytes = receipt(a);
  assert.equal((await verifyReceipt(cluster, bytes)).publisherSignatureIntact, true);
  bytes[7 + a.statement.length] ^= 1;
  assert.equal((await verifyReceipt(cluster, bytes)).publisherSignatureIntact, false);
});

test('a file may have several receipts, but no message twice', async () => {
  assert.equal((await verify(cluster, cat(receipt(a), receipt(b)))).messages.length, 2);
  await refused(cat(receipt(a), receipt(a, { top: b })), 'order');
  await assert.rejects(verifyReceipt(cluster, cat(receipt(a), receipt(b))), { code: 'unexpected' });
});

test('E1: a proof may not contradict committee.bft', async () => {
  const pinned = await Cluster.parse(yaml, committeeFile(chain(1, { family: 'other' })));
  await assert.rejects(verifyReceipt(pinned, receipt(a, { epoch: 1 })), { code: 'fork' });
  await assert.rejects(verify(pinned, new Writer().record(5, chain(2)).finish()), { code: 'fork' });
  assert.equal((await verifyReceipt(pinned, receipt(a))).oldEpoch, true);
});

test('H3: a timestamp is the latest time of f + 1 heads that name the batch', async () => {
  const stamped = entry => receipt(b, { heads: [{ entries, time: 9 }, { entries: [entry], time: 5 }] });
  assert.deepEqual((await verifyReceipt(cluster, stamped(first.entry()))).timestamp.existedBy, new Date(9));
  await refused(stamped(first.entry({ end: 1 })), 'altered');
  await refused(stamped(first.entry({ end: 2, digest: sha('other') })), 'altered');
  await refused(stamped(other.entry({ end: 5 })), 'altered');
  await refused(receipt(b, { heads: [{ entries }] }), 'altered');
});

test('only the messages of expected publishers are returned', async () => {
  const options = { publishers: [keyOf('alice').hex.toUpperCase()] };
  const events = await collect(readExport(cluster, everything().finish(), options));
  assert.deepEqual(words(events), ['a', 'b', 'c', 'd', 'unexpected', 'end']);
  await assert.rejects(verifyReceipt(cluster, receipt(other.batches[0]), options), { code: 'unexpected' });
  await assert.rejects(verifyReceipt(cluster, receipt(a), { publishers: ['alice'] }), { code: 'settings' });
});

test('R1: encrypted, large and malformed messages have no payload, and spoil no others', async () => {
  const batch = new Stream().addChunks([
    message('x', { 'bft-seal': '1' }), message('x', { 'bft-transfer': 'id' }), cat('garbage'), message('\ufeffx')]);
  const { messages } = await verifyReceipt(cluster, receipt(batch));
  assert.deepEqual(messages.map(it => it.payload ? textOf(it.payload) : it.kind),
    ['encrypted', 'large', 'unreadable', '\ufeffx']);
});

test('R1: LZ4 refuses the offset 0, a far offset, a late match and a wrong length', async () => {
  const chunks = ['01000f506161616161', '00000f506161616161', '07000f506161616161', '0100104061616161',
    '01000e506161616161'].map(end => Buffer.from('2d0000006f2c0100000061' + end, 'hex'));
  const { messages } = await verifyReceipt(cluster, receipt(new Stream().addChunks(chunks, { encoding: 1 })));
  assert.equal(textOf(messages[0].payload), 'a'.repeat(40));
  assert.deepEqual(messages.slice(1).map(it => it.kind), Array(4).fill('unreadable'));
});

test('R2: an export has no gap, no fork, and no stream before the target of its link', async () => {
  await refused(new Writer().batches([a, c]).finish(), 'gap');
  await refused(new Writer().batches([a, new Stream().add('x', 'y').batches[1]]).finish(), 'fork');
  await refused(new Writer().batches([a, b, ...linked.batches]).finish(), 'gap');
  await refused(new Writer().batches([a, b, ...linked.batches, c]).finish(), 'order');
});

test('H2: heads date an export, and one witness can neither add to it nor promise anything', async () => {
  const liar = { entries: [first.entry({ end: 9 })], age: -1, time: 7 };
  const found = await completenessOf(everything().round([{ entries, time: 5 }, { entries, time: 3 }, liar]));
  assert.deepEqual([found.asOf, found.existedBy, found.appendOnly], [new Date(3), new Date(7), undefined]);
  assert.deepEqual(found.witnessesAhead.map(witness => witness.index), [2]);
  await refused(everything().round([{ entries }, { entries }]).finish(), 'incomplete');
  await refused(everything().round({ entries }, false).finish(), 'incomplete');
  await refused(new Writer().round([{ purge: 99 }, {}, { entries }]).finish(), 'incomplete');
  await refused(everything().round({ entries: [first.entry({ digest: sha('other') })] }).finish(), 'fork');
});

test('H2: deleted and unconfirmed slots and the promise are reported', async () => {
  const head = { entries: [first.entry({ floor: 1, end: 2 })], purge: 5 };
  const found = await completenessOf(new Writer().batches([b, c])
    .round([{ ...head, age: -1, promised: 6 }, { ...head, age: 60, promised: 8 }, head]));
  assert.deepEqual([ranges(found.deleted), ranges(found.unconfirmed), found.purgeCounter],
    [[[0n, 0n]], [[2n, 2n]], 5n]);
  assert.deepEqual(found.appendOnly, { fromCounter: 8n, seconds: 60, coversAll: true });
});

test('A2: a promise covers all if no stream lies below its counter, or without streams if it has begun', async () => {
  const covers = async (writer, promised) =>
    (await completenessOf(writer.round({ age: -1, promised, time: 50 }))).appendOnly.coversAll;
  assert.deepEqual([await covers(everything(), 10), await covers(everything(), 11)], [true, false]);
  assert.deepEqual([await covers(new Writer(), 50), await covers(new Writer(), 51)], [true, false]);
});

test("H2: a retired committee's round excuses nothing that the last round names", async () => {
  for (const forged of [{ purge: 10 }, { entries: [first.entry({ floor: 2 })] }]) {
    const writer = new Writer().record(5, chain(1)).round(forged, false).batches([c], { epoch: 1 });
    await refused(writer.round({ epoch: 1, entries: [first.entry()] }).finish(), 'incomplete');
  }
});

test('H2: a later round dates the purge that it shows, which voids a promise that it reaches', async () => {
  const found = await completenessOf(new Writer().record(5, chain(1)).round({ epoch: 1, purge: 10, time: 9 }, false)
    .round({ entries: [first.entry()], time: 3, age: -1, promised: 10 }));
  assert.deepEqual([found.asOf, found.deletedBy, found.appendOnly], [new Date(3), new Date(9), undefined]);
});

test('H3: a head with a purge does not help another to date a batch', async () => {
  const heads = [{ purge: 10 }, { entries: [first.entry()] }, { entries: [first.entry({ end: 1 })] }];
  const { unconfirmed } = await completenessOf(new Writer().batches([a, b, c]).round(heads));
  assert.deepEqual(ranges(unconfirmed), [[1n, 2n]]);
});

test("H2: a retired committee's stream is whole and dated only if f + 1 heads name its last batch", async () => {
  const head = { epoch: 1, entries: [first.entry()] };
  const lagging = { epoch: 1, entries: [first.entry({ end: 2 })] };
  const old = batches => new Writer().record(5, chain(1)).batches(batches);
  const judge = async writer => {
    const { whole, unconfirmed } = await completenessOf(writer);
    return [whole, ranges(unconfirmed)];
  };
  const doubted = [false, [[0n, 2n]]];
  const forged = new Stream().add('x', 'y', 'z').batches;
  assert.deepEqual(await judge(old([a, b, c]).round([head, head, lagging])), [true, []]);
  assert.deepEqual(await judge(old([a, b]).batches([c], { epoch: 1 }).round(lagging)), [false, [[2n, 2n]]]);
  assert.deepEqual(await judge(old([a, b, c]).round([head, lagging, lagging])), doubted);
  assert.deepEqual(await judge(old(forged).round(lagging)), doubted);
  assert.deepEqual(await judge(old(forged).round({ epoch: 1 })), doubted);
  await refused(old(forged).round(head).finish(), 'fork');
});

test('a cut file is refused', async () => {
  for (const bytes of [receipt(a), new Writer().batches([a]).finish()]) {
    for (let length = bytes.length - 1; length >= 8; length -= 4) await refused(bytes.subarray(0, length), 'truncated');
  }
  await refused(Buffer.alloc(0), 'truncated');
});

test('an oversized record is refused before it is read, and its source is closed', async () => {
  for (let kind = 1; kind <= 9; kind++) {
    let closed = false;
    const source = new ReadableStream({
      start: controller => controller.enqueue(cat(new Writer().take(), [kind], u32(5 << 20))),
      cancel: () => { closed = true; },
    });
    await assert.rejects(collect(readExport(cluster, source)), { code: 'too-large' });
    assert.ok(closed);
  }
  await refused(u32(-1), 'too-large');
});
