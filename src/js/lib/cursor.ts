import { base64url, concat, equal, fromBase64, fromHex, tag, topicBytes, u32, u64 } from './bytes.js';
import type { Chain } from './chain.js';
import type { Cluster } from './cluster.js';
import { BftError, check, reasonOf } from './errors.js';
import { Losses } from './losses.js';
import { OrderProgress } from './progress.js';
import { Reader } from './reader.js';

const cursorTag = tag('bft.jscursor');
const noDigest = '0'.repeat(64);
const checksumLength = 4;

/** Appends the 32-bit FNV-1a hash, which changes with any one byte. The platform's hashes are all asynchronous. */
function withChecksum(content: Uint8Array): Uint8Array {
  const hash = content.reduce((sum, byte) => Math.imul(sum ^ byte, 0x01000193), 0x811c9dc5);
  return concat([content, u32(hash >>> 0)]);
}

export interface Position {
  /** The incarnation counter, by which a purge removes the stream. */
  counter: bigint;
  next: bigint;
  /** Of the batch below `next`, unless that was deleted before it was read. */
  digest: string | undefined;
  /** Of that batch's certificate. It means nothing without a digest. */
  epoch: number;
}

/** What a subscriber has seen. It has the chain, so that a thief of retired keys cannot offer another one later. */
export class Cursor {
  readonly streams = new Map<string, Position>();
  readonly losses = new Map<string, Losses>();
  purgeCounter = 0n;
  /** How many of the chain's restores the application has seen. */
  restoresReported = 0;
  chain: Chain;
  /** It is set, for good, once the witnesses' heads have shown that the topic has an order. */
  order: OrderProgress | undefined;

  constructor(private readonly cluster: Cluster, readonly topic: string) {
    this.chain = cluster.chain;
  }

  static async load(cluster: Cluster, topic: string, saved: string): Promise<Cursor> {
    const cursor = new Cursor(cluster, topic);
    const bytes = fromBase64(saved, 'settings', 'The cursor');
    const content = bytes.subarray(0, -checksumLength);
    const reader = new Reader(content, 'It');
    try {
      check(equal(bytes, withChecksum(content)), 'settings', 'It is damaged.');
      reader.tag(cursorTag);
      check(reader.id() === cluster.id && reader.topic() === topic, 'settings', 'It is of another cluster or topic.');
      cursor.chain = await cluster.chain.extend(reader.bytes(reader.u32()));
      cursor.purgeCounter = reader.sequence();
      for (let left = reader.u32(); left > 0; left--) {
        const stream = reader.id();
        const position: Position = {
          counter: reader.u64(), next: reader.sequence(), digest: reader.id(), epoch: reader.u32(),
        };
        if (position.digest === noDigest) position.digest = undefined;
        cursor.streams.set(stream, position);
      }
      cursor.restoresReported = reader.u32();
      reader.require(cursor.restoresReported <= cursor.chain.restores.length, 'its chain lacks a restore');
      for (let left = reader.u32(); left > 0; left--) cursor.losses.set(reader.id(), Losses.read(reader));
      if (reader.left > 0) cursor.order = OrderProgress.read(reader);
      reader.end();
    } catch (cause) {
      throw new BftError('settings', `The cursor cannot be used. ${reasonOf(cause)}`, { cause });
    }
    return cursor;
  }

  save(): string {
    const streams = [...this.streams].flatMap(([stream, { counter, next, digest, epoch }]) =>
      [fromHex(stream), u64(counter), u64(next), fromHex(digest ?? noDigest), u32(epoch)]);
    const losses = [...this.losses].flatMap(([stream, known]) => [fromHex(stream), known.encode()]);
    return base64url(withChecksum(concat([
      cursorTag, this.cluster.idBytes, topicBytes(this.topic), u32(this.chain.bytes.length), this.chain.bytes,
      u64(this.purgeCounter), u32(this.streams.size), ...streams,
      u32(this.restoresReported), u32(this.losses.size), ...losses, this.order?.encode() ?? [],
    ])));
  }

  next(stream: string): bigint {
    return this.streams.get(stream)?.next ?? 0n;
  }

  /** The order stands in the list like a stream whose slots are its positions. */
  forRelay(): string {
    const streams = [...this.streams].flatMap(([stream, { next }]) => [fromHex(stream), u64(next)]);
    const { order } = this;
    return base64url(concat(order?.mark ? [...streams, fromHex(order.mark.order), u64(order.resumeAt)] : streams));
  }
}
