import { isExport, readExport, readReceipts, textOf } from 'bft-verifier';

export async function collect(events, isLast = () => false) {
  const all = [];
  for await (const event of events) {
    all.push(event);
    if (await isLast(event)) break;
  }
  return all;
}

/** Verifies an export or a file of receipts. */
export async function verify(cluster, bytes, options) {
  const events = isExport(bytes) ? await collect(readExport(cluster, bytes, options)) : undefined;
  const batches = events?.flatMap(event => event.batch ?? []) ?? await collect(readReceipts(cluster, bytes, options));
  return { batches, messages: batches.flatMap(batch => batch.messages), report: events?.at(-1).report };
}

/** Events as short words: a batch's payloads, a problem's code, or else the kind. */
export function words(events) {
  return events.flatMap(event =>
    event.batch?.messages.map(it => textOf(it.payload)) ?? event.error?.code ?? event.kind);
}
