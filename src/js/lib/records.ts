// Exports and feeds have the same records. This file verifies each record's signatures and digests. Whether the
// batches are in order and complete is for export.ts and feed.ts to say.
import { type Batch, makeBatch } from './batch.js';
import { verifyBody } from './body.js';
import { textOf } from './bytes.js';
import { certificateBytesMax, type Range, verifyRange } from './certificate.js';
import { type Chain, chainBytesMax } from './chain.js';
import type { Cluster } from './cluster.js';
import { check } from './errors.js';
import { entryBytes, headBytesMax } from './head.js';
import type { Input } from './input.js';
import { orderProofBytesMax } from './order.js';
import { Reader } from './reader.js';
import { type Round, RoundReader } from './round.js';
import { slotName, type Statement, statementBytesMax } from './statement.js';

const kinds = ['proof', 'batch', 'contents', 'end', 'chain', 'omitted', 'entries', 'head', 'round', 'order'] as const;
const keptStatementsMax = 262_144;

export type VerifiedRecord =
  | { kind: 'batch'; batch: Batch; statement: Statement }
  | { kind: 'round'; round: Round }
  /** It is not verified yet, because that takes the export's earlier proofs of the order. */
  | { kind: 'order'; reader: Reader }
  /** The publisher's signature of the last batch is not verified yet, and is empty if the record has none. */
  | { kind: 'contents' | 'omitted'; stream: string; first: bigint; last: bigint; signature: Uint8Array }
  | { kind: 'proof' | 'chain' | 'entries' | 'head' | 'end' };

/** Tells an export from a file of receipts by its first eight bytes. */
export function isExport(start: Uint8Array): boolean {
  return textOf(start.subarray(0, 8)) === 'BFTEXPRT';
}

export class RecordReader {
  private readonly proofs = new Map<string, Range>();
  private readonly rounds: RoundReader;
  private readonly bytesMax: Record<typeof kinds[number], number>;
  private keptStatements = 0;
  private batches = 0n;

  private constructor(
    private readonly cluster: Cluster, private readonly input: Input, readonly topic: string, public chain: Chain,
    version: number,
  ) {
    this.rounds = new RoundReader(cluster, topic);
    this.bytesMax = {
      proof: 4 + certificateBytesMax + cluster.limits.windowSlots * (4 + statementBytesMax),
      batch: 48 + cluster.limits.batchBytesMax,
      contents: version === 1 ? 48 : 48 + 64,
      end: 0, chain: chainBytesMax, omitted: 48, entries: 4096 * entryBytes, head: headBytesMax, round: 1,
      order: orderProofBytesMax,
    };
  }

  static async open(cluster: Cluster, chain: Chain, input: Input): Promise<RecordReader> {
    check(isExport(await input.take(8)), 'malformed', 'This is not an export or a feed.');
    const header = new Reader(await input.take(34), 'The header');
    const version = header.u8();
    check(version === 1 || version === 2, 'unsupported', 'The export is damaged, or was written by a newer version.');
    check(header.id() === cluster.id, 'wrong-cluster', 'The data is of another cluster than this cluster.yaml.');
    const name = await input.take(header.u8());
    return new RecordReader(cluster, input, new Reader(name, 'The header').topic(name.length), chain, version);
  }

  /** `onBatchBytes` hears how much of a batch record has arrived. */
  async next(onBatchBytes?: (count: number) => void): Promise<VerifiedRecord> {
    const frame = new Reader(await this.input.take(5), 'A record');
    const kind = kinds[frame.u8() - 1];
    const length = frame.u32();
    check(kind, 'malformed', 'A record has an unknown kind.');
    check(length <= this.bytesMax[kind], 'too-large', `A record of the kind "${kind}" cannot have ${length} bytes.`);
    check(!this.rounds.isOpen || kind === 'entries' || kind === 'head' || kind === 'round', 'order',
      'Another record interrupts a round of heads.');
    const content = await this.input.take(length, kind === 'batch' ? onBatchBytes : undefined);
    const reader = new Reader(content, 'A record');
    switch (kind) {
      case 'batch':
        return this.readBatch(reader);
      case 'round':
        return { kind, round: this.rounds.finish(this.chain, content) };
      case 'order':
        return { kind, reader };
      case 'contents':
      case 'omitted':
        reader.require(length === 48 || length === 48 + 64, 'it has a wrong length');
        return { kind, stream: reader.id(), first: reader.u64(), last: reader.u64(), signature: content.subarray(48) };
      case 'proof':
        await this.readProof(reader);
        break;
      case 'chain':
        this.chain = await this.chain.extend(content);
        break;
      case 'entries':
        await this.rounds.addEntries(content);
        break;
      case 'head':
        await this.rounds.addHead(this.chain, content);
        break;
    }
    return { kind };
  }

  private async readProof(reader: Reader): Promise<void> {
    const certificate = reader.bytes(reader.u32());
    const statements: Uint8Array[] = [];
    while (reader.left > 0) {
      reader.require(statements.length < this.cluster.limits.windowSlots, 'it has too many statements');
      statements.push(reader.bytes(reader.u32()));
    }
    const range = await verifyRange(this.cluster, this.chain, certificate, statements);
    this.forgetProof(range.stream);
    if (this.keptStatements + statements.length > keptStatementsMax) {
      this.proofs.clear();
      this.keptStatements = 0;
    }
    this.proofs.set(range.stream, range);
    this.keptStatements += statements.length;
  }

  private forgetProof(stream: string): void {
    this.keptStatements -= this.proofs.get(stream)?.statements.length ?? 0;
    this.proofs.delete(stream);
  }

  private async readBatch(reader: Reader): Promise<VerifiedRecord> {
    const stream = reader.id();
    const sequence = reader.u64();
    check(reader.u64() === this.batches, 'order', `Batches were dropped or moved near ${slotName(stream, sequence)}.`);
    const range = this.proofs.get(stream);
    const statement = range?.statements[Number(sequence - range.statements[0]!.sequence)];
    check(range && statement, 'altered', `No certificate covers ${slotName(stream, sequence)}.`);
    check(statement.topic === this.topic, 'altered', 'A batch is of another topic.');
    const messages = await verifyBody(this.cluster.limits, statement, reader.bytes(reader.left));
    if (statement === range.statements.at(-1)) this.forgetProof(stream);
    this.batches++;
    return { kind: 'batch', statement, batch: makeBatch(this.chain, range, statement, messages) };
  }
}
