import { concat, fromHex, u64 } from './bytes.js';
import type { CutMark } from './cuts.js';
import { max } from './losses.js';
import type { Reader } from './reader.js';

/** The part of a cursor that says how far a subscriber has come in its topic's order. */
export class OrderProgress {
  /** The position after the last batch that was delivered or reported as skipped. */
  next = 0n;
  /** The last cut that the subscriber has entered. */
  mark: CutMark | undefined;

  /** `hasUnplaced` says that some batch was delivered without a position. */
  constructor(public hasUnplaced: boolean) {}

  /** The first position that the subscriber may still need. */
  get resumeAt(): bigint {
    return max(this.next, this.mark?.first ?? 0n);
  }

  static read(reader: Reader): OrderProgress {
    const flag = () => reader.u8() !== 0;
    const progress = new OrderProgress(flag());
    if (!flag()) return progress;
    progress.next = reader.sequence();
    progress.mark = {
      order: reader.id(), digest: reader.id(), handover: reader.id(),
      height: reader.sequence(), first: reader.sequence(), end: reader.sequence(),
      charter: reader.u8(), lacksCut: flag(), restsOnFormerOrderers: flag(),
      orderers: Array.from({ length: reader.u8() }, () => reader.id()),
    };
    return progress;
  }

  encode(): Uint8Array {
    const { mark } = this;
    const flags = [Number(this.hasUnplaced), Number(mark !== undefined)];
    if (!mark) return concat([flags]);
    return concat([
      flags, u64(this.next), fromHex(mark.order), fromHex(mark.digest), fromHex(mark.handover),
      u64(mark.height), u64(mark.first), u64(mark.end),
      [mark.charter, Number(mark.lacksCut), Number(mark.restsOnFormerOrderers), mark.orderers.length],
      ...mark.orderers.map(key => fromHex(key)),
    ]);
  }
}
