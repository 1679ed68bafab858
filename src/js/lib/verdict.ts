// The table of verdicts in wire.md (H4). Exports and feeds collect the facts, and only this file draws a conclusion.
import type { BftError } from './errors.js';
import { duration, time, topicName } from './words.js';

/** In the order of the table. */
const descriptions = {
  'no-heads': 'the witnesses do not confirm that it has all messages',
  'late-start': 'it lacks earlier messages',
  'unconfirmed': 'it has messages that other readers may never get',
  'disputed': 'a witness claims later messages or a later purge',
  'retired': 'it is older than the last change or restore of the witnesses',
  'purged': 'the owner has purged messages',
  'deleted': 'retention has deleted messages',
  'no-order': 'the topic may have an agreed order, which the sequence of these messages does not show',
  'other-orders': 'the topic may have had another order of the same messages',
  'missing-positions': 'it lacks messages in the middle of its order',
  'former-orderers': 'only former orderers vouch for a part of its order',
};

export type PartialReason = keyof typeof descriptions;

export interface Verdict {
  /** A receipt is `valid` or `invalid`, and never whole. */
  kind: 'whole' | 'partial' | 'valid' | 'invalid';
  /** One line for an auditor: which topic it is, as of when, and what may be missing. */
  summary: string;
  /** Why it is partial. */
  reasons: PartialReason[];
  /** The time of the heads. An old export stays whole, so check this. */
  asOf?: Date;
  /** Why it is invalid. */
  error?: BftError;
}

export interface Facts {
  source: 'file' | 'feed';
  topic: string;
  asOf: Date | undefined;
  isRestored: boolean;
  /** The promised age in seconds, if older messages are deleted. */
  deletedAfter: number | undefined;
  applies: Partial<Record<PartialReason, boolean>>;
}

export function judge({ source, topic, asOf, isRestored, deletedAfter, applies }: Facts): Verdict {
  const reasons = (Object.keys(descriptions) as PartialReason[]).filter(reason => applies[reason]);
  const when = asOf ? ` as of ${time(asOf)}` : '';
  if (reasons.length > 0) {
    const why = reasons.map(reason => descriptions[reason]).join('; ');
    const summary = `The ${source} is a partial export of the topic ${topicName(topic)}${when}: ${why}.`;
    return { kind: 'partial', summary, reasons, asOf };
  }
  const since = isRestored ? " since the cluster's restore from backups," : '';
  const apart = deletedAfter === undefined ? '' : `, apart from messages older than ${duration(deletedAfter)}`;
  const summary = `The ${source} is the whole topic ${topicName(topic)}${since}${when}${apart}.`;
  return { kind: 'whole', summary, reasons, asOf };
}

export function invalid(error: BftError): Verdict {
  return { kind: 'invalid', summary: `The file is invalid. ${error.message}`, reasons: [], error };
}
