// O14: what a feed adds to the rules of an ordered export. An export is judged at its end, but a feed's reader acts on
// each batch at once. So the heads must vouch for the order, and must account for each skipped position, before the
// next batch is delivered.
import type { Batch } from './batch.js';
import type { Cluster } from './cluster.js';
import type { Deletions } from './completeness.js';
import type { Cursor } from './cursor.js';
import { type CutMark, Cuts } from './cuts.js';
import { check } from './errors.js';
import { severalOrders } from './head.js';
import { max } from './losses.js';
import { checkOwner, type Cut, type Order, orderCheck } from './order.js';
import { OrderProgress } from './progress.js';
import type { Reader } from './reader.js';
import { purges, type Round } from './round.js';
import type { Statement } from './statement.js';

export interface OrderOptions {
  /** The id of the order in which every batch must be. The default is the order that the witnesses state, if any. */
  order?: string;
  /** Reads an ordered topic without its order, so that the relay chooses the sequence of different publishers. */
  ignoreOrder?: boolean;
}

/** The batches at these positions are deleted or lost, or were delivered before without their positions. */
export interface SkippedEvent {
  kind: 'skipped';
  order: string;
  first: number;
  last: number;
}

/** A verified cut, which may have to wait before the cursor enters it. */
export interface Placed {
  order: Order;
  cut: Cut;
  mark: CutMark;
  /** About what it takes in memory. */
  bytes: number;
}

/** The order of one connection. */
export class FeedOrder {
  private readonly cuts: Cuts;
  private readonly checkExpected: (order?: Order) => void;
  private unplaced = 0;
  /** The cut of the batches that come next. */
  latest: Placed | undefined;
  /** The times of the first and the last round since the last batch, if all of them name batches that have not come. */
  stall: { since: number; until: number; batches: bigint } | undefined;

  constructor(
    private readonly cluster: Cluster, private readonly cursor: Cursor, private readonly options: OrderOptions,
  ) {
    this.cuts = new Cuts(cursor.order?.mark);
    this.checkExpected = orderCheck(options.order);
  }

  /** Whether each batch needs a position. */
  get isFollowed(): boolean {
    return !this.options.ignoreOrder && (this.cursor.order !== undefined || this.options.order !== undefined);
  }

  async verify(reader: Reader): Promise<void> {
    check(!this.options.ignoreOrder, 'malformed', 'The relay sends an order that was not asked for.');
    const bytes = 4 * reader.left;
    await this.cuts.add(this.cluster, this.cursor.topic, reader, this.unplaced);
    const { proof, mark } = this.cuts;
    if (proof && mark) this.latest = { order: proof.order, cut: proof.cut, mark, bytes };
  }

  place({ batch, statement }: { batch: Batch; statement: Statement }): Placed | undefined {
    this.cuts.place(batch, statement);
    if (!this.latest) this.unplaced++;
    return this.latest;
  }

  /** Returns true for the first round which shows that batches need positions from now on. */
  learnsFrom(round: Round): boolean {
    if (this.cursor.order || !round.credibleOrder) return false;
    this.begin();
    return this.isFollowed;
  }

  /** The witnesses may learn of a new order later than the relay. */
  canJudge(round: Round | undefined): boolean {
    return this.options.order !== undefined || round?.credibleOrder !== undefined;
  }

  enter({ order, cut, mark }: Placed, round: Round | undefined, deletions: Deletions): void {
    this.checkOrder(order, round);
    const progress = this.cursor.order ?? this.begin();
    const next = progress.mark?.order === order.id ? progress.next : 0n;
    if (cut.first > next) this.checkSkip(cut, cut.first, deletions);
    progress.next = next;
    progress.mark = mark;
  }

  /** Moves to a batch that is about to be delivered. */
  *moveTo(
    batch: Batch, placed: Placed | undefined, round: Round | undefined, deletions: Deletions,
  ): Generator<SkippedEvent, void> {
    check(placed || !this.isFollowed, 'no-order', 'The topic has had an order, but the relay sends a batch without a '
      + 'position. It hides the order, or the owner has ended that. The option ignoreOrder reads without it.');
    if (!placed) return;
    // Old heads may have let the cut in, so those that release the batch must agree.
    this.checkOrder(placed.order, round);
    const progress = this.cursor.order!;
    const first = progress.next;
    const position = BigInt(batch.orderPosition!);
    check(position >= first, 'order', `The relay repeated the position ${position}.`);
    if (position === first) return;
    this.checkSkip(placed.cut, position, deletions);
    progress.next = position;
    yield { kind: 'skipped', order: placed.order.id, first: Number(first), last: Number(position) - 1 };
  }

  onDelivered({ orderPosition }: Batch): void {
    const progress = this.cursor.order;
    this.stall = undefined;
    if (!progress) return;
    if (orderPosition === undefined) progress.hasUnplaced = true;
    else progress.next = BigInt(orderPosition) + 1n;
  }

  /** Notes whether a round names batches that have not come. */
  watch(round: Round, deletions: Deletions): void {
    if (!this.isFollowed) return;
    let batches = 0n;
    for (const { stream, counter, namedEnd } of round.streams.values()) {
      const passed = max(this.cursor.next(stream), deletions.floor(stream));
      if (!deletions.isPurged(counter)) batches += max(0n, namedEnd - passed);
    }
    const until = round.earliest;
    this.stall = batches > 0n ? { since: this.stall?.since ?? until, until, batches } : undefined;
  }

  /** Those of the last cut, for the verdict. */
  orderers() {
    return this.cursor.order?.mark?.orderers.map(key => ({ key, name: this.cluster.nameOf(key) }));
  }

  private begin(): OrderProgress {
    const hasRead = this.cursor.streams.values().some(({ digest }) => digest !== undefined);
    return this.cursor.order = new OrderProgress(hasRead);
  }

  /** O12: heads name a topic's order only while it has had no other. */
  private checkOrder(order: Order, round: Round | undefined): void {
    if (this.options.order !== undefined) return this.checkExpected(order);
    const stated = round?.credibleOrder;
    if (stated === severalOrders) return checkOwner(this.cluster, this.cursor.topic, order);
    check(stated === order.id, 'unexpected', `The relay sends the order ${order.id}, but the heads state ${stated}.`);
  }

  /** The cuts of deleted batches may be gone too. But a later cut still says how many slots are ordered before it. */
  private checkSkip(cut: Cut, position: bigint, deletions: Deletions): void {
    // The cut counts streams that are purged now, and nothing says how long those were.
    if (cut.purgeCounter < deletions.purgeCounter) return;
    check(this.orderedBefore(cut, position) <= this.passedSlots(cut, deletions), 'gap',
      `The relay skipped positions before ${position} whose batches are not deleted. If all relays do, the order has `
      + 'lost those positions, and the option ignoreOrder reads their batches.');
  }

  /** B2: a restore may have lost any slot of a closed stream, so only the others count. */
  private orderedBefore({ first, runs, frontier }: Cut, position: bigint): bigint {
    const { chain } = this.cursor;
    let slots = frontier.slots;
    if (chain.restores.length > 0) slots = frontier.eraStart >= chain.eraStart ? frontier.eraSlots : 0n;
    let start = first;
    for (const run of runs) {
      const end = start + run.end - run.first;
      if (!chain.isClosed(run.incarnation.counter)) slots -= max(0n, end - max(start, position));
      start = end;
    }
    return slots;
  }

  /** The slots of those streams that the subscriber has read, or that are deleted. */
  private passedSlots(cut: Cut, deletions: Deletions): bigint {
    const { chain, streams } = this.cursor;
    const counts = (counter: bigint) => !chain.isClosed(counter) && !purges(cut.purgeCounter, counter);
    let slots = 0n;
    for (const { counter, next } of streams.values()) {
      if (counts(counter)) slots += next;
    }
    for (const [stream, { counter, floor }] of deletions.floors) {
      if (counts(counter)) slots += max(0n, floor - this.cursor.next(stream));
    }
    return slots;
  }
}
