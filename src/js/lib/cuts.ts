import type { Batch } from './batch.js';
import type { Cluster } from './cluster.js';
import { check } from './errors.js';
import { type Cut, type Order, type OrderProof, positionIn, readOrderProof } from './order.js';
import type { Reader } from './reader.js';
import { slotName, type Statement } from './statement.js';

/** The order of an export's batches, with its latest orderers. */
export interface ExportedOrder extends Order {
  /** The orderers of each charter that has signed a cut of the export, the earliest first. */
  charters: string[][];
  firstBatch: number;
  lastBatch: number;
  /** The positions between those that the file lacks. Only a file with heads can lack any. */
  missingBatches: number;
}

/** What the next cut is compared with. A feed's cursor keeps it from one connection to the next. */
export interface CutMark {
  order: string;
  height: bigint;
  digest: string;
  first: bigint;
  end: bigint;
  /** The orderers that have signed the cut, and the number of charters before theirs. */
  orderers: string[];
  charter: number;
  /** The digest of the cut that has named those orderers, or else the order's id. */
  handover: string;
  /** A height was skipped on the way here. */
  lacksCut: boolean;
  /** Former orderers have signed cuts to which no digests lead from a cut of the last ones. */
  restsOnFormerOrderers: boolean;
}

function handoverOf({ order, replacements }: OrderProof, charter: number): string | undefined {
  return charter === 0 ? order.id : replacements[charter - 1]?.digest;
}

/** O10: follows the cuts of one export or one connection, and gives the batches their positions. */
export class Cuts {
  proof: OrderProof | undefined;
  mark: CutMark | undefined;
  private positions: { firstBatch: number; lastBatch: number } | undefined;
  private firstCharter = 0;

  /** `resumed` is the last cut of an earlier connection. */
  constructor(private readonly resumed?: CutMark) {}

  get restsOnFormerOrderers(): boolean {
    return this.mark?.restsOnFormerOrderers === true;
  }

  async add(cluster: Cluster, topic: string, reader: Reader, batchesBefore: number): Promise<void> {
    check(this.proof || batchesBefore === 0, 'order', 'The export has batches before the first proof of its order.');
    const proof = await readOrderProof(cluster, topic, reader, this.proof);
    reader.end();
    if (!this.proof) this.firstCharter = proof.order.replacements;
    if (this.proof || this.resumed?.order !== proof.order.id) {
      this.advance(proof);
    } else {
      this.resume(proof, this.resumed);
    }
  }

  private resume(proof: OrderProof, mark: CutMark): void {
    // The relay knows only the reader's position, at which several cuts without slots can stand.
    if (proof.cut.runs.length === 0 && proof.cut.height < mark.height) return;
    check(handoverOf(proof, mark.charter) === mark.handover, 'order', 'The relay goes back to former orderers.');
    this.mark = mark;
    if (proof.cut.digest === mark.digest) this.proof = proof;
    else this.advance(proof);
  }

  private advance(proof: OrderProof): void {
    const last = this.mark;
    const between = last ? proof.replacements.slice(last.charter).filter(cut => cut.digest !== last.digest) : [];
    for (const cut of [...between, proof.cut]) this.follow(proof, cut);
    this.proof = proof;
  }

  private follow(proof: OrderProof, { height, digest, previous, first, end, votes: { charter } }: Cut): void {
    const last = this.mark;
    let { lacksCut = false, restsOnFormerOrderers = false } = last ?? {};
    if (last) {
      const isNext = height === last.height + 1n;
      const follows = isNext
        ? previous === last.digest && first === last.end
        : height > last.height && first >= last.end;
      check(follows, 'order', 'A cut of the order does not follow the one before it.');
      if (!isNext) lacksCut = true;
      if (lacksCut && charter > last.charter) restsOnFormerOrderers = true;
    }
    this.mark = {
      order: proof.order.id, height, digest, first, end, charter, lacksCut, restsOnFormerOrderers,
      orderers: proof.charters[charter]!, handover: handoverOf(proof, charter)!,
    };
  }

  place(batch: Batch, statement: Statement): void {
    if (!this.proof) return;
    const position = positionIn(this.proof, statement);
    check(position > (this.positions?.lastBatch ?? -1), 'order',
      `The order has ${slotName(batch.stream, batch.sequence)} earlier than it comes here.`);
    this.positions = { firstBatch: this.positions?.firstBatch ?? position, lastBatch: position };
    batch.order = this.proof.order;
    batch.orderPosition = position;
  }

  finish(batches: number): ExportedOrder | undefined {
    if (!this.proof || !this.positions) return undefined;
    const missingBatches = this.positions.lastBatch - this.positions.firstBatch + 1 - batches;
    const charters = this.proof.charters.slice(this.firstCharter);
    return { ...this.proof.order, charters, ...this.positions, missingBatches };
  }
}
