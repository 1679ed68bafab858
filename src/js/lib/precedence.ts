// O15: which of two messages came first. `bft verify --which-first` follows the same steps, and uses the same words.
import type { Batch, FileExpectations } from './batch.js';
import type { Cluster } from './cluster.js';
import { check } from './errors.js';
import type { Source } from './input.js';
import { type MessageName, parseName } from './naming.js';
import type { Order } from './order.js';
import { type FileVerdict, verify } from './verify.js';
import { topicName } from './words.js';

export type NotProvenReason =
  | 'invalid' | 'not-found' | 'ambiguous' | 'different-topics' | 'conflict' | 'same-message' | 'no-position'
  | 'different-orders' | 'other-orders';

export interface ComparedMessage {
  /** The index of the source that has it. */
  file: number;
  topic: string;
  publisher: string;
  stream: string;
  sequence: bigint;
  /** In its batch. */
  position: number;
  /** The digest of its batch. */
  digest: string;
  order: Order | undefined;
  orderPosition: number | undefined;
}

export interface Precedence {
  /** Whether the first of the two `messages` came before or after the second. */
  kind: 'before' | 'after' | 'not-proven';
  /** The answer, for people. */
  summary: string;
  reason: NotProvenReason | undefined;
  /** Both messages, in the order of the question. It is empty unless both were found. */
  messages: ComparedMessage[];
  /** One for each source, up to the first invalid one. */
  verdicts: FileVerdict[];
}

export interface PrecedenceOptions extends FileExpectations {
  /** The two messages, as `bft` prints them. Without this, the sources must have exactly two. */
  messages?: readonly [string, string];
}

type NameOf = (key: string) => string | undefined;
type Answer = Pick<Precedence, 'kind' | 'summary' | 'reason'>;

/** Verifies exports or receipts, and says which of two of their messages came first. */
export async function whichCameFirst(
  cluster: Cluster, sources: readonly Source[], options: PrecedenceOptions = {},
): Promise<Precedence> {
  check(sources instanceof Array && sources.length > 0, 'settings', 'Pass a list of one or more sources.');
  check(options.messages === undefined || options.messages.length === 2, 'settings', 'messages must name two.');
  const nameOf: NameOf = key => cluster.nameOf(key) ?? options.directory?.keys.get(key)?.names.at(-1);
  const search = new Search(options.messages?.map(parseName), nameOf);
  const verdicts: FileVerdict[] = [];
  for (const [file, source] of sources.entries()) {
    const verdict = await verify(cluster, source, {
      ...options,
      onBatch: batch => search.add(file, batch, []),
      onReceipt: receipt => search.add(file, receipt, receipt.neighbours),
    });
    verdicts.push(verdict);
    if (verdict.kind === 'invalid') return { ...notProven('invalid', verdict.summary), messages: [], verdicts };
  }
  const problem = search.problem();
  if (problem) return { ...problem, messages: [], verdicts };
  return { ...compare(search, verdicts, options), messages: search.found.flat(), verdicts };
}

function notProven(reason: NotProvenReason, why: string): Answer {
  return { kind: 'not-proven', reason, summary: `Not proven. ${why}` };
}

const isSameSlot = (a: ComparedMessage, b: ComparedMessage) => a.stream === b.stream && a.sequence === b.sequence;
const isSame = (a: ComparedMessage, b: ComparedMessage) =>
  isSameSlot(a, b) && a.position === b.position && a.digest === b.digest;

/** Keeps the messages that each name fits, or without names all messages, and at most one more than is wanted. */
class Search {
  readonly found: ComparedMessage[][];
  private readonly links = new Map<string, Batch['continues']>();

  constructor(private readonly names: MessageName[] | undefined, private readonly nameOf: NameOf) {
    this.found = names ? [[], []] : [[]];
  }

  add(file: number, batch: Batch, neighbours: Batch['messages']): void {
    if (batch.continues) this.links.set(batch.stream, batch.continues);
    if (!this.names) {
      for (const { position } of batch.messages.slice(0, 3)) this.keep(this.found[0]!, file, batch, position);
      return;
    }
    for (const [i, name] of this.names.entries()) {
      if (!name.matches(batch, this.nameOf(batch.publisher))) continue;
      if (![...batch.messages, ...neighbours].some(({ position }) => position === name.index)) continue;
      this.keep(this.found[i]!, file, batch, name.index);
    }
  }

  problem(): Answer | undefined {
    if (!this.names) {
      const { length } = this.found[0]!;
      if (length < 2) return notProven('not-found', 'There are fewer than two different messages.');
      return length > 2 ? notProven('ambiguous', 'There are more than two messages. Name two of them.') : undefined;
    }
    for (const [i, { text }] of this.names.entries()) {
      const [one, other] = this.found[i]!;
      if (!one) return notProven('not-found', `There is no message ${topicName(text)}.`);
      if (!other) continue;
      return notProven('ambiguous', `Several messages are called ${topicName(text)}, `
        + `such as ${this.describe(one)} and ${this.describe(other)}. `
        + 'Name one as "order BATCH:INDEX" or as STREAM:SEQUENCE:INDEX.');
    }
    return undefined;
  }

  keyName(key: string): string {
    const name = this.nameOf(key);
    return name === undefined ? key.slice(0, 16) : topicName(name);
  }

  describe(it: ComparedMessage): string {
    const batch = it.order ? `order ${it.orderPosition}` : `${it.stream.slice(0, 8)}:${it.sequence}`;
    return `${batch}:${it.position} of ${this.keyName(it.publisher)}`;
  }

  /** R2: every reader gets a stream in its sequence, and after the batch that it continues. */
  isPublishedBefore(a: ComparedMessage, b: ComparedMessage): boolean {
    if (isSameSlot(a, b)) return a.position < b.position;
    let later: Batch['continues'] = b;
    // A link leads to a lower incarnation, so this ends.
    while (later && later.stream !== a.stream) later = this.links.get(later.stream);
    return later !== undefined && a.sequence <= later.sequence;
  }

  private keep(list: ComparedMessage[], file: number, batch: Batch, position: number): void {
    const { topic, publisher, stream, sequence, digest, order, orderPosition } = batch;
    const message = { file, topic, publisher, stream, sequence, position, digest, order, orderPosition };
    // Two files can have one message, and only one of them its position. Two different positions make two entries.
    const known = list.findIndex(other => isSame(other, message)
      && (!other.order || !order || (other.order.id === order.id && other.orderPosition === orderPosition)));
    if (known >= 0 && !list[known]!.order) list[known] = message;
    if (known < 0 && list.length < 3) list.push(message);
  }
}

function compare(search: Search, verdicts: FileVerdict[], options: FileExpectations): Answer {
  const [a, b] = search.found.flat() as [ComparedMessage, ComparedMessage];
  const topic = topicName(a.topic);
  const proven = (isBefore: boolean, why: string): Answer => {
    const [first, second] = isBefore ? [a, b] : [b, a];
    const summary = `The message ${search.describe(first)} came before ${search.describe(second)} `
      + `in the topic ${topic}. ${why}`;
    return { kind: isBefore ? 'before' : 'after', summary, reason: undefined };
  };
  if (a.topic !== b.topic) {
    return notProven('different-topics', `The messages are of different topics, ${topic} and ${topicName(b.topic)}.`);
  }
  if (isSame(a, b)) return notProven('same-message', 'Both are the same message.');
  const sharePosition = a.order !== undefined && a.order.id === b.order?.id && a.orderPosition === b.orderPosition;
  if (a.digest !== b.digest && (isSameSlot(a, b) || sharePosition)) {
    return notProven('conflict', 'Two different batches have the same place. Keep the files as evidence.');
  }
  if (search.isPublishedBefore(a, b)) return proven(true, 'Their publisher gave them that sequence.');
  if (search.isPublishedBefore(b, a)) return proven(false, 'Their publisher gave them that sequence.');
  if (!a.order || !b.order) {
    return notProven('no-position',
      `The messages are of different streams, and no position of ${search.describe(a.order ? b : a)} is proven.`);
  }
  if (a.order.id !== b.order.id) {
    return notProven('different-orders', `The positions are in different orders, ${a.order.id} and ${b.order.id}.`);
  }
  const own = [verdicts[a.file]!, verdicts[b.file]!];
  const isVouchedFor = options.order !== undefined || options.directory?.orders.has(a.topic) === true;
  if (!isVouchedFor && own.some(verdict => verdict.reasons.includes('other-orders'))) {
    return notProven('other-orders', 'The witnesses do not confirm that this is the only order of the topic. '
      + 'Add the directory, or the id of the order that you expect.');
  }
  const orderers = [...new Set([...a.order.orderers, ...b.order.orderers])].map(key => search.keyName(key)).join(', ');
  const doubt = isVouchedFor || own.some(verdict => verdict.asOf) ? ''
    : " The topic's owner could sign for other orders too. To rule those out, add an export of the directory.";
  return proven(a.orderPosition! < b.orderPosition!, `That order rests on ${orderers}.${doubt}`);
}
