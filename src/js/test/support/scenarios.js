// Seeded proofs with good signatures and doubtful content. Mutations alone stop at the first signature, and so never
// reach the rules for faulty publishers and for heads that disagree.
import { mutateBytes } from './mutations.js';
import { cat, chain, keyOf, message, receipt, sha, Stream, u32, Writer } from './signer.js';

const block = Buffer.from('6f2c010000006101000f506161616161', 'hex');
const oddLengths = [0, 15, 16, 44, 46, 20_000, 2 << 20, 3 << 20];
const start = Date.UTC(2027, 0, 1);

function randomStreams(random) {
  const damaged = bytes => random.oneIn(3) ? mutateBytes(random, bytes) : bytes;
  const streams = [];
  for (let count = 1 + random.below(4); streams.length < count;) {
    const publisher = random.oneIn(6) ? 'bob' : 'alice';
    const earlier = random.oneIn(4) ? random.pick(streams) : streams.at(-1);
    const link = earlier && !random.oneIn(4) ? random.pick(earlier.batches) : undefined;
    const stream = new Stream({ publisher, counter: 10 * (streams.length + 1), link });
    for (let left = 1 + random.below(3); left > 0; left--) {
      const encoding = random.pick([0, 0, 0, 1, 1, 2, 128, 129]);
      const compressed = () => cat(u32(random.oneIn(20) ? random.pick(oddLengths) : 45), damaged(block));
      const chunk = () => encoding % 2 === 1 ? compressed() : damaged(message('text', { name: 'é' }));
      const editTable = random.oneIn(40) ? table => mutateBytes(random, table) : undefined;
      stream.addChunks(Array.from({ length: 1 + random.below(3) }, chunk), { encoding, subject: 'é', editTable });
    }
    streams.push(stream);
  }
  return streams;
}

function randomEntry(random, stream) {
  const end = Math.max(1, stream.batches.length + random.pick([0, 0, 0, 0, 0, -1, 1]));
  const floor = random.oneIn(2) ? random.below(end + 1) : 0;
  return stream.entry({ end, floor, digest: random.oneIn(12) ? sha('other') : undefined });
}

function randomHeads(random, streams, count, epoch) {
  const purge = random.pick([0, 0, 0, 5, 10, 20, 40]);
  // Heads that disagree at random would hardly ever make a file whole.
  const isCalm = random.oneIn(3);
  const agreed = streams.map(stream => isCalm && !random.oneIn(4) ? stream.entry() : randomEntry(random, stream));
  const promise = () => ({ promised: random.pick([0, 15]), age: random.pick([0, 60, 3_000_000_000, -1]) });
  const promised = promise();
  const oddities = [{ witness: 0 }, { witness: 4 }, { epoch: 1 }, { nonce: sha('other') }, { topic: 'other' },
    { age: 3_153_600_001 }, { time: 253_402_300_800_000 }, { purge: 2n ** 62n }, { promised: 2n ** 62n }];
  return Array.from({ length: count }, () => ({
    epoch,
    time: start + random.below(10_000),
    purge: isCalm ? 0 : random.oneIn(3) ? random.pick([0, 10]) : purge,
    ...isCalm ? promised : promise(),
    deletedAge: random.pick([0, 59, 60, 60, 2 ** 32 - 1]),
    entries: agreed.map(entry => !isCalm && random.oneIn(4) ? randomEntry(random, entry.stream) : entry),
    ...random.oneIn(40) && random.pick(oddities),
  }));
}

function randomAcks(random, epochs) {
  const oddities = [{ signers: [0, 1] }, { signers: [0, 1, 1] }, { signers: [2, 1, 0] }, { signers: [0, 1, 2, 3] },
    { signers: [0, 1, 2, 4] }, { base: 0 }, { base: 1 }, { base: 2 }, { epoch: epochs + 1 }];
  return { epoch: random.below(epochs + 1), ...random.oneIn(12) && random.pick(oddities) };
}

function randomReceipt(random, streams, epochs) {
  const { batches } = random.oneIn(8) ? random.pick(streams) : streams[0];
  const batch = random.pick(batches);
  const some = () => Array.from({ length: random.below(3) }, () => random.below(batch.chunks.length));
  return receipt(batch, {
    ...randomAcks(random, epochs),
    top: random.pick(batches.slice(batch.sequence)),
    ...random.oneIn(2) && { heads: randomHeads(random, streams, random.pick([1, 2, 2, 3]), random.below(epochs + 1)) },
    ...random.oneIn(4) && { positions: some() },
    ...random.oneIn(6) && { shown: some() },
    ...random.oneIn(10) && { epochs: random.below(3) },
  });
}

function randomExport(random, streams, epochs) {
  const writer = new Writer('news', random.oneIn(10) ? 1 : 2);
  const restores = epochs > 0 && random.oneIn(3) ? [epochs] : undefined;
  const round = complete => {
    const heads = randomHeads(random, streams, random.oneIn(20) ? 2 : 3 + random.below(2), random.below(epochs + 1));
    const listed = head => head.entries.filter(() => !random.oneIn(10));
    writer.round(heads.map(head => ({ ...head, restores, entries: listed(head) })), complete);
  };
  const hasHeads = !random.oneIn(3);
  if (epochs > 0) writer.record(5, chain(epochs, { restores }));
  if (random.oneIn(20)) writer.record(5, chain(random.below(3), random.pick([{}, { family: 'thief' }, { kind: 1 }])));
  for (const stream of random.oneIn(8) ? streams.toReversed() : streams) {
    if (hasHeads && random.oneIn(5)) round(random.oneIn(8));
    if (random.oneIn(6)) continue;
    writer.proof(stream.batches, { ...randomAcks(random, epochs), restores });
    for (const batch of stream.batches.filter(() => !random.oneIn(10))) writer.body(batch);
  }
  if (hasHeads && random.oneIn(3)) round(false);
  if (hasHeads) round(!random.oneIn(20));
  const sign = ({ key }, statement) => random.oneIn(2) ? [] : (random.oneIn(20) ? keyOf('eve') : key).sign(statement);
  return writer.finish(streams.flatMap(stream => stream.link && random.oneIn(10) ? [stream.link] : []), sign);
}

export function scenario(random) {
  const streams = randomStreams(random);
  const epochs = random.pick([0, 0, 1, 2]);
  if (!random.oneIn(3)) return { name: 'signed export', bytes: randomExport(random, streams, epochs) };
  const receipts = Array.from({ length: random.pick([1, 1, 2]) }, () => randomReceipt(random, streams, epochs));
  return { name: 'signed receipts', bytes: cat(...receipts) };
}
