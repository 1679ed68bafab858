import { type Batch, type BatchEvent, batchEvent, type PublisherFilter } from './batch.js';
import type { Witness } from './cluster.js';
import {
  type AppendOnly, appendOnlyOf, checkComplete, Deletions, isUnconfirmed, type Slots, witnessesAhead,
} from './completeness.js';
import type { Cursor, Position } from './cursor.js';
import { check } from './errors.js';
import { Losses, max, min, type Span } from './losses.js';
import type { VerifiedRecord } from './records.js';
import { lacksFrom, type Round } from './round.js';
import { type Link, slotName, type Statement } from './statement.js';

export type FeedEvent =
  | BatchEvent
  | { kind: 'deleted' } & Slots
  | { kind: 'purged'; counter: bigint }
  | { kind: 'restored'; epoch: number }
  | { kind: 'lost'; stream: string; first: bigint; last: bigint }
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
  private latestRound: Round | undefined;
  /** The batch that kept the last complete round from counting, as a name for messages. */
  unconfirmed: string | undefined;
  /** The same for a lost batch that no restore explains. */
  lost: string | undefined;

  constructor(private readonly cursor: Cursor, private readonly isExpected: PublisherFilter) {
    this.deletions = new Deletions(cursor.purgeCounter);
  }

  *add(record: VerifiedRecord): Generator<FeedEvent, void> {
    check(!['contents', 'omitted', 'end'].includes(record.kind), 'malformed', 'The feed has the end of an export.');
    check(record.kind !== 'order', 'malformed', 'The feed has a proof of an order, which only exports have.');
    yield* this.reportRestores();
    if (record.kind === 'batch') yield* this.addBatch(record.batch, record.statement);
    // A thief of retired keys could declare everything deleted or complete, so only the latest committee counts.
    if (record.kind === 'round' && record.round.epoch === this.cursor.chain.epoch) yield* this.addRound(record.round);
  }

  private *reportRestores(): Generator<FeedEvent, void> {
    const { cursor } = this;
    for (const epoch of cursor.chain.restores.slice(cursor.restoresReported)) {
      cursor.restoresReported++;
      yield { kind: 'restored', epoch };
    }
  }

  private *addBatch(batch: Batch, { incarnation: { counter }, link, previous }: Statement): Generator<FeedEvent, void> {
    const { cursor, deletions } = this;
    const { stream, sequence, digest, epoch } = batch;
    const next = cursor.next(stream);
    // An honest relay may still have a batch whose deletion is already reported (X6).
    if (deletions.isPurged(counter) || (sequence < next && sequence < deletions.floor(stream))) return;
    check(sequence >= next, 'order', `The relay repeated ${slotName(stream, sequence)}.`);
    if (link && !deletions.isPurged(link.incarnation.counter)) {
      yield* this.skipTo(link.stream, this.dueBefore(link, counter));
    }
    yield* this.skipTo(stream, sequence);
    const last = cursor.streams.get(stream)?.digest;
    check(last === undefined || last === previous, 'fork',
      `Another batch than the delivered one comes before ${slotName(stream, sequence)}.`);
    cursor.streams.set(stream, { counter, next: sequence + 1n, digest, epoch });
    yield batchEvent(batch, this.isExpected);
  }

  /** How far a link's target stream must be read. A closed stream waits only for what a restore has left of it. */
  private dueBefore(link: Link, counter: bigint): bigint {
    const { chain } = this.cursor;
    const round = this.latestRound;
    if (!chain.isClosed(counter) || !round || !chain.isInPresentEra(round.epoch)) return link.sequence + 1n;
    return min(link.sequence + 1n, round.streams.get(link.stream)?.end ?? 0n);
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
    this.latestRound = round;
    deletions.add(round);
    if (deletions.purgeCounter > cursor.purgeCounter) {
      cursor.purgeCounter = deletions.purgeCounter;
      for (const [stream, { counter }] of cursor.streams) {
        if (!deletions.isPurged(counter)) continue;
        cursor.streams.delete(stream);
        cursor.losses.delete(stream);
      }
      yield { kind: 'purged', counter: cursor.purgeCounter };
    }
    yield* this.reportLosses(round);
    if (!round.complete) return;
    checkComplete(round, deletions, cursor.streams);
    this.unconfirmed = this.findUnconfirmed(round);
    this.lost = this.findLost(round);
    // A witness may only lag, so a later round can still confirm the stream.
    if (this.unconfirmed || this.lost) return;
    for (const [stream, { floor }] of deletions.floors) yield* this.skipTo(stream, floor);
    const { epoch, witnesses } = round;
    const counters = Array.from(cursor.streams.values(), held => held.counter);
    const appendOnly = appendOnlyOf(cursor.chain, round, deletions, counters);
    const ahead = witnessesAhead(round, deletions, cursor.streams);
    yield { kind: 'complete', asOf: new Date(round.earliest), epoch, witnesses, witnessesAhead: ahead, appendOnly };
  }

  /** The slots below the reader's position that the round lacks and that are not deleted. */
  private lacking(round: Round, stream: string, { next, digest }: Position): Span | undefined {
    // Without a digest they were all deleted, even if the restored witnesses have forgotten that.
    if (digest === undefined) return undefined;
    const first = max(lacksFrom(round, stream), this.deletions.floor(stream));
    return first < next ? { first, next } : undefined;
  }

  private *reportLosses(round: Round): Generator<FeedEvent, void> {
    const { cursor } = this;
    for (const [stream, held] of cursor.streams) {
      const lacking = this.lacking(round, stream, held);
      if (!lacking) continue;
      const losses = cursor.losses.get(stream) ?? new Losses();
      cursor.losses.set(stream, losses);
      const isClosed = cursor.chain.isClosed(held.counter);
      const parts = isClosed ? losses.report(lacking) : losses.suspect(lacking, round.earliest);
      for (const { first, next } of parts) yield { kind: 'lost', stream, first, last: next - 1n };
    }
  }

  private findLost(round: Round): string | undefined {
    for (const [stream, held] of this.cursor.streams) {
      const losses = this.cursor.losses.get(stream);
      if (!losses || this.cursor.chain.isClosed(held.counter)) continue;
      const lacking = this.lacking(round, stream, held);
      if (lacking && losses.hasReportedAny(lacking)) return slotName(stream, lacking.first);
    }
    return undefined;
  }

  private findUnconfirmed(round: Round): string | undefined {
    for (const [stream, held] of this.cursor.streams) {
      const last = held.next - 1n;
      const isLost = this.cursor.losses.get(stream)?.hasReportedAny({ first: last, next: held.next });
      // No round will ever confirm what a restore has lost.
      if (isLost && this.cursor.chain.isClosed(held.counter)) continue;
      const isDeleted = held.digest === undefined || this.deletions.has(stream, held.counter, last);
      if (!isDeleted && isUnconfirmed(round, stream, held)) return slotName(stream, last);
    }
    return undefined;
  }
}
