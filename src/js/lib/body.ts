import { BftError, check } from './errors.js';
import { decompress } from './lz4.js';
import { inGroups, leafHash, Tree } from './merkle.js';
import { type Message, readMessage } from './message.js';
import { Reader } from './reader.js';
import type { Limits } from './settings.js';
import type { Statement } from './statement.js';

const sharedChunkBytesMax = 16_384;
const lz4 = 1;

export interface TableEntry {
  length: number;
  positions: number[];
  subject: string;
}

export interface Chunk {
  entry: TableEntry;
  bytes: Uint8Array;
}

/** No correct witness acks a body whose table this refuses. */
export function readTable(limits: Limits, statement: Statement, table: Uint8Array): TableEntry[] {
  const reader = new Reader(table, "A batch's table");
  reader.require(reader.u32() === table.length && table.length <= limits.tableBytesMax, 'its length is wrong');
  reader.require(reader.u32() === statement.chunkCount - 1, 'it has another number of chunks than its batch');
  const named = new Uint8Array(statement.messageCount);
  const entries: TableEntry[] = [];
  while (entries.length < statement.chunkCount - 1) {
    const length = reader.u32();
    reader.require(length > 0, 'a chunk is empty');
    const count = reader.u32();
    const positions: number[] = [];
    for (let runs = reader.u32(); runs > 0; runs--) {
      const first = reader.u32();
      const end = first + reader.u32();
      reader.require(end > first, 'a run is empty');
      for (let position = first; position < end; position++) {
        reader.require(named[position] === 0, 'a position is repeated or out of range');
        named[position] = 1;
        positions.push(position);
      }
    }
    reader.require(count > 0 && positions.length === count, "a chunk's runs do not match its count");
    const subjectLength = reader.u16();
    reader.require(subjectLength <= 255, 'a subject is too long');
    entries.push({ length, positions, subject: reader.text(subjectLength) });
  }
  reader.end();
  reader.require(!named.includes(0), 'a position is missing');
  return entries;
}

/** The length of a chunk's records, or 0 if it is one that no correct witness acks. */
function decodedLength(limits: Limits, encoding: number, { entry, bytes }: Chunk): number {
  if (bytes.length !== entry.length || (encoding === lz4 && bytes.length <= 4)) return 0;
  const reader = new Reader(bytes, 'A chunk');
  const length = encoding === lz4 ? reader.u32() : bytes.length;
  const lengthMax = entry.positions.length === 1 ? limits.messageBytesMax : sharedChunkBytesMax;
  return reader.left <= length && length <= lengthMax ? length : 0;
}

function decodeChunk(encoding: number, length: number, { entry, bytes }: Chunk): Message[] {
  try {
    check(encoding <= lz4, 'unsupported', 'The batch has an unknown encoding.');
    check(length > 0, 'malformed', "A chunk's length is out of range.");
    const data = encoding === lz4 ? bytes.subarray(4) : bytes;
    const reader = new Reader(data.length < length ? decompress(data, length) : data, 'A chunk');
    const messages = entry.positions.map(position => readMessage(reader, position, entry.subject));
    reader.end();
    return messages;
  } catch (error) {
    if (!(error instanceof BftError)) throw error;
    return entry.positions.map(position => ({ kind: 'unreadable', position, reason: error.message }));
  }
}

/** The messages of verified chunks, in the order of their positions. */
export function decodeChunks(limits: Limits, statement: Statement, table: Uint8Array, chunks: Chunk[]): Message[] {
  const lengths = chunks.map(chunk => decodedLength(limits, statement.encoding, chunk));
  if (statement.encoding === lz4) {
    const total = lengths.reduce((sum, length) => sum + 4 + length, table.length);
    check(total <= limits.batchBytesMax, 'too-large', 'A compressed batch exceeds the limits of the cluster.');
  }
  const messages: Message[] = [];
  for (const [i, chunk] of chunks.entries()) {
    for (const message of decodeChunk(statement.encoding, lengths[i]!, chunk)) messages.push(message);
  }
  return messages.sort((a, b) => a.position - b.position);
}

export async function verifyBody(limits: Limits, statement: Statement, body: Uint8Array): Promise<Message[]> {
  const altered = `The messages of batch ${statement.sequence} are not those that the witnesses certified.`;
  check(body.length === statement.bodyLength, 'altered', altered);
  const reader = new Reader(body, "A batch's body");
  const table = reader.bytes(new Reader(body, "A batch's body").u32());
  const chunks = readTable(limits, statement, table).map(entry => ({ entry, bytes: reader.bytes(entry.length) }));
  reader.end();
  const leaves = await inGroups(statement.chunkCount, i => leafHash(i === 0 ? table : chunks[i - 1]!.bytes));
  check(await new Tree().root(leaves) === statement.bodyRoot, 'altered', altered);
  reader.require(chunks.every(chunk => decodedLength(limits, statement.encoding, chunk) > 0), 'a length is wrong');
  return decodeChunks(limits, statement, table, chunks);
}
