import type { Range } from './certificate.js';
import type { Chain } from './chain.js';
import type { Witness } from './cluster.js';
import type { Names } from './directory.js';
import { BftError, check } from './errors.js';
import type { Message } from './message.js';
import type { Order } from './order.js';
import { normalKey } from './settings.js';
import type { Statement } from './statement.js';
import { topicName } from './words.js';

/** Messages that a quorum has certified in one slot. Keys, ids and digests are in hexadecimal. */
export interface Batch {
  topic: string;
  publisher: string;
  stream: string;
  /** The stream's incarnation counter, which purges and promises name. Its publisher chose it, so it is no time. */
  counter: bigint;
  sequence: bigint;
  digest: string;
  /** Only in a stream's first batch: the publisher's earlier batch after which every reader gets this one. */
  continues?: { stream: string; sequence: bigint };
  /** The publisher may have published these messages in an earlier stream too. */
  possibleRepeat: boolean;
  epoch: number;
  /** A later committee is known. The certificate proves nothing if a quorum of the old one's keys was stolen. */
  oldEpoch: boolean;
  /** Those who signed the certificate. */
  witnesses: Witness[];
  messages: Message[];
  /** The order in which the proof places the batch, if it has one. */
  order?: Order;
  /** The number of batches before this one in that order. A message's place is this, and then its own `position`. */
  orderPosition?: number;
}

export interface Expectations {
  /** The public keys whose messages you want. The default is any key that the witnesses have let publish. */
  publishers?: readonly string[];
}

export interface FileExpectations extends Expectations {
  /** The topic that the file must be of. The default is any. */
  topic?: string;
  /** The id of the order in which every batch must be. The default is no order, or any of the topic's owner. */
  order?: string;
  /** From `readNames`. It names orderers, and shows later committees and the orders that owners have published. */
  directory?: Names;
}

/** A batch of a publisher that is not expected comes without its messages. */
export type BatchEvent =
  | { kind: 'batch'; batch: Batch }
  | { kind: 'unexpected'; publisher: string; stream: string; sequence: bigint };

export type PublisherFilter = (key: string) => boolean;

export function publisherFilter({ publishers }: Expectations): PublisherFilter {
  if (publishers === undefined) return () => true;
  const keys = new Set(Array.from(publishers, normalKey));
  check(!keys.has(undefined), 'settings', 'publishers must list keys of 64 hex digits, and not names.');
  return key => keys.has(key);
}

export function checkTopic(topic: string, expected: FileExpectations): void {
  check(expected.topic === undefined || expected.topic === topic, 'unexpected',
    `The file is of the topic ${topicName(topic)}, and not of the expected one.`);
}

export function unexpectedPublisher(key: string): BftError {
  return new BftError('unexpected', `The file has messages of the key ${key}, which is not an expected publisher.`);
}

export function batchEvent(batch: Batch, isExpected: PublisherFilter): BatchEvent {
  const { publisher, stream, sequence } = batch;
  return isExpected(publisher) ? { kind: 'batch', batch } : { kind: 'unexpected', publisher, stream, sequence };
}

export function makeBatch(chain: Chain, range: Range, statement: Statement, messages: Message[]): Batch {
  const { topic, publisher, sequence, digest, possibleRepeat, incarnation: { counter } } = statement;
  const { stream, epoch, witnesses } = range;
  const oldEpoch = epoch < chain.epoch;
  const batch: Batch =
    { topic, publisher, stream, counter, sequence, digest, possibleRepeat, epoch, oldEpoch, witnesses, messages };
  if (statement.link) batch.continues = { stream: statement.link.stream, sequence: statement.link.sequence };
  return batch;
}
