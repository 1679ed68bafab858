import { concat, fromHex, tag, u32, u64 } from './bytes.js';
import type { Chain } from './chain.js';
import type { Cluster, Witness } from './cluster.js';
import { check } from './errors.js';
import { inGroups, rootOfPath } from './merkle.js';
import { Reader } from './reader.js';
import { readStatement, sameStream, type Statement, streamId } from './statement.js';

export const certificateBytesMax = 30_926;
const ackTag = tag('bft.ack');
const rootTag = tag('bft.ackroot');

/** Consecutive slots of one stream that a quorum has certified. */
export interface Range {
  stream: string;
  epoch: number;
  witnesses: Witness[];
  statements: Statement[];
}

function readCertificate(cluster: Cluster, bytes: Uint8Array) {
  const reader = new Reader(bytes, 'A certificate');
  check(reader.u8() === 1, 'unsupported', 'A certificate has an unknown version.');
  const stream = reader.id();
  const sequence = reader.sequence();
  const digest = reader.id();
  const epoch = reader.u32();
  const acks = Array.from({ length: reader.u8() }, () => ({
    witness: reader.u8(),
    base: reader.u64(),
    leafIndex: reader.u32(),
    leafCount: reader.u32(),
    runAndMark: reader.bytes(16),
    signature: reader.bytes(64),
    path: reader.path(12),
  }));
  reader.end();
  for (const [i, ack] of acks.entries()) {
    reader.require(i === 0 || ack.witness > acks[i - 1]!.witness, 'its witnesses are repeated or out of order');
    reader.require(ack.base <= sequence && sequence - ack.base < cluster.limits.windowSlots, 'a base is out of range');
    reader.require(ack.leafCount <= 4096, 'a tree has too many leaves');
  }
  return { stream, sequence, digest, epoch, acks };
}

/** Verifies a certificate (C1), and the statements that rise up to its slot (S1). */
export async function verifyRange(
  cluster: Cluster, chain: Chain, certificate: Uint8Array, rising: Uint8Array[],
): Promise<Range> {
  const { stream, sequence, digest, epoch, acks } = readCertificate(cluster, certificate);
  const statements = await inGroups(rising.length, i => readStatement(cluster, rising[i]!));
  const top = statements.at(-1);
  check(top?.digest === digest && top.sequence === sequence, 'altered', 'A certificate is for another batch.');
  check(await streamId(cluster, top.publisher, top.topic, top.incarnation) === stream, 'altered',
    'A certificate is for another stream.');
  for (let i = 1; i < statements.length; i++) {
    const lower = statements[i - 1]!;
    const upper = statements[i]!;
    check(upper.previous === lower.digest && upper.sequence === lower.sequence + 1n && sameStream(lower, upper),
      'altered', 'The batches below a certificate do not follow each other.');
  }
  check(acks.every(ack => ack.base <= statements[0]!.sequence), 'altered', 'A certificate does not cover its batches.');

  const committee = chain.committee(epoch);
  check(acks.length >= committee.quorum, 'altered', 'Fewer than a quorum of witnesses have signed a certificate.');
  const beforeBase = concat([ackTag, cluster.idBytes, u32(epoch), fromHex(stream)]);
  const afterBase = concat([u64(sequence), fromHex(digest)]);
  await Promise.all(acks.map(async ({ witness, base, leafIndex, leafCount, runAndMark, signature, path }) => {
    const root = await rootOfPath(concat([beforeBase, u64(base), afterBase]), leafIndex, leafCount, path);
    const signed = concat([rootTag, cluster.idBytes, u32(epoch), [witness], runAndMark, u32(leafCount), root]);
    await committee.verify(witness, signed, signature, 'A certificate');
  }));
  return { stream, epoch, statements, witnesses: acks.map(ack => cluster.witness(ack.witness, epoch, chain)) };
}
