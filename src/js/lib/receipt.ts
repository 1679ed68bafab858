import {
  type Batch, checkTopic, type FileExpectations, makeBatch, publisherFilter, unexpectedPublisher,
} from './batch.js';
import { type Chunk, decodeChunks, readTable } from './body.js';
import { verifyRange } from './certificate.js';
import type { Chain } from './chain.js';
import type { Cluster, Witness } from './cluster.js';
import { isSigned } from './ed25519.js';
import { check } from './errors.js';
import { entryBytes, type Head, readEntry, readHead } from './head.js';
import { Input, type Source } from './input.js';
import { rootOfPath } from './merkle.js';
import type { Message } from './message.js';
import { checkOwner, orderCheck, positionIn, readOrderProof } from './order.js';
import { Reader } from './reader.js';
import type { Statement } from './statement.js';

export const receiptBytesMax = 32 * 1024 * 1024;
const pathMax = 21;

export interface Timestamp {
  /** The batch existed by this time (H3). It may be much older. */
  existedBy: Date;
  epoch: number;
  witnesses: Witness[];
}

/** Its messages may be only some of the batch's. */
export interface Receipt extends Batch {
  /** The other messages that it reveals, because they share a chunk with those that it is for. */
  neighbours: Message[];
  /** A receipt is valid without this, because the witnesses checked the signature before they signed. */
  publisherSignatureIntact: boolean;
  timestamp: Timestamp | undefined;
  /** The latest epoch that the file so far or committee.bft knows. */
  latestEpoch: number;
  /** The epochs up to that one in which the cluster was restored from backups. */
  restores: number[];
}

/** Verifies exactly one receipt. */
export async function verifyReceipt(
  cluster: Cluster, source: Source, options: FileExpectations = {},
): Promise<Receipt> {
  let only: Receipt | undefined;
  for await (const receipt of readReceipts(cluster, source, options)) {
    check(!only, 'unexpected', 'There are several receipts. Use readReceipts for such a file.');
    only = receipt;
  }
  return only!;
}

/** Verifies a file of one or more receipts. The file is valid only if the loop ends without an error. */
export async function* readReceipts(
  cluster: Cluster, source: Source, options: FileExpectations = {},
): AsyncGenerator<Receipt, void> {
  const isExpected = publisherFilter(options);
  const checkOrder = orderCheck(options.order);
  const input = new Input(source);
  const seen = new SeenMessages();
  let chain = options.directory?.chain ?? cluster.chain;
  try {
    do {
      const length = new Reader(await input.take(4), 'A receipt').u32();
      check(length + 4 <= receiptBytesMax, 'too-large', 'This is not a receipt, or it is larger than 32 MiB.');
      const read = await readReceipt(cluster, chain, await input.take(length));
      const { receipt } = read;
      checkTopic(receipt.topic, options);
      if (!isExpected(receipt.publisher)) throw unexpectedPublisher(receipt.publisher);
      checkOrder(receipt.order);
      if (receipt.order && options.order === undefined) {
        checkOwner(cluster, receipt.topic, receipt.order, options.directory);
      }
      seen.add(receipt);
      chain = read.chain;
      yield receipt;
    } while (!await input.atEnd());
  } finally {
    await input.close();
  }
}

/** A repeated receipt must not make one payment look like two. Positions are kept as words of 16 bits. */
class SeenMessages {
  private readonly slots = new Map<string, { digest: string; words: Map<number, number> }>();
  private readonly placed = new Map<string, string>();

  add({ stream, sequence, digest, messages, order, orderPosition }: Receipt): void {
    const name = `${stream}:${sequence}`;
    if (order) {
      const place = `${order.id}:${orderPosition}`;
      check((this.placed.get(place) ?? name) === name, 'fork', 'Two receipts have different batches at one position.');
      this.placed.set(place, name);
    }
    const slot = this.slots.get(name) ?? { digest, words: new Map<number, number>() };
    check(slot.digest === digest, 'fork', 'Two receipts have different batches in one slot.');
    for (const { position } of messages) {
      const word = slot.words.get(position >> 4) ?? 0;
      const bit = 1 << (position & 15);
      check((word & bit) === 0, 'order', 'The file has a message twice.');
      slot.words.set(position >> 4, word | bit);
    }
    this.slots.set(name, slot);
  }
}

async function readReceipt(cluster: Cluster, known: Chain, bytes: Uint8Array) {
  const reader = new Reader(bytes, 'A receipt');
  const version = reader.u8();
  check(version >= 1 && version <= 4, 'unsupported', 'This is not a receipt of a known version.');
  const own = reader.bytes(version === 1 ? 0 : reader.u32());
  reader.require(version !== 2 || own.length > 0, 'its chain is empty');
  const chain = await known.extend(own);
  const signed = reader.bytes(reader.u16());
  const signature = reader.bytes(64);
  const certificate = reader.bytes(reader.u32());
  const count = reader.u16();
  reader.require(count <= 4096, 'it has too many statements');
  const above = Array.from({ length: count }, () => reader.bytes(reader.u16())).reverse();
  const range = await verifyRange(cluster, chain, certificate, [signed, ...above]);
  const statement = range.statements[0]!;
  const held = await readMessages(cluster, reader, statement);
  const batch = makeBatch(chain, range, statement, readChosen(reader, held));
  const chosen = new Set(batch.messages);
  const neighbours = held.filter(message => !chosen.has(message));
  const headCount = version >= 3 ? reader.u8() : 0;
  const isDated = version === 3 || headCount > 0;
  const timestamp = isDated ? await readTimestamp(cluster, chain, reader, batch, headCount) : undefined;
  if (version === 4) {
    const proof = await readOrderProof(cluster, batch.topic, reader);
    batch.order = proof.order;
    batch.orderPosition = positionIn(proof, statement);
  }
  reader.end();
  const publisherSignatureIntact = await isSigned(statement.publisher, signed, signature);
  const restores = [...chain.restores];
  const receipt = { ...batch, neighbours, publisherSignatureIntact, timestamp, latestEpoch: chain.epoch, restores };
  return { chain, receipt };
}

async function readProvenChunk(reader: Reader, statement: Statement) {
  const index = reader.u32();
  const bytes = reader.bytes(reader.u32());
  const root = await rootOfPath(bytes, index, statement.chunkCount, reader.path(pathMax));
  check(root.toHex() === statement.bodyRoot, 'altered', 'The messages are not those that the witnesses certified.');
  return { index, bytes };
}

async function readMessages(cluster: Cluster, reader: Reader, statement: Statement): Promise<Message[]> {
  const table = await readProvenChunk(reader, statement);
  reader.require(table.index === 0, 'its first chunk is not the table');
  const entries = readTable(cluster.limits, statement, table.bytes);
  const chunks: Chunk[] = [];
  for (let left = reader.u32(), last = 0; left > 0; left--) {
    const { index, bytes } = await readProvenChunk(reader, statement);
    reader.require(index > last, 'its chunks are repeated or out of order');
    chunks.push({ entry: entries[index - 1]!, bytes });
    last = index;
  }
  reader.require(chunks.length > 0, 'it has no messages');
  return decodeChunks(cluster.limits, statement, table.bytes, chunks);
}

function readChosen(reader: Reader, messages: Message[]): Message[] {
  const count = reader.u32();
  if (count === 0) return messages;
  const chosen: Message[] = [];
  for (let at = 0; chosen.length < count; at++) {
    const position = reader.u32();
    while (at < messages.length && messages[at]!.position !== position) at++;
    reader.require(at < messages.length, 'a position is out of order or not in its chunks');
    chosen.push(messages[at]!);
  }
  return chosen;
}

async function readTimestamp(
  cluster: Cluster, chain: Chain, reader: Reader, batch: Batch, headCount: number,
): Promise<Timestamp> {
  const heads: Head[] = [];
  for (let left = headCount; left > 0; left--) {
    const head = await readHead(cluster, chain, batch.topic, reader, heads.at(-1));
    const leaf = reader.bytes(entryBytes);
    const root = await rootOfPath(leaf, reader.u32(), head.streamCount, reader.path(pathMax));
    check(root.toHex() === head.root, 'altered', 'A timestamp has an entry that its witness did not sign.');
    const { stream, end, digest } = await readEntry(cluster, batch.topic, leaf);
    check(stream === batch.stream && end > batch.sequence && (end > batch.sequence + 1n || digest === batch.digest),
      'altered', 'The timestamp is not for this batch.');
    heads.push(head);
  }
  const epoch = heads[0]?.epoch ?? 0;
  check(heads.length > chain.committee(epoch).faults, 'altered', 'Too few witnesses have signed the timestamp.');
  const witnesses = heads.map(head => cluster.witness(head.witness, epoch, chain));
  return { existedBy: new Date(Math.max(...heads.map(head => head.time))), epoch, witnesses };
}
