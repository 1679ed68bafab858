// A subscriber can have batches that the witnesses no longer store. Its position never moves back, so every later
// round lacks them again. The cursor therefore remembers what was reported. It also remembers the first round that
// lacked a batch, or a program that reconnects often would never see two such rounds.
import { concat, u32, u64 } from './bytes.js';
import type { Reader } from './reader.js';

const roundsApartMs = 10_000;

/** The slots from `first` up to the one below `next`. */
export interface Span {
  first: bigint;
  next: bigint;
}

export const min = (a: bigint, b: bigint) => a < b ? a : b;
export const max = (a: bigint, b: bigint) => a > b ? a : b;

function overlap(a: Span, b: Span): Span | undefined {
  const first = max(a.first, b.first);
  const next = min(a.next, b.next);
  return first < next ? { first, next } : undefined;
}

/** What the rounds so far have lacked of one stream. */
export class Losses {
  /** In ascending order. No two touch each other. */
  private reported: Span[] = [];
  private suspected: (Span & { time: number }) | undefined;

  static read(reader: Reader): Losses {
    const readSpan = () => ({ first: reader.u64(), next: reader.u64() });
    const losses = new Losses();
    for (let left = reader.u32(); left > 0; left--) losses.reported.push(readSpan());
    if (reader.u8() !== 0) losses.suspected = { ...readSpan(), time: Number(reader.u64()) };
    return losses;
  }

  encode(): Uint8Array {
    const { reported, suspected } = this;
    const fields = ({ first, next }: Span) => [u64(first), u64(next)];
    const suspicion = suspected ? [[1], ...fields(suspected), u64(BigInt(suspected.time))] : [[0]];
    return concat([u32(reported.length), ...reported.flatMap(fields), ...suspicion]);
  }

  hasReportedAny(span: Span): boolean {
    return this.reported.some(known => overlap(known, span));
  }

  /** Reports only what a round at least 10 s earlier lacked too, because heads may just be older than a batch. */
  *suspect(lacking: Span, time: number): Generator<Span, void> {
    const { suspected } = this;
    const both = suspected && overlap(suspected, lacking);
    if (both) {
      if (time - suspected.time < roundsApartMs) return;
      yield* this.report(both);
    }
    this.suspected = { ...lacking, time };
  }

  /** Yields the parts that are new. Each is noted right before its turn, because a cursor can be saved between two. */
  *report(lost: Span): Generator<Span, void> {
    for (let part = this.firstUnreported(lost); part; part = this.firstUnreported(lost)) {
      this.note(part);
      yield part;
    }
  }

  private firstUnreported({ first, next }: Span): Span | undefined {
    for (const known of this.reported) {
      if (known.first <= first) first = max(first, known.next);
      else next = min(next, known.first);
    }
    return first < next ? { first, next } : undefined;
  }

  private note(part: Span): void {
    const first = this.reported.find(known => known.next === part.first)?.first ?? part.first;
    const next = this.reported.find(known => known.first === part.next)?.next ?? part.next;
    const below = this.reported.filter(known => known.next < first);
    const above = this.reported.filter(known => known.first > next);
    this.reported = [...below, { first, next }, ...above];
  }
}
