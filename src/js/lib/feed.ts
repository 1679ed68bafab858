import { type Batch, type BatchEvent, batchEvent, type PublisherFilter } from './batch.js';
import type { Witness } from './cluster.js';
import {
  ageThatAllows, type AppendOnly, appendOnlyOf, checkComplete, confirmedEnd, Deletions, type Slots, witnessesAhead,
} from './completeness.js';
import type { Cursor, Position } from './cursor.js';
import { check } from './errors.js';
import { noOrder } from './head.js';
import { Losses, max, min, type Span } from './losses.js';
import type { FeedOrder, Placed, SkippedEvent } from './positions.js';
import type { VerifiedRecord } from './records.js';
import { lacksFrom, type Round } from './round.js';
import { type Link, slotName, type Statement } from './statement.js';
import { judge, type Verdict } from './verdict.js';

const waitingBytesMax = 64 * 1024 * 1024;
/** About what a batch and each of its messages take in memory, beside the body. */
const batchOverhead = 2048;
const messageOverhead = 128;

export type FeedEvent =
  | BatchEvent
  | { kind: 'deleted' } & Slots
  | SkippedEvent
  | { kind: 'purged'; counter: bigint }
  | { kind: 'restored'; epoch: number }
  | { kind: 'lost'; stream: string; first: bigint; last: bigint }
  | {
    kind: 'complete';
    verdict: Verdict;
    asOf: Date;
    epoch: number;
    witnesses: Witness[];
    witnessesAhead: Witness[];
    appendOnly: AppendOnly | undefined;
  };

interface WaitingBatch {
  batch: Batch;
  statement: Statement;
  placed?: Placed;
}

/** A cut waits in line with the batches, because it too moves the cursor. */
type Waiting = WaitingBatch | { batch?: undefined; placed: Placed };

function costOf(waiting: Waiting): number {
  if (!waiting.batch) return batchOverhead + waiting.placed.bytes;
  return batchOverhead + waiting.statement.bodyLength + messageOverhead * waiting.statement.messageCount;
}

/**
 * Applies the verified records of one connection to a cursor (R2). The cursor moves right before each event, so a
 * saved one never skips an event that the application has not seen. A batch waits until f + 1 heads reach its slot
 * (H2), because a publisher and one witness can make a certificate that no other reader will ever get. In an
 * order, all that follows a waiting batch waits too.
 */
export class Feed {
  private readonly deletions: Deletions;
  private latestRound: Round | undefined;
  private waiting: Waiting[] = [];
  private waitingBytes = 0;
  /** The lowest waiting slot of each stream. */
  private readonly waitsFrom = new Map<string, bigint>();
  /** The batch of a retired committee that kept the last complete round from counting, as a name for messages. */
  unconfirmed: string | undefined;
  /** The same for a lost batch that no restore explains. */
  lost: string | undefined;

  /** The topic has got an order during this connection, so the relay must begin again from the cursor. */
  isOutdated = false;

  constructor(
    private readonly cursor: Cursor, private readonly isExpected: PublisherFilter, private readonly order: FeedOrder,
  ) {
    this.deletions = new Deletions(cursor.purgeCounter);
  }

  /** `order` must have verified a record of the order before. */
  *add(record: VerifiedRecord): Generator<FeedEvent, void> {
    check(!['contents', 'omitted', 'end'].includes(record.kind), 'malformed', 'The feed has the end of an export.');
    yield* this.reportRestores();
    if (record.kind === 'order' && this.order.latest) yield* this.offer({ placed: this.order.latest });
    if (record.kind === 'batch') yield* this.offer({ ...record, placed: this.order.place(record) });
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

  private *offer(next: Waiting): Generator<FeedEvent, void> {
    const { batch } = next;
    if (!this.mustWait(next)) {
      if (next.batch) yield* this.addBatch(next);
      else this.order.enter(next.placed, this.presentRound, this.deletions);
      return;
    }
    // The cluster's limits may allow a batch that is larger than the bound, so a single one always fits.
    check(this.waitingBytes <= waitingBytesMax, 'too-large', 'The relay sends too many batches that no heads name.');
    this.waiting.push(next);
    this.waitingBytes += costOf(next);
    if (batch && !this.waitsFrom.has(batch.stream)) this.waitsFrom.set(batch.stream, batch.sequence);
  }

  private get presentRound(): Round | undefined {
    return this.latestRound?.epoch === this.cursor.chain.epoch ? this.latestRound : undefined;
  }

  private mustWait(next: Waiting): boolean {
    const round = this.presentRound;
    if (next.placed && (this.waiting.length > 0 || !this.order.canJudge(round))) return true;
    if (!next.batch) return false;
    const { batch: { stream, sequence, counter }, statement: { link } } = next;
    if (this.deletions.isPurged(counter)) return false;
    if (sequence >= (round?.streams.get(stream)?.namedEnd ?? 0n) || this.waitsFrom.has(stream)) return true;
    return link !== undefined && this.dueBefore(link, counter) > (this.waitsFrom.get(link.stream) ?? Infinity);
  }

  private *offerWaiting(): Generator<FeedEvent, void> {
    const { waiting } = this;
    this.waiting = [];
    this.waitingBytes = 0;
    this.waitsFrom.clear();
    for (const next of waiting) yield* this.offer(next);
  }

  private *addBatch({ batch, statement, placed }: WaitingBatch): Generator<FeedEvent, void> {
    const { incarnation: { counter }, link, previous } = statement;
    const { cursor, deletions } = this;
    const { stream, sequence, digest, epoch } = batch;
    const next = cursor.next(stream);
    // An honest relay may still have a batch whose deletion is already reported (X6).
    if (deletions.isPurged(counter) || (sequence < next && sequence < deletions.floor(stream))) return;
    check(sequence >= next, 'order', `The relay repeated ${slotName(stream, sequence)}.`);
    yield* this.order.moveTo(batch, placed, this.presentRound, deletions);
    if (link && !deletions.isPurged(link.incarnation.counter)) {
      yield* this.skipTo(link.stream, this.dueBefore(link, counter));
    }
    yield* this.skipTo(stream, sequence);
    const last = cursor.streams.get(stream)?.digest;
    check(last === undefined || last === previous, 'fork',
      `Another batch than the delivered one comes before ${slotName(stream, sequence)}.`);
    cursor.streams.set(stream, { counter, next: sequence + 1n, digest, epoch });
    this.order.onDelivered(batch);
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
    const wasPlain = this.latestRound !== undefined && !this.order.latest;
    if (this.order.learnsFrom(round) && wasPlain) {
      this.isOutdated = true;
      return;
    }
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
    yield* this.offerWaiting();
    yield* this.reportLosses(round);
    this.order.watch(round, deletions);
    if (!round.complete) return;
    // The relay has sent such a batch, so it has left out nothing.
    if ([...this.waitsFrom].some(([stream, first]) => first < (round.streams.get(stream)?.end ?? 0n))) return;
    checkComplete(round, deletions, cursor.streams);
    this.unconfirmed = this.findUnconfirmed(round);
    this.lost = this.findLost(round);
    // A witness may only lag, so a later round can still confirm the stream.
    if (this.unconfirmed || this.lost || this.isAheadOf(round)) return;
    for (const [stream, { floor }] of deletions.floors) yield* this.skipTo(stream, floor);
    const { epoch, witnesses } = round;
    const counters = Array.from(cursor.streams.values(), held => held.counter);
    const appendOnly = appendOnlyOf(cursor.chain, round, deletions, counters);
    const ahead = witnessesAhead(round, deletions, cursor.streams);
    const asOf = new Date(round.earliest);
    const verdict = this.judge(round, asOf, ahead.length > 0);
    yield { kind: 'complete', verdict, asOf, epoch, witnesses, witnessesAhead: ahead, appendOnly };
  }

  /** A cursor does not say what it has skipped, so each deletion counts. */
  private judge(round: Round, asOf: Date, disputed: boolean): Verdict {
    const { cursor: { chain, topic }, deletions } = this;
    const deleted = [...deletions.floors.keys()];
    const deletedAfter = ageThatAllows(chain, round, deletions, deleted);
    const { order } = this.cursor;
    const lacksOrder = order ? order.hasUnplaced : this.cursor.streams.size > 0;
    return judge({
      source: 'feed', topic, asOf, deletedAfter, isRestored: chain.restores.length > 0,
      existedBy: new Date(deletions.shownAt), orderers: this.order.orderers(),
      applies: {
        disputed, purged: deletions.purgeCounter > 0n, deleted: deleted.length > 0 && deletedAfter === undefined,
        'no-order': lacksOrder && round.order !== noOrder,
        'other-orders': order?.mark && round.order !== order.mark.order,
        'former-orderers': order?.mark?.restsOnFormerOrderers,
      },
    });
  }

  /** A relay could release a new batch with new heads, leave out another, and then call older heads complete. */
  private isAheadOf(round: Round): boolean {
    // The positions show what is left out. They lag behind the heads, so in a busy order only older heads are complete.
    if (this.order.isFollowed) return false;
    return this.cursor.streams.entries().some(([stream, { counter, next, digest }]) =>
      digest !== undefined && !this.cursor.chain.isClosed(counter)
      && next > max(round.streams.get(stream)?.namedEnd ?? 0n, this.deletions.floor(stream)));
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
      // A batch of the round's own epoch was delivered only when heads had named it.
      const isConfirmed = held.epoch >= round.epoch || confirmedEnd(round, stream, held) === held.next;
      if (!isDeleted && !isConfirmed) return slotName(stream, last);
    }
    return undefined;
  }
}
