import { type Batch, type BatchEvent, batchEvent, type FileExpectations, publisherFilter } from './batch.js';
import type { Chain } from './chain.js';
import type { Cluster, Witness } from './cluster.js';
import {
  type AppendOnly, appendOnlyOf, checkComplete, Deletions, isUnconfirmed, type Slots, witnessesAhead,
} from './completeness.js';
import { check } from './errors.js';
import { Input, type Source } from './input.js';
import { type Order, orderCheck, type OrderProof, positionIn, readOrderProof } from './order.js';
import type { Reader } from './reader.js';
import { RecordReader, type VerifiedRecord } from './records.js';
import type { Round } from './round.js';
import { type Incarnation, isBelow, type Link, slotName, type Statement } from './statement.js';

const roundsMax = 8;

/** What the last round of heads proves (H2). */
export interface Completeness {
  /** There is no restore, no purge, no deletion that the file lacks, no witness ahead and no unconfirmed stream. */
  whole: boolean;
  /** The file has all that every correct witness stored at this time, except for what is deleted or unconfirmed. */
  asOf: Date;
  /** All batches but the `undated` ones existed by this time. */
  existedBy: Date;
  undated: Slots[];
  /** Streams that only a retired committee vouches for. Stolen keys could have made them, or a witness lags. */
  unconfirmed: Slots[];
  epoch: number;
  witnesses: Witness[];
  /** These claim more batches or a later purge, but are too few to be believed. */
  witnessesAhead: Witness[];
  /** The owner has deleted all streams up to this incarnation counter. 0 means no purge. */
  purgeCounter: bigint;
  /** Slots that retention has deleted and that the file lacks. */
  deleted: Slots[];
  /** The purge and the deletions happened by this time, which can be much later than `asOf`. */
  deletedBy: Date;
  appendOnly: AppendOnly | undefined;
}

/** The order of an export's batches, with its latest orderers. */
export interface ExportedOrder extends Order {
  firstBatch: number;
  lastBatch: number;
  /** The positions between those that the file lacks. Only a file with heads can lack any. */
  missingBatches: number;
}

export interface ExportReport {
  /** Nobody has signed this if the file has neither batches nor heads. */
  topic: string;
  batches: number;
  messages: number;
  /** The epochs of the certificates, and the latest that the file or committee.bft knows. */
  epochs: number[];
  latestEpoch: number;
  /** The epochs in which the cluster was restored from backups. Messages from before them may be missing. */
  restores: number[];
  streams: (Slots & { counter: bigint; messages: number })[];
  /** Streams that continue after a batch which the file lacks. */
  outsideLinks: { stream: string; target: string; sequence: bigint }[];
  /** Without it, whole streams and the first and last batches of each can have been left out. */
  completeness: Completeness | undefined;
  /** Without it, the file proves no order between streams that are not linked. */
  order: ExportedOrder | undefined;
}

export type ExportEvent = BatchEvent | { kind: 'end'; report: ExportReport };

/** Verifies an export as it arrives. Each batch is certified, but only the event `end` says that the file is valid. */
export async function* readExport(
  cluster: Cluster, source: Source, options: FileExpectations = {},
): AsyncGenerator<ExportEvent, void> {
  const isExpected = publisherFilter(options);
  const checkOrder = orderCheck(cluster, options.order);
  const input = new Input(source);
  try {
    const records = await RecordReader.open(cluster, cluster.chain, input);
    const audit = new Audit();
    for (let record = await records.next(); record.kind !== 'end'; record = await records.next()) {
      if (record.kind === 'order') await audit.addCut(cluster, records.topic, record.reader);
      else audit.add(record);
      if (record.kind !== 'batch') continue;
      checkOrder(records.topic, record.batch.order);
      yield batchEvent(record.batch, isExpected);
    }
    check(await input.atEnd(), 'malformed', 'The export has data after its end.');
    const report = audit.finish(records.topic, records.chain);
    check(options.order === undefined || report.order, 'unexpected', 'The file proves no position in an order.');
    yield { kind: 'end', report };
  } finally {
    await input.close();
  }
}

interface Stream {
  publisher: string;
  incarnation: Incarnation;
  link: Link | undefined;
  first: bigint;
  next: bigint;
  digest: string | undefined;
  epoch: number;
  messages: number;
}

/** Checks that the verified records of one export are in order, and that none is missing. */
class Audit {
  private readonly streams = new Map<string, Stream>();
  private deletions = new Deletions();
  private readonly epochs = new Set<number>();
  /** The highest slot of each stream that a link so far has named. */
  private readonly linkedUpTo = new Map<string, bigint>();
  /** Each publisher's lowest incarnation whose batch 0 is in the file. */
  private readonly earliest = new Map<string, Incarnation>();
  private readonly listed = new Set<string>();
  private readonly targets = new Set<string>();
  private readonly omitted = new Set<string>();
  private readonly rounds: Round[] = [];
  private deletedBy = 0;
  private batches = 0;
  private closingRound: Round | undefined;
  private proof: OrderProof | undefined;
  private positions: { firstBatch: number; lastBatch: number } | undefined;

  add(record: VerifiedRecord): void {
    if (record.kind === 'batch') {
      this.addBatch(record.batch, record.statement);
      if (this.proof) this.place(this.proof, record.batch, record.statement);
    } else if (record.kind === 'round') {
      this.addRound(record.round);
    } else if (record.kind === 'contents') {
      const held = this.streams.get(record.stream);
      check(held?.first === record.first && held.next === record.last + 1n && !this.listed.has(record.stream), 'gap',
        "The export's table of contents does not match its batches.");
      this.listed.add(record.stream);
    } else if (record.kind === 'omitted') {
      const slot = `${record.stream}:${record.last}`;
      check(record.first === 0n && this.targets.has(slot), 'malformed', 'The export omits what no link names.');
      this.omitted.add(slot);
    }
  }

  async addCut(cluster: Cluster, topic: string, reader: Reader): Promise<void> {
    check(this.proof || this.batches === 0, 'order', 'The export has batches before the first proof of its order.');
    const proof = await readOrderProof(cluster, topic, reader, this.proof);
    reader.end();
    if (this.proof) {
      const { height, digest, end } = this.proof.cut;
      const { cut } = proof;
      const follows = cut.height === height + 1n
        ? cut.previous === digest && cut.first === end
        : cut.height > height && cut.first >= end;
      check(follows, 'order', 'A cut of the order does not follow the one before it.');
    }
    this.proof = proof;
  }

  private place(proof: OrderProof, batch: Batch, statement: Statement): void {
    const position = positionIn(proof, statement);
    check(position > (this.positions?.lastBatch ?? -1), 'order',
      `The export has ${slotName(batch.stream, batch.sequence)} later than the order has it.`);
    this.positions = { firstBatch: this.positions?.firstBatch ?? position, lastBatch: position };
    batch.order = proof.order;
    batch.orderPosition = position;
  }

  private addRound(round: Round): void {
    this.rounds.push(round);
    check(this.rounds.length <= roundsMax, 'too-large', 'The export has more than eight rounds of heads.');
    // Otherwise retired keys could excuse a gap in an export that the present committee seems to vouch for.
    const counted = this.rounds.filter(other => other.epoch >= round.epoch);
    this.deletions = new Deletions();
    for (const other of counted) this.deletions.add(other);
    this.deletedBy = Math.max(...counted.map(other => other.latest));
    if (round.complete) checkComplete(round, this.deletions, this.streams);
    this.closingRound = round.complete ? round : undefined;
  }

  private addBatch({ stream, epoch }: Batch, statement: Statement): void {
    const { publisher, incarnation, link, sequence, previous } = statement;
    const name = slotName(stream, sequence);
    const held = this.streams.get(stream)
      ?? { publisher, incarnation, link, first: sequence, next: sequence, digest: previous, epoch, messages: 0 };
    check(!this.listed.has(stream), 'order', `The table of contents lacks ${name}.`);
    check(sequence >= held.next, 'order', `The export has ${name} twice or too late.`);
    check(sequence === held.next, 'gap', `The export lacks ${slotName(stream, held.next)}.`);
    check(previous === held.digest, 'fork', `Another batch than the export's comes before ${name}.`);
    check(sequence > (this.linkedUpTo.get(stream) ?? -1n), 'order', `The export has ${name} after its successor.`);
    if (link) this.targets.add(`${link.stream}:${link.sequence}`);
    if (link && link.sequence > (this.linkedUpTo.get(link.stream) ?? -1n)) {
      this.linkedUpTo.set(link.stream, link.sequence);
    }
    const earliest = this.earliest.get(publisher);
    if (sequence === 0n && (!earliest || isBelow(incarnation, earliest))) this.earliest.set(publisher, incarnation);
    held.next = sequence + 1n;
    held.digest = statement.digest;
    held.epoch = epoch;
    held.messages += statement.messageCount;
    this.streams.set(stream, held);
    this.epochs.add(epoch);
    this.batches++;
    this.closingRound = undefined;
  }

  finish(topic: string, chain: Chain): ExportReport {
    check(this.listed.size === this.streams.size, 'gap', "The export's table of contents lacks a stream.");
    check(this.rounds.length === 0 || this.closingRound, 'incomplete',
      'The export does not end with a complete round.');
    const streams = [...this.streams].map(([stream, { publisher, incarnation, first, next, messages }]) =>
      ({ stream, publisher, counter: incarnation.counter, first, last: next - 1n, messages }));
    return {
      topic, streams,
      latestEpoch: chain.epoch,
      restores: [...chain.restores],
      batches: this.batches,
      messages: streams.reduce((sum, stream) => sum + stream.messages, 0),
      epochs: [...this.epochs].sort((a, b) => a - b),
      outsideLinks: this.checkLinks(chain),
      completeness: this.closingRound && this.completeness(chain, this.closingRound),
      order: this.checkPositions(),
    };
  }

  private checkPositions(): ExportedOrder | undefined {
    if (!this.proof || !this.positions) return undefined;
    const missingBatches = this.positions.lastBatch - this.positions.firstBatch + 1 - this.batches;
    check(missingBatches === 0 || this.closingRound, 'gap',
      'The export lacks batches within its order, and has no heads.');
    return { ...this.proof.order, ...this.positions, missingBatches };
  }

  private checkLinks(chain: Chain): ExportReport['outsideLinks'] {
    const outside: ExportReport['outsideLinks'] = [];
    for (const [stream, { link, publisher, incarnation }] of this.streams) {
      if (!link) continue;
      const target = this.streams.get(link.stream);
      if (target && target.first <= link.sequence && link.sequence < target.next) continue;
      const slot = `${link.stream}:${link.sequence}`;
      const isInTheMiddle = !target && isBelow(this.earliest.get(publisher)!, link.incarnation);
      const isBeforeTheStart = target ? link.sequence < target.first : !isInTheMiddle || this.omitted.has(slot);
      // A backup can have a stream without the target of its link.
      check(isBeforeTheStart || chain.isClosed(incarnation.counter), 'gap',
        `The export lacks ${slotName(link.stream, link.sequence)}, after which another stream continues.`);
      outside.push({ stream, target: link.stream, sequence: link.sequence });
    }
    return outside;
  }

  private completeness(chain: Chain, round: Round): Completeness {
    const deleted: Slots[] = [];
    for (const [stream, { floor, publisher }] of this.deletions.floors) {
      const { first = floor, next = floor } = this.streams.get(stream) ?? {};
      if (first > 0n) deleted.push({ stream, publisher, first: 0n, last: (first < floor ? first : floor) - 1n });
      if (next < floor) deleted.push({ stream, publisher, first: next, last: floor - 1n });
    }
    const undated: Slots[] = [];
    const unconfirmed: Slots[] = [];
    for (const [stream, held] of this.streams) {
      const { publisher, first, next } = held;
      const slots = { stream, publisher, first, last: next - 1n };
      const end = round.streams.get(stream)?.namedEnd ?? 0n;
      if (isUnconfirmed(round, stream, held)) {
        unconfirmed.push(slots);
        undated.push(slots);
      } else if (end < next) {
        undated.push({ ...slots, first: first > end ? first : end });
      }
    }
    const { purgeCounter } = this.deletions;
    const counters = Array.from(this.streams.values(), held => held.incarnation.counter);
    const ahead = witnessesAhead(round, this.deletions, this.streams);
    return {
      whole: chain.restores.length === 0 && purgeCounter === 0n && deleted.length === 0
        && ahead.length === 0 && unconfirmed.length === 0,
      asOf: new Date(round.earliest), existedBy: new Date(round.latest), undated, unconfirmed, deleted, purgeCounter,
      epoch: round.epoch, witnesses: round.witnesses, appendOnly: appendOnlyOf(chain, round, this.deletions, counters),
      deletedBy: new Date(this.deletedBy),
      witnessesAhead: ahead,
    };
  }
}
