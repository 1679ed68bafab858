import type { Chain } from './chain.js';
import { check } from './errors.js';
import { type Promised, purges, type Round } from './round.js';
import { slotName } from './statement.js';

/** The slots of one stream that a reader has, with the last one's digest. A cursor has all from 0. */
export interface Held {
  first?: bigint;
  next: bigint;
  digest: string | undefined;
  /** Of the last batch's certificate. */
  epoch: number;
}

export interface Slots {
  stream: string;
  publisher: string;
  first: bigint;
  last: bigint;
}

export interface AppendOnly extends Promised {
  /** The promise covers each of the reader's streams since the last restore, or else one that begins at `asOf`. */
  coversAll: boolean;
}

/** What the rounds so far prove to be deleted. */
export class Deletions {
  readonly floors = new Map<string, { floor: bigint; deletedAge: bigint; publisher: string; counter: bigint }>();

  /** The latest time of any of the heads. */
  shownAt = 0;

  constructor(public purgeCounter = 0n) {}

  add({ latest, purgeCounter, streams }: Round): void {
    this.merge({ shownAt: latest, purgeCounter, floors: streams });
  }

  merge(other: Pick<Deletions, 'shownAt' | 'purgeCounter' | 'floors'>): void {
    this.shownAt = Math.max(this.shownAt, other.shownAt);
    if (other.purgeCounter > this.purgeCounter) this.purgeCounter = other.purgeCounter;
    for (const [stream, { floor, deletedAge, publisher, counter }] of other.floors) {
      const known = this.floors.get(stream);
      const isOlder = floor === known?.floor && deletedAge > known.deletedAge;
      if (floor > this.floor(stream) || isOlder) this.floors.set(stream, { floor, deletedAge, publisher, counter });
    }
    for (const [stream, { counter }] of this.floors) {
      if (this.isPurged(counter)) this.floors.delete(stream);
    }
  }

  floor(stream: string): bigint {
    return this.floors.get(stream)?.floor ?? 0n;
  }

  isPurged(counter: bigint): boolean {
    return purges(this.purgeCounter, counter);
  }

  has(stream: string, counter: bigint, sequence: bigint): boolean {
    return this.isPurged(counter) || sequence < this.floor(stream);
  }
}

/** H2: the reader must have each slot that f + 1 heads name, unless it is deleted. */
export function checkComplete(round: Round, deletions: Deletions, streams: ReadonlyMap<string, Held>): void {
  for (const { stream, counter, end, entries } of round.streams.values()) {
    const { first = 0n, next = 0n, digest } = streams.get(stream) ?? {};
    const others = entries.filter(entry => digest !== undefined && entry?.end === next && entry.digest !== digest);
    check(others.length <= round.faults, 'fork', `The witnesses store another ${slotName(stream, next - 1n)}.`);
    if (deletions.isPurged(counter)) continue;
    const floor = deletions.floor(stream);
    const missing = first <= floor && floor < next ? next : floor;
    check(missing >= end, 'incomplete', `The witnesses store ${slotName(stream, missing)}, but it was left out.`);
  }
}

/**
 * H2: the slot below which a correct witness stores the reader's batches. A liar can complete a certificate in private,
 * so a batch counts only if f + 1 heads reach its slot. Retired keys can certify anything for a slot, so a last batch
 * of an earlier epoch must be the very tip of f + 1 heads.
 */
export function confirmedEnd(round: Round, stream: string, { next, digest, epoch }: Held): bigint {
  const { entries = [], namedEnd = 0n } = round.streams.get(stream) ?? {};
  if (epoch >= round.epoch) return namedEnd < next ? namedEnd : next;
  return entries.filter(entry => entry?.end === next && entry.digest === digest).length > round.faults ? next : 0n;
}

/** A promise whose counter a purge has reached is none. The backups of a restore may be older than a promise. */
function promiseOf(chain: Chain, { promised, epoch }: Round, deletions: Deletions): Promised | undefined {
  return promised && !deletions.isPurged(promised.fromCounter) && chain.isInPresentEra(epoch) ? promised : undefined;
}

/** A2: what the promise means for streams with these counters. */
export function appendOnlyOf(
  chain: Chain, round: Round, deletions: Deletions, counters: bigint[],
): AppendOnly | undefined {
  const promised = promiseOf(chain, round, deletions);
  if (!promised) return undefined;
  // This comes after the comparison with the purge, or a restore would mend a broken promise.
  const fromCounter = chain.isClosed(promised.fromCounter) ? chain.eraStart : promised.fromCounter;
  const open = counters.filter(counter => !chain.isClosed(counter));
  // A correct publisher's next counter is at least the era's first plus its clock in milliseconds.
  const toCover = open.length > 0 ? open : [chain.eraStart + BigInt(round.earliest)];
  return { ...promised, fromCounter, coversAll: toCover.every(counter => counter >= fromCounter) };
}

/** The promised age, if all that is deleted in these streams has reached it. A promise may follow a deletion. */
export function ageThatAllows(chain: Chain, round: Round, deletions: Deletions, streams: string[]): number | undefined {
  const seconds = promiseOf(chain, round, deletions)?.seconds ?? Infinity;
  const isOldEnough = (stream: string) => deletions.floors.get(stream)!.deletedAge >= seconds;
  return streams.length > 0 && streams.every(isOldEnough) ? seconds : undefined;
}

/** The witnesses that claim a later purge or more batches than the reader knows of. They may be ahead, or lie. */
export function witnessesAhead(round: Round, deletions: Deletions, streams: ReadonlyMap<string, Held>) {
  const listed = [...round.streams.values()];
  const hasMore = (head: number) => listed.some(({ stream, counter, entries }) => {
    const end = entries[head]?.end ?? 0n;
    return end > (streams.get(stream)?.next ?? 0n) && !deletions.has(stream, counter, end - 1n);
  });
  return round.witnesses.filter((_, i) => round.heads[i]!.purgeCounter > deletions.purgeCounter || hasMore(i));
}
