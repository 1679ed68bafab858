import { equal, tag } from './bytes.js';
import type { Chain } from './chain.js';
import type { Cluster } from './cluster.js';
import { check } from './errors.js';
import { Reader } from './reader.js';
import { readIncarnation, streamId } from './statement.js';

export const streamsMax = 262_144;
export const entryBytes = 96;
export const headBytesMax = 189 + 2 + 255 + 64;
export const forEver = 2n ** 64n - 1n;
export const noOrder = '0'.repeat(64);
export const severalOrders = 'f'.repeat(64);
const headTag = tag('bft.head', 2);
const version1Tag = tag('bft.head');
const year10000 = 253_402_300_800_000;

/** What one witness has signed about a topic (H1). */
export interface Head {
  epoch: number;
  witness: number;
  time: number;
  nonce: string;
  purgeCounter: bigint;
  promisedCounter: bigint;
  promisedAge: bigint;
  streamCount: number;
  root: string;
  /** The id of the topic's only order, `noOrder` or `severalOrders` (O12). Version 1 does not say. */
  order: string | undefined;
  /** Each body below a floor is at least so many seconds old. */
  deletedAge: bigint;
}

export interface Entry {
  stream: string;
  publisher: string;
  counter: bigint;
  floor: bigint;
  end: bigint;
  digest: string;
}

/** Verifies the head that follows `previous` in a round or a timestamp. */
export async function readHead(
  cluster: Cluster, chain: Chain, topic: string, reader: Reader, previous: Head | undefined,
): Promise<Head> {
  const start = reader.at;
  const found = reader.bytes(16);
  const hasOrder = equal(found, headTag);
  reader.require(hasOrder || equal(found, version1Tag), 'it has another tag or version');
  check(reader.id() === cluster.id, 'wrong-cluster', 'A head is of another cluster.');
  const head = {
    epoch: reader.u32(),
    witness: reader.u8(),
    time: Number(reader.u64()),
    nonce: reader.id(),
    purgeCounter: reader.sequence(),
    promisedCounter: reader.sequence(),
    promisedAge: reader.u64(),
    streamCount: reader.u32(),
    root: reader.id(),
    order: hasOrder ? reader.id() : undefined,
    deletedAge: BigInt(hasOrder ? reader.u32() : 0),
  };
  check(reader.topic() === topic, 'altered', 'A head is of another topic.');
  reader.require(head.time < year10000 && head.streamCount <= streamsMax, 'a time or count is out of range');
  reader.require(head.promisedAge <= 3_153_600_000n || head.promisedAge === forEver, 'a promise is out of range');
  check(!previous || previous.epoch === head.epoch, 'altered', 'Heads of different epochs stand together.');
  check(!previous || previous.witness < head.witness, 'order', 'Heads are repeated or out of order.');
  await chain.committee(head.epoch).verify(head.witness, reader.since(start), reader.bytes(64), 'A head');
  return head;
}

export async function readEntry(cluster: Cluster, topic: string, bytes: Uint8Array): Promise<Entry> {
  const reader = new Reader(bytes, 'A stream entry');
  const publisher = reader.id();
  const incarnation = readIncarnation(reader);
  const floor = reader.sequence();
  const end = reader.sequence();
  const digest = reader.id();
  reader.require(floor <= end, 'its floor is above its end');
  const stream = await streamId(cluster, publisher, topic, incarnation);
  return { stream, publisher, counter: incarnation.counter, floor, end, digest };
}
