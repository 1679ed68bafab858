import { fromHex, tag, topicBytes, u64 } from './bytes.js';
import type { Cluster } from './cluster.js';
import { check } from './errors.js';
import { digestOf } from './merkle.js';
import { Reader } from './reader.js';

export const statementBytesMax = 463;
const batchTag = tag('bft.batch');
const streamTag = tag('bft.stream');
const noDigest = '0'.repeat(64);

export interface Incarnation {
  counter: bigint;
  random: bigint;
}

export interface Link {
  stream: string;
  incarnation: Incarnation;
  sequence: bigint;
  digest: string;
}

/** A well-formed batch statement of this cluster. It proves nothing until a certificate covers it. */
export interface Statement {
  /** What its publisher has signed. */
  bytes: Uint8Array;
  digest: string;
  publisher: string;
  topic: string;
  incarnation: Incarnation;
  sequence: bigint;
  previous: string | undefined;
  link: Link | undefined;
  bodyRoot: string;
  chunkCount: number;
  messageCount: number;
  bodyLength: number;
  encoding: number;
  possibleRepeat: boolean;
}

export function readIncarnation(reader: Reader): Incarnation {
  return { counter: reader.u64(), random: reader.u64() };
}

export function isBelow(a: Incarnation, b: Incarnation): boolean {
  return a.counter < b.counter || (a.counter === b.counter && a.random < b.random);
}

export function streamId(cluster: Cluster, publisher: string, topic: string, { counter, random }: Incarnation) {
  return digestOf(streamTag, cluster.idBytes, fromHex(publisher), topicBytes(topic), u64(counter), u64(random));
}

export function sameStream(a: Statement, b: Statement): boolean {
  return a.publisher === b.publisher && a.topic === b.topic
    && a.incarnation.counter === b.incarnation.counter && a.incarnation.random === b.incarnation.random;
}

export function slotName(stream: string, sequence: bigint): string {
  return `batch ${sequence} of stream ${stream.slice(0, 8)}`;
}

export async function readStatement(cluster: Cluster, bytes: Uint8Array): Promise<Statement> {
  const reader = new Reader(bytes, 'A batch statement');
  reader.tag(batchTag);
  check(reader.id() === cluster.id, 'wrong-cluster', 'A batch is of another cluster than this cluster.yaml.');
  const publisher = reader.id();
  const incarnation = readIncarnation(reader);
  const sequence = reader.sequence();
  const kind = reader.u8();
  const ancestor = { digest: reader.id(), incarnation: readIncarnation(reader), sequence: reader.sequence() };
  const bodyRoot = reader.id();
  const chunkCount = reader.u32();
  const messageCount = reader.u32();
  const bodyLength = reader.u32();
  const flags = reader.u8();
  const topic = reader.topic();
  reader.end();

  reader.require(sequence === 0n ? kind === 0 || kind === 2 : kind === 1, 'its ancestor does not fit its sequence');
  reader.require(kind !== 0 || ancestor.digest === noDigest, 'it has the digest of no ancestor');
  reader.require(chunkCount >= 2 && chunkCount <= messageCount + 1, 'its counts do not fit each other');
  check(messageCount <= cluster.limits.messageCountMax && bodyLength <= cluster.limits.batchBytesMax, 'too-large',
    'A batch exceeds the limits of the cluster.');
  let link: Link | undefined;
  if (kind === 2) {
    reader.require(isBelow(ancestor.incarnation, incarnation), 'its link does not lead to an earlier stream');
    link = { ...ancestor, stream: await streamId(cluster, publisher, topic, ancestor.incarnation) };
  } else {
    const { counter, random } = ancestor.incarnation;
    reader.require(counter === 0n && random === 0n && ancestor.sequence === 0n, 'it has the fields of no link');
  }
  return {
    bytes, digest: await digestOf(bytes), publisher, topic, incarnation, sequence, link,
    previous: kind === 1 ? ancestor.digest : undefined,
    bodyRoot, chunkCount, messageCount, bodyLength, encoding: flags & 127, possibleRepeat: flags >= 128,
  };
}
