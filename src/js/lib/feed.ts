import { type Batch, type BatchEvent, batchEvent, type PublisherFilter } from './batch.js';
import type { Witness } from './cluster.js';
import {
  type AppendOnly, appendOnlyOf, checkComplete, Deletions, isUnconfirmed, type Slots, witnessesAhead,
} from './completeness.js';
import type { Cursor } from './cursor.js';
import { check } from './errors.js';
import type { VerifiedRecord } from './records.js';
import type { Round } from './round.js';
import { slotName, type Statement } from './statement.js';

export type FeedEvent =
  | BatchEvent
  | { kind: 'deleted' } & Slots
  | { kind: 'purged'; counter: bigint }
  | {
    kind: 'complete';
    asOf: Date;
    epoch: number;
    witnesses: Witness[];
    witnessesAhead: Witness[];
    appendOnly: AppendOnly | undefined;
  };

/**
 * Applies the verified records of one connection to a cursor (R2). The cursor moves right before each event, so a
 * saved one never skips an event that the application has not seen.
 */
export class Feed {
  private readonly deletions: Deletions;
  /** The batch that kept the last complete round from counting, as a name for messages. */
  unconfirmed: string | undefined;

  constructor(private readonly cursor: Cursor, private readonly isExpected: PublisherFilter) {
    this.deletions = new Deletions(cursor.purgeCounter);
  }

  *add(record: VerifiedRecord): Generator<FeedEvent, void> {
    check(!['contents', 'omitted', 'end'].includes(record.kind), 'malformed', 'The feed has the end of an export.');
    if (record.kind === 'batch') yield* this.addBatch(record.batch, record.statement);
    // A thief of retired keys could declare everything deleted or complete, so only the latest committee counts.
    if (record.kind === 'round' && record.round.epoch === this.cursor.chain.epoch) yield* this.addRound(record.round);
  }

  private *addBatch(batch: Batch, { incarnation: { counter }, link, previous }: Statement): Generator<FeedEvent, void> {
    const { cursor, deletions } = this;
    const { stream, sequence, digest, epoch } = batch;
    const next = cursor.next(stream);
    // An honest relay may still have a batch whose deletion is already reported (X6).
    if (deletions.isPurged(counter) || (sequence < next && sequence < deletions.floor(stream))) return;
    check(sequence >= next, 'order', `The relay repeated ${slotName(stream, sequence)}.`);
    if (link && !deletions.isPurged(link.incarnation.counter)) yield* this.skipTo(link.stream, link.sequence + 1n);
    yield* this.skipTo(stream, sequence);
    const last = cursor.streams.get(stream)?.digest;
    check(last === undefined || last === previous, 'fork',
      `Another batch than the delivered one comes before ${slotName(stream, sequence)}.`);
    cursor.streams.set(stream, { counter, next: sequence + 1n, digest, epoch });
    yield batchEvent(batch, this.isExpected);
  }

  /** Moves over the unread slots below `next`, which must be deleted. */
  private *skipTo(stream: string, next: bigint): Generator<FeedEvent, void> {
    const first = this.cursor.next(stream);
    if (first >= next) return;
    const deleted = this.deletions.floors.get(stream);
    check(deleted && next <= deleted.floor, 'gap', `The relay skipped ${slotName(stream, next - 1n)}.`);
    this.cursor.streams.set(stream, { counter: deleted.counter, next, digest: undefined, epoch: 0 });
    yield { kind: 'deleted', stream, publisher: deleted.publisher, first, last: next - 1n };
  }

  private *addRound(round: Round): Generator<FeedEvent, void> {
    const { cursor, deletions } = this;
    deletions.add(round);
    if (deletions.purgeCounter > cursor.purgeCounter) {
      cursor.purgeCounter = deletions.purgeCounter;
      for (const [stream, { counter }] of cursor.streams) {
        if (deletions.isPurged(counter)) cursor.streams.delete(stream);
      }
      yield { kind: 'purged', counter: cursor.purgeCounter };
    }
    if (!round.complete) return;
    checkComplete(round, deletions, cursor.streams);
    this.unconfirmed = this.findUnconfirmed(round);
    // A witness may only lag, so a later round can still confirm the stream.
    if (this.unconfirmed) return;
    for (const [stream, { floor }] of deletions.floors) yield* this.skipTo(stream, floor);
    const { epoch, witnesses } = round;
    const appendOnly = appendOnlyOf(round, deletions, Array.from(cursor.streams.values(), held => held.counter));
    const ahead = witnessesAhead(round, deletions, cursor.streams);
    yield { kind: 'complete', asOf: new Date(round.earliest), epoch, witnesses, witnessesAhead: ahead, appendOnly };
  }

  private findUnconfirmed(round: Round): string | undefined {
    for (const [stream, held] of this.cursor.streams) {
      const last = held.next - 1n;
      const isDeleted = held.digest === undefined || this.deletions.has(stream, held.counter, last);
      if (!isDeleted && isUnconfirmed(round, stream, held)) return slotName(stream, last);
    }
    return undefined;
  }
}
