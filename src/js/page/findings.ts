// Verifies a file, and gives the details of its verdict in plain words.
import {
  type Batch, type Cluster, type Completeness, type ExportReport, type FileExpectations, type FileVerdict, type Message,
  type Names, type Order, type Receipt, textOf, verify, type Witness,
} from '../lib/index.js';
import { count, duration, time, topicName } from '../lib/words.js';
import { firstOf, quoted, slots, witness } from './words.js';

const messagesShownMax = 200;
const charactersShownMax = 10_000;

/** `text` is the publisher's, and `note` is the page's. */
interface Preview {
  text?: string;
  note?: string;
}

function preview(message: Message): Preview {
  if (message.kind === 'unreadable') return { note: `This message cannot be read. ${message.reason}` };
  if (message.kind === 'encrypted') return { note: 'This message is encrypted. The page cannot show its content.' };
  if (message.kind !== 'plain') return { note: 'This is a piece of a large message. The page cannot assemble it.' };
  const text = textOf(message.payload);
  const size = count(message.payload.length, 'byte');
  if (text === undefined) return { note: `This message is not text. It has ${size}.` };
  if (text === '') return { note: 'This message is empty.' };
  if (text.length <= charactersShownMax) return { text };
  // Joining makes a copy. A slice alone would keep the whole text in memory.
  return { text: [...text.slice(0, charactersShownMax)].join(''), note: `This is only the beginning of ${size}.` };
}

/** The committees of earlier epochs than this one are retired. A restore keeps the members, so it retires none. */
function lastChange(latestEpoch: number, restores: number[]): number {
  let epoch = latestEpoch;
  while (restores.includes(epoch)) epoch--;
  return epoch;
}

interface SeenOrder {
  topic: string;
  order: Order;
  first: number;
  last: number;
  charters: Set<string>;
}

export class Findings {
  verdict!: FileVerdict;
  messages = 0;
  readonly proven: string[] = [];
  readonly unproven: string[] = [];
  readonly trust: string[] = [];
  readonly shown: (Preview & { label: string })[] = [];
  private readonly sources = new Map<string, number>();
  private readonly signers = new Map<number, Witness>();
  private readonly epochs = new Set<number>();
  private readonly orders = new Map<string, SeenOrder>();
  private readonly sharedNames: Set<string>;
  private unordered = 0;
  private opaque = 0;
  private repeats = 0;
  private readonly receipts = {
    dated: 0, existedBy: new Date(0), intact: true, latestEpoch: 0, restores: [] as number[], timestampEpoch: Infinity,
  };

  private constructor(
    private readonly cluster: Cluster, private readonly names: Names | undefined,
    private readonly expected: FileExpectations, private readonly onProgress: (messages: number) => void,
  ) {
    const byName = Map.groupBy(names?.keys.values().flatMap(key => key.names) ?? [], name => name);
    this.sharedNames = new Set(byName.keys().filter(name => byName.get(name)!.length > 1));
  }

  static async of(
    cluster: Cluster, names: Names | undefined, file: Blob, expected: FileExpectations,
    onProgress: (messages: number) => void,
  ): Promise<Findings> {
    const findings = new Findings(cluster, names, expected, onProgress);
    const verdict = await verify(cluster, file, {
      ...expected, directory: names,
      onBatch: batch => findings.addBatch(batch), onReceipt: receipt => findings.addReceipt(receipt),
    });
    findings.verdict = verdict;
    if (verdict.report) findings.describeExport(verdict.report);
    if (verdict.kind === 'valid') findings.describeReceipts();
    return findings;
  }

  private nameOf(key: string): string | undefined {
    const listed = this.cluster.nameOf(key);
    const { names = [], retired = false } = this.names?.keys.get(key) ?? {};
    const all = [...listed === undefined ? [] : [listed], ...names].map(quoted).join(' alias ');
    const isShared = names.some(name => this.sharedNames.has(name));
    const note = retired ? ' (a retired key)' : isShared ? ' (other keys have had this name too)' : '';
    return all === '' ? undefined : all + note;
  }

  private addSigners({ epoch, witnesses }: { epoch: number; witnesses: Witness[] }): void {
    this.epochs.add(epoch);
    for (const signer of witnesses) this.signers.set(signer.index, signer);
  }

  private addBatch(batch: Batch): void {
    const name = this.nameOf(batch.publisher);
    const source = `in the topic ${topicName(batch.topic)} from `
      + (name === undefined ? `the unnamed key ${batch.publisher}` : `${name}, whose key is ${batch.publisher}`);
    this.sources.set(source, (this.sources.get(source) ?? 0) + batch.messages.length);
    for (const message of batch.messages.slice(0, messagesShownMax - this.shown.length)) {
      const subject = message.kind !== 'unreadable' && message.subject ? `, subject ${quoted(message.subject)}` : '';
      const place = batch.order ? `Position ${batch.orderPosition}:${message.position} of the order. ` : '';
      const label = `${place}From ${name ?? batch.publisher} in ${quoted(batch.topic)}: `
        + `stream ${batch.stream.slice(0, 8)}, batch ${batch.sequence}, message ${message.position}${subject}`;
      this.shown.push({ label, ...preview(message) });
    }
    this.addSigners(batch);
    this.addPosition(batch);
    this.messages += batch.messages.length;
    this.opaque += batch.messages.filter(message => message.kind !== 'plain').length;
    if (batch.possibleRepeat) this.repeats += batch.messages.length;
    this.onProgress(this.messages);
  }

  private addPosition({ topic, order, orderPosition = 0, messages }: Batch): void {
    if (!order) {
      this.unordered += messages.length;
      return;
    }
    const known = this.orders.get(order.id)
      ?? { topic, order, first: orderPosition, last: orderPosition, charters: new Set() };
    known.charters.add(this.namesOf(order.orderers));
    if (order.replacements > known.order.replacements) known.order = order;
    known.first = Math.min(known.first, orderPosition);
    known.last = Math.max(known.last, orderPosition);
    this.orders.set(order.id, known);
  }

  private namesOf(keys: string[]): string {
    return keys.map(key => this.nameOf(key) ?? key).join(', ');
  }

  private addReceipt(receipt: Receipt): void {
    const { receipts } = this;
    this.addBatch(receipt);
    receipts.latestEpoch = receipt.latestEpoch;
    receipts.restores = receipt.restores;
    if (!receipt.publisherSignatureIntact) receipts.intact = false;
    if (!receipt.timestamp) return;
    this.addSigners(receipt.timestamp);
    receipts.timestampEpoch = Math.min(receipts.timestampEpoch, receipt.timestamp.epoch);
    receipts.dated += receipt.messages.length;
    if (receipt.timestamp.existedBy > receipts.existedBy) receipts.existedBy = receipt.timestamp.existedBy;
  }

  private describeReceipts(): void {
    const { dated, existedBy, intact, latestEpoch, restores, timestampEpoch } = this.receipts;
    if (dated > 0) this.proven.push(`${count(dated, 'message')} existed by ${time(existedBy)}, and may be older.`);
    if (dated < this.messages) {
      this.unproven.push(`There is no timestamp for ${count(this.messages - dated, 'message')}.`);
    }
    if (timestampEpoch < lastChange(latestEpoch, restores)) {
      this.unproven.push('A retired committee signed a timestamp. A thief of its keys could have chosen any time.');
    }
    if (!intact) {
      this.unproven.push("The publisher's own signature is damaged, so only the witnesses vouch for the publisher.");
    }
    this.unproven.push('A receipt does not show what else is in the topic, or that its messages are still stored.');
    this.describeMessages();
    this.describeRestores(restores);
    this.describeTrust(latestEpoch, restores);
    this.describeOrders(false);
  }

  private describeExport(report: ExportReport): void {
    const { completeness, streams, outsideLinks, order } = report;
    if (streams.length > 0) {
      this.proven.push(`These batches are in their publishers' order and have no gaps: ${slots(streams)}.`);
    }
    if (completeness) {
      this.describeCompleteness(report, completeness);
      this.describePromise(report, completeness);
    } else {
      this.unproven.push('The file may be incomplete, because the witnesses have signed no list of its contents. '
        + 'Whole streams, and the first or last batches of each, can have been left out.');
      this.unproven.push('It does not show when messages were published, whether any were deleted or purged, '
        + 'or whether the topic is append-only.');
    }
    if (outsideLinks.length > 0) {
      this.unproven.push(`The file lacks the batches that came before ${count(outsideLinks.length, 'stream')}.`);
    }
    if (streams.some(stream => !stream.signed)) {
      this.unproven.push(`The file lacks the publisher's signature of ${slots(streams.filter(it => !it.signed))}, `
        + 'so only the witnesses say who wrote that.');
    }
    if (order) this.orders.get(order.id)!.charters = new Set(order.charters.map(keys => this.namesOf(keys)));
    if (order?.missingBatches) {
      this.unproven.push(`The file lacks ${count(order.missingBatches, 'batch', 'batches')} within its order.`);
    }
    if (streams.length > 1 && !order) {
      this.unproven.push('Different streams have no proven order, unless one continues the other.');
    }
    this.describeMessages();
    this.describeRestores(report.restores);
    this.describeTrust(report.latestEpoch, report.restores);
    this.describeOrders(completeness !== undefined);
  }

  /** The verdict on an export with heads says all about other orders. */
  private describeOrders(hasHeads: boolean): void {
    for (const { topic, order, first, last, charters } of this.orders.values()) {
      const positions = first === last ? `the batch ${first}` : `batches from ${first} to ${last}`;
      this.proven.push(`The file has ${positions} in the order ${order.id} of the topic ${quoted(topic)}.`);
      for (const names of charters) {
        this.trust.push(`These orderers have signed, and more than two thirds of them must be honest: ${names}.`);
      }
      if (hasHeads) continue;
      this.trust.push(this.expected.order
        ? `The order's id that you entered must be genuine. The key ${order.admin} has begun that order.`
        : `The key ${order.admin}, an admin of the topic's owner, has begun the order. An owner can begin several, so `
          + 'compare the id with the one that other readers use.');
    }
    if (this.orders.size > 0 && this.unordered > 0) {
      this.unproven.push(`There is no position in an order for ${count(this.unordered, 'message')}.`);
    }
  }

  private describeRestores(restores: number[]): void {
    if (restores.length === 0) return;
    const epochs = new Intl.ListFormat('en').format(restores.map(epoch => `in epoch ${epoch}`));
    this.unproven.unshift(
      `The cluster was restored from backups ${epochs}, so messages from before that may be missing.`);
  }

  private describeCompleteness(report: ExportReport, completeness: Completeness): void {
    const { asOf, existedBy, unconfirmed, deleted, purgeCounter, witnessesAhead } = completeness;
    const hasDeletions = purgeCounter > 0n || deleted.length > 0;
    this.addSigners(completeness);
    if (unconfirmed.length > 0) {
      this.unproven.push(`Too few witnesses confirm ${slots(unconfirmed)}. That may be too new, or made for this file `
        + 'only. Ask for a newer export.');
    }
    if (report.streams.length > unconfirmed.length) {
      this.proven.push(`${unconfirmed.length > 0 ? 'The other' : 'The'} messages existed by ${time(existedBy)}.`);
    }
    if (hasDeletions) this.proven.push(`The deletions happened by ${time(completeness.deletedBy)}.`);
    if (purgeCounter > 0n) {
      this.unproven.push('The file does not show what the topic held before its owner purged it.');
    }
    if (deleted.length > 0) this.unproven.push(`The file lacks what retention has deleted: ${slots(deleted)}.`);
    if (witnessesAhead.length > 0) {
      this.unproven.push(`More batches or a later purge are claimed by ${witnessesAhead.map(witness).join(', ')}. `
        + 'Too few others confirm that. Ask for a newer export.');
    }
    this.unproven.push(`The file does not show what was published after ${time(asOf)}, or was under way then.`);
  }

  private describePromise({ streams }: ExportReport, { appendOnly, purgeCounter, deleted }: Completeness): void {
    if (!appendOnly) {
      this.unproven.push('The file has no intact promise that the topic is append-only, so messages can be deleted.');
      return;
    }
    const older = streams.filter(stream => stream.counter < appendOnly.fromCounter);
    const period = appendOnly.seconds === Infinity ? 'ever' : duration(appendOnly.seconds);
    const scope = appendOnly.fromCounter > 0n
      ? ` That covers only streams whose publisher chose a counter of at least ${appendOnly.fromCounter}.` : '';
    this.proven.push(`The topic is append-only: the witnesses promise to keep each message for ${period}.${scope}`);
    if (purgeCounter > 0n || deleted.length > 0) {
      this.unproven.push('The file does not show whether the deletions came before the promise.');
    }
    if (older.length > 0) this.unproven.push(`The append-only promise does not cover ${slots(older)}.`);
  }

  private describeMessages(): void {
    this.proven.unshift(...firstOf([...this.sources].map(([source, messages]) =>
      `A quorum of witnesses stored and signed ${count(messages, 'message')} ${source}.`), 20));
    if (this.opaque > 0) {
      this.unproven.push(`The page cannot read ${count(this.opaque, 'encrypted, large or malformed message')}.`);
    }
    if (this.repeats > 0) this.unproven.push(`${count(this.repeats, 'message')} may repeat earlier ones.`);
    this.unproven.push('No proof shows that a message is true, or that anybody has read it.');
  }

  private describeTrust(latestEpoch: number, restores: number[]): void {
    const { cluster, trust } = this;
    const signers = [...this.signers.values()].sort((a, b) => a.index - b.index);
    const operators = signers.flatMap(signer => signer.operator ?? []);
    trust.push(`Your cluster.yaml must be genuine. Its cluster is ${quoted(cluster.name)}, with the id ${cluster.id}. `
      + 'Compare that id with the one that the operators have published.');
    if (this.names) trust.push(`The names are those of the directory as of ${time(this.names.asOf)}.`);
    if (signers.length === 0) return;
    trust.push('More than two thirds of the witnesses must be honest and have correct clocks. '
      + `The file has signatures of ${signers.map(witness).join(', ')}.`);
    let independence = 'The witnesses must be independent.';
    if (operators.length > 0) independence += " The operators' names come from cluster.yaml, and are not signed.";
    if (operators.length < signers.length) independence += ' Your cluster.yaml does not say who runs each of them.';
    if (new Set(operators).size < operators.length) independence += ' One operator runs several of them.';
    trust.push(independence);
    const changedIn = lastChange(latestEpoch, restores);
    const old = [...this.epochs].filter(epoch => epoch < changedIn).sort((a, b) => a - b);
    if (old.length > 0) {
      trust.push(`The committee of witnesses has changed, and is in epoch ${latestEpoch} or later. The signatures of `
        + `epoch ${old.join(', ')} prove nothing if a quorum of the retired keys was stolen.`);
    }
    if (latestEpoch > cluster.epoch) {
      trust.push(`The committees after epoch ${cluster.epoch} are known only from this file, and a thief of retired `
        + "keys could invent them. Add the operators' latest committee.bft to rule that out.");
    } else if (old.length === 0) {
      trust.push('These keys must not have been stolen since. The latest committee.bft shows if they are retired.');
    }
  }
}
