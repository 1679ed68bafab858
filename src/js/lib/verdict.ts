// The table of verdicts in wire.md (H4). Exports and feeds collect the facts, and only this file draws a conclusion.
import type { BftError } from './errors.js';
import { duration, time, topicName } from './words.js';

const skewMaxMs = 5000;
const spanMaxMs = 60_000;

/** In the order of the table. */
const descriptions = {
  'no-heads': 'the witnesses do not confirm that it has all messages',
  'late-start': 'it lacks earlier messages',
  'unconfirmed': 'it has messages that other readers may never get',
  'disputed': 'a witness claims later messages or a later purge',
  'times-differ': 'its witnesses state times that are more than a minute apart',
  'retired': 'it is older than the last change or restore of the witnesses',
  'purged': 'the owner has purged messages',
  'deleted': 'retention has deleted messages',
  'no-order': 'the topic may have an agreed order, which the sequence of these messages does not show',
  'other-orders': 'the topic may have had another order of the same messages',
  'missing-positions': 'it lacks messages that its order has',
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
  /** The latest time of any head. */
  existedBy: Date | undefined;
  isRestored: boolean;
  /** Those of the last cut. */
  orderers?: { key: string; name: string | undefined }[];
  /** The promised age in seconds, if older messages are deleted. */
  deletedAfter: number | undefined;
  applies: Partial<Record<PartialReason, boolean>>;
}

export function judge(facts: Facts): Verdict {
  const { source, topic, asOf, existedBy } = facts;
  const span = asOf && existedBy ? existedBy.getTime() - asOf.getTime() : 0;
  const applies = { ...facts.applies, 'times-differ': span > spanMaxMs };
  const reasons = (Object.keys(descriptions) as PartialReason[]).filter(reason => applies[reason]);
  if (reasons.length === 0) return { kind: 'whole', summary: describeWhole(facts, span), reasons, asOf };
  const when = asOf ? ` as of ${time(asOf)}` : '';
  const why = reasons.map(reason => descriptions[reason]).join('; ');
  const summary = `The ${source} is a partial export of the topic ${topicName(topic)}${when}: ${why}.`;
  return { kind: 'partial', summary, reasons, asOf };
}

function describeWhole({ source, topic, asOf, existedBy, isRestored, deletedAfter, orderers }: Facts, span: number) {
  const latest = time(existedBy!);
  const since = isRestored ? " since the cluster's restore from backups," : '';
  const apart = deletedAfter ? `, apart from messages that were older than ${duration(deletedAfter)} at ${latest}` : '';
  let line = `The ${source} is the whole topic ${topicName(topic)}${since} as of ${time(asOf!)}${apart}.`;
  if (span > skewMaxMs) line += ` It may also have later messages, up to ${latest}.`;
  // O10: a quorum of any charter can sign a second list, so the reader must know whose word this one is.
  const names = orderers?.map(({ key, name }) => name === undefined ? key.slice(0, 16) : topicName(name));
  if (names) line += ` Its order rests on ${names.join(', ')}.`;
  return line;
}

export function invalid(error: BftError): Verdict {
  return { kind: 'invalid', summary: `The file is invalid. ${error.message}`, reasons: [], error };
}
