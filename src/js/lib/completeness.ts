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
  /** The promise covers each stream that the reader has. If there is none, it covers one that begins at `asOf`. */
  coversAll: boolean;
}

/** What the rounds so far prove to be deleted. */
export class Deletions {
  readonly floors = new Map<string, { floor: bigint; publisher: string; counter: bigint }>();

  constructor(public purgeCounter = 0n) {}

  add(round: Round): void {
    if (round.purgeCounter > this.purgeCounter) this.purgeCounter = round.purgeCounter;
    for (const { stream, floor, publisher, counter } of round.streams.values()) {
      if (floor > this.floor(stream)) this.floors.set(stream, { floor, publisher, counter });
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

/** Retired keys could have made all of a stream that they certify last, unless f + 1 heads name that very batch. */
export function isUnconfirmed(round: Round, stream: string, { next, digest, epoch }: Held): boolean {
  if (epoch >= round.epoch) return false;
  const entries = round.streams.get(stream)?.entries ?? [];
  return entries.filter(entry => entry?.end === next && entry.digest === digest).length <= round.faults;
}

/** A2: what the promise means for streams with these counters. One whose counter a purge has reached is none. */
export function appendOnlyOf(
  chain: Chain, round: Round, deletions: Deletions, counters: bigint[],
): AppendOnly | undefined {
  const { promised } = round;
  if (!promised || deletions.isPurged(promised.fromCounter)) return undefined;
  // The backups may be older than the promise, so only heads from after the restore show that it still holds.
  if (!chain.isInPresentEra(round.epoch)) return undefined;
  // This comes after the comparison with the purge, or a restore would mend a broken promise.
  const fromCounter = chain.isClosed(promised.fromCounter) ? chain.eraStart : promised.fromCounter;
  // A correct publisher's next counter is at least the era's first plus its clock in milliseconds.
  const toCover = counters.length > 0 ? counters : [chain.eraStart + BigInt(round.earliest)];
  return { ...promised, fromCounter, coversAll: toCover.every(counter => counter >= fromCounter) };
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
