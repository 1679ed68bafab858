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

/** O10: follows the cuts of one export, and gives its batches their positions. */
export class Cuts {
  private proof: OrderProof | undefined;
  private positions: { firstBatch: number; lastBatch: number } | undefined;
  private firstCharter = 0;
  private lacksCut = false;
  /** Former orderers have signed cuts to which no digests lead from a cut of the last ones. */
  restsOnFormerOrderers = false;

  async add(cluster: Cluster, topic: string, reader: Reader, batchesBefore: number): Promise<void> {
    check(this.proof || batchesBefore === 0, 'order', 'The export has batches before the first proof of its order.');
    const proof = await readOrderProof(cluster, topic, reader, this.proof);
    reader.end();
    if (this.proof) {
      let last = this.proof.cut;
      const between = proof.replacements.slice(last.votes.charter).filter(cut => cut.digest !== last.digest);
      for (const cut of [...between, proof.cut]) {
        this.follow(last, cut);
        last = cut;
      }
    } else {
      this.firstCharter = proof.order.replacements;
    }
    this.proof = proof;
  }

  private follow(last: Cut, cut: Cut): void {
    const isNext = cut.height === last.height + 1n;
    const follows = isNext
      ? cut.previous === last.digest && cut.first === last.end
      : cut.height > last.height && cut.first >= last.end;
    check(follows, 'order', 'A cut of the order does not follow the one before it.');
    if (!isNext) this.lacksCut = true;
    if (this.lacksCut && cut.votes.charter > last.votes.charter) this.restsOnFormerOrderers = true;
  }

  place(batch: Batch, statement: Statement): void {
    if (!this.proof) return;
    const position = positionIn(this.proof, statement);
    check(position > (this.positions?.lastBatch ?? -1), 'order',
      `The export has ${slotName(batch.stream, batch.sequence)} later than the order has it.`);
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
