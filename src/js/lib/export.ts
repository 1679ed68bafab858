import {
  type Batch, type BatchEvent, batchEvent, checkTopic, type FileExpectations, publisherFilter, unexpectedPublisher,
} from './batch.js';
import type { Chain } from './chain.js';
import { type Cluster, directoryTopic, type Witness } from './cluster.js';
import {
  ageThatAllows, type AppendOnly, appendOnlyOf, checkComplete, confirmedEnd, Deletions, type Slots, witnessesAhead,
} from './completeness.js';
import { Cuts, type ExportedOrder } from './cuts.js';
import { isSigned } from './ed25519.js';
import { check } from './errors.js';
import { noOrder } from './head.js';
import { Input, type Source } from './input.js';
import { max, min } from './losses.js';
import { checkOwner, orderCheck } from './order.js';
import { RecordReader, type VerifiedRecord } from './records.js';
import type { Round } from './round.js';
import { type Incarnation, isBelow, type Link, slotName, type Statement } from './statement.js';
import { invalid, judge, type Verdict } from './verdict.js';

const roundsMax = 8;

/** What the heads say (H2). The report's verdict draws the conclusion. */
export interface Completeness {
  /** Whether that verdict is `whole`. */
  whole: boolean;
  /** The file has all that every correct witness stored at this time, except for what is deleted. */
  asOf: Date;
  /** All batches but the `unconfirmed` ones existed by this time. */
  existedBy: Date;
  /** Batches that too few heads name. Other readers may never get them. */
  unconfirmed: Slots[];
  epoch: number;
  witnesses: Witness[];
  /** These claim more batches or a later purge, but are too few to be believed. */
  witnessesAhead: Witness[];
  /** The owner has deleted all streams up to this incarnation counter. 0 means no purge. */
  purgeCounter: bigint;
  /** Slots that retention has deleted and that the file lacks. */
  deleted: Slots[];
  /** The purge and the deletions happened by this time. */
  deletedBy: Date;
  appendOnly: AppendOnly | undefined;
}

export interface ExportReport {
  verdict: Verdict;
  /** Nobody has signed this if the file has neither batches nor heads. */
  topic: string;
  batches: number;
  messages: number;
  /** The epochs of the certificates, and the latest that the file or committee.bft knows. */
  epochs: number[];
  latestEpoch: number;
  /** The committees up to that epoch. */
  chain: Chain;
  /** The epochs in which the cluster was restored from backups. Messages from before them may be missing. */
  restores: number[];
  /** Unless a stream is `signed` by its publisher, only the witnesses say who wrote it. */
  streams: (Slots & { counter: bigint; messages: number; signed: boolean })[];
  /** Streams that continue after a batch which the file lacks. */
  outsideLinks: { stream: string; target: string; sequence: bigint }[];
  /** Without it, whole streams and the first and last batches of each can have been left out. */
  completeness: Completeness | undefined;
  /** Without it, the file proves no order between streams that are not linked. */
  order: ExportedOrder | undefined;
}

export type ExportEvent = BatchEvent | { kind: 'end'; report: ExportReport };

/** Verifies an export as it arrives. Each batch is certified, but only the event `end` has the verdict. */
export async function* readExport(
  cluster: Cluster, source: Source, options: FileExpectations = {},
): AsyncGenerator<ExportEvent, void> {
  const isExpected = publisherFilter(options);
  const checkOrder = orderCheck(options.order);
  const input = new Input(source);
  try {
    const records = await RecordReader.open(cluster, options.directory?.chain ?? cluster.chain, input);
    checkTopic(records.topic, options);
    const audit = new Audit(key => cluster.nameOf(key) ?? options.directory?.keys.get(key)?.names.at(-1));
    let stranger: string | undefined;
    for (let record = await records.next(); record.kind !== 'end'; record = await records.next()) {
      if (record.kind === 'order') await audit.cuts.add(cluster, records.topic, record.reader, audit.batches);
      else await audit.add(record);
      if (record.kind !== 'batch') continue;
      checkOrder(record.batch.order);
      if (!isExpected(record.batch.publisher)) stranger ??= record.batch.publisher;
      yield batchEvent(record.batch, isExpected);
    }
    check(await input.atEnd(), 'malformed', 'The export has data after its end.');
    const report = audit.finish(records.topic, records.chain);
    check(options.order === undefined || report.order, 'unexpected', 'The file proves no position in an order.');
    if (report.order && options.order === undefined && !audit.confirms(report.order)) {
      checkOwner(cluster, records.topic, report.order, options.directory);
    }
    if (stranger) report.verdict = invalid(unexpectedPublisher(stranger));
    if (report.completeness) report.completeness.whole = report.verdict.kind === 'whole';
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
  /** The last batch's statement, until the table of contents has come. */
  statement?: Uint8Array;
  signed?: boolean;
  /** For each epoch, the slot below which its rounds confirm the stream. */
  confirmed?: Map<number, bigint>;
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
  /** What each epoch's rounds show to be deleted. */
  private readonly deletionsIn = new Map<number, Deletions>();
  private readonly rounds: Pick<Round, 'epoch' | 'order'>[] = [];
  private closingRound: Round | undefined;
  readonly cuts = new Cuts();
  batches = 0;

  constructor(private readonly nameOf: (key: string) => string | undefined) {}

  async add(record: VerifiedRecord): Promise<void> {
    if (record.kind === 'batch') {
      this.addBatch(record.batch, record.statement);
      this.cuts.place(record.batch, record.statement);
    } else if (record.kind === 'round') {
      this.addRound(record.round);
    } else if (record.kind === 'contents') {
      const held = this.streams.get(record.stream);
      check(held?.first === record.first && held.next === record.last + 1n && !this.listed.has(record.stream), 'gap',
        "The export's table of contents does not match its batches.");
      this.listed.add(record.stream);
      held.signed = record.signature.length > 0;
      check(!held.signed || await isSigned(held.publisher, held.statement!, record.signature), 'altered',
        `The publisher's signature of ${slotName(record.stream, record.last)} is invalid.`);
      held.statement = undefined;
    } else if (record.kind === 'omitted') {
      const slot = `${record.stream}:${record.last}`;
      check(record.first === 0n && this.targets.has(slot), 'malformed', 'The export omits what no link names.');
      this.omitted.add(slot);
    }
  }

  private addRound(round: Round): void {
    check(this.rounds.length < roundsMax, 'too-large', 'The export has more than eight rounds of heads.');
    this.rounds.push({ epoch: round.epoch, order: round.order });
    for (const [stream, held] of this.streams) {
      const end = confirmedEnd(round, stream, held);
      held.confirmed ??= new Map();
      held.confirmed.set(round.epoch, max(end, held.confirmed.get(round.epoch) ?? 0n));
    }
    const own = this.deletionsIn.get(round.epoch) ?? new Deletions();
    own.add(round);
    this.deletionsIn.set(round.epoch, own);
    // Otherwise retired keys could excuse a gap in an export that the present committee seems to vouch for.
    this.deletions = new Deletions();
    for (const [epoch, deletions] of this.deletionsIn) {
      if (epoch >= round.epoch) this.deletions.merge(deletions);
    }
    if (round.complete) checkComplete(round, this.deletions, this.streams);
    this.closingRound = round.complete ? round : undefined;
  }

  private addBatch({ stream, epoch }: Batch, statement: Statement): void {
    const { publisher, incarnation, link, sequence, previous } = statement;
    const name = slotName(stream, sequence);
    const held: Stream = this.streams.get(stream)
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
    // A copy, or each stream would keep its whole proof in memory.
    held.statement = statement.bytes.slice();
    held.epoch = epoch;
    held.messages += statement.messageCount;
    this.streams.set(stream, held);
    this.epochs.add(epoch);
    this.batches++;
    this.closingRound = undefined;
  }

  finish(topic: string, chain: Chain): ExportReport {
    check(this.listed.size === this.streams.size, 'gap', "The export's table of contents lacks a stream.");
    const round = this.closingRound;
    check(this.rounds.length === 0 || round, 'incomplete', 'The export does not end with a complete round.');
    const streams = [...this.streams].map(([stream, { publisher, incarnation, first, next, messages, signed }]) =>
      ({ stream, publisher, counter: incarnation.counter, first, last: next - 1n, messages, signed: signed === true }));
    const details = {
      topic, streams, chain,
      latestEpoch: chain.epoch,
      restores: [...chain.restores],
      batches: this.batches,
      messages: streams.reduce((sum, stream) => sum + stream.messages, 0),
      epochs: [...this.epochs].sort((a, b) => a - b),
      outsideLinks: this.checkLinks(chain),
      completeness: round && this.completeness(chain, round),
      order: this.cuts.finish(this.batches),
    };
    check(!details.order?.missingBatches || round, 'gap',
      'The export lacks batches within its order, and has no heads.');
    return { verdict: this.judge(chain, details), ...details };
  }

  /** O12: whether the heads say that the topic has never had another order than this one, or than none. */
  confirms(order: ExportedOrder | undefined): boolean {
    const last = this.closingRound;
    return last !== undefined
      && this.rounds.every(round => round.epoch < last.epoch || round.order === (order?.id ?? noOrder));
  }

  private judge(chain: Chain, { topic, completeness: heads, order, outsideLinks }: Omit<ExportReport, 'verdict'>) {
    const { deletions, closingRound } = this;
    const deleted = heads?.deleted.map(slots => slots.stream) ?? [];
    const deletedAfter = closingRound && ageThatAllows(chain, closingRound, deletions, deleted);
    const isRestored = chain.restores.length > 0;
    const isPurged = deletions.purgeCounter > 0n;
    const startsLate = [...this.streams].some(([stream, { first, incarnation }]) =>
      first > 0n && !deletions.has(stream, incarnation.counter, first - 1n));
    const linksOut = outsideLinks.map(({ stream }) => this.streams.get(stream)!.link!).some(link =>
      !deletions.has(link.stream, link.incarnation.counter, link.sequence)
      && !chain.isClosed(link.incarnation.counter));
    const hasUnconfirmedOrder = heads && this.batches > 0 && !this.confirms(order);
    const lacksPositions = heads && order && (order.firstBatch > 0 || order.missingBatches > 0);
    return judge({
      source: 'file', topic, asOf: heads?.asOf, existedBy: heads?.existedBy, isRestored, deletedAfter,
      orderers: order?.orderers.map(key => ({ key, name: this.nameOf(key) })),
      applies: {
        'no-heads': !heads,
        'late-start': startsLate || linksOut,
        'unconfirmed': heads && heads.unconfirmed.length > 0,
        'disputed': heads && heads.witnessesAhead.length > 0,
        'retired': heads && heads.epoch < chain.epoch,
        'purged': isPurged,
        'deleted': deleted.length > 0 && deletedAfter === undefined,
        'no-order': hasUnconfirmedOrder && !order && topic !== directoryTopic,
        'other-orders': hasUnconfirmedOrder && order !== undefined,
        'missing-positions': lacksPositions && !isRestored && !isPurged && deleted.length === 0,
        'former-orderers': this.cuts.restsOnFormerOrderers,
      },
    });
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
      if (first > 0n) deleted.push({ stream, publisher, first: 0n, last: min(first, floor) - 1n });
      if (next < floor) deleted.push({ stream, publisher, first: next, last: floor - 1n });
    }
    const unconfirmed: Slots[] = [];
    for (const [stream, { publisher, first, next, confirmed }] of this.streams) {
      const ends = [...confirmed ?? []].filter(([epoch]) => epoch >= round.epoch).map(([, end]) => end);
      const from = ends.reduce(max, first);
      if (from < next) unconfirmed.push({ stream, publisher, first: from, last: next - 1n });
    }
    const { purgeCounter, shownAt } = this.deletions;
    const counters = Array.from(this.streams.values(), held => held.incarnation.counter);
    return {
      whole: false, asOf: new Date(round.earliest), existedBy: new Date(shownAt), deletedBy: new Date(shownAt),
      epoch: round.epoch, witnesses: round.witnesses, unconfirmed, deleted, purgeCounter,
      appendOnly: appendOnlyOf(chain, round, this.deletions, counters),
      witnessesAhead: witnessesAhead(round, this.deletions, this.streams),
    };
  }
}
