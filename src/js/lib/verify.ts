import { type Batch, type FileExpectations, unexpectedPublisher } from './batch.js';
import { concat } from './bytes.js';
import type { Cluster } from './cluster.js';
import { BftError } from './errors.js';
import { type ExportReport, readExport } from './export.js';
import { piecesOf, type Source } from './input.js';
import { readReceipts, type Receipt } from './receipt.js';
import { isExport } from './records.js';
import { invalid, type Verdict } from './verdict.js';
import { count, topicName } from './words.js';

export interface VerifyOptions extends FileExpectations {
  /** Gets each batch of an export that is certified and expected. The file may still turn out to be invalid. */
  onBatch?: (batch: Batch) => void;
  /** The same for each receipt. */
  onReceipt?: (receipt: Receipt) => void;
}

export interface FileVerdict extends Verdict {
  /** The details of a whole or partial export. */
  report?: ExportReport;
}

/** H4: gives the verdict on an export or a file of receipts. A bad file gets a verdict, and causes no exception. */
export async function verify(cluster: Cluster, source: Source, options: VerifyOptions = {}): Promise<FileVerdict> {
  const pieces = piecesOf(source);
  try {
    const { start, all } = await peek(pieces, 8);
    return await (isExport(start) ? verifyExport : verifyReceipts)(cluster, all, options);
  } catch (error) {
    // Wrong settings say nothing about the file. Nor does a failure of the platform, which is an error's cause.
    if (!(error instanceof BftError) || error.code === 'settings' || error.cause) throw error;
    return invalid(error);
  } finally {
    await pieces.return();
  }
}

async function peek(pieces: AsyncGenerator<Uint8Array, void>, length: number) {
  let start: Uint8Array = new Uint8Array();
  let last: Uint8Array = start;
  while (start.length < length) {
    const next = await pieces.next();
    if (next.done) break;
    last = next.value.subarray(length - start.length);
    start = concat([start, next.value.subarray(0, length - start.length)]);
  }
  async function* all() {
    yield start;
    yield last;
    yield* pieces;
  }
  return { start, all: all() };
}

async function verifyExport(cluster: Cluster, source: Source, options: VerifyOptions): Promise<FileVerdict> {
  let report: ExportReport | undefined;
  for await (const event of readExport(cluster, source, options)) {
    if (event.kind === 'unexpected') throw unexpectedPublisher(event.publisher);
    if (event.kind === 'batch') options.onBatch?.(event.batch);
    else report = event.report;
  }
  return { ...report!.verdict, report };
}

async function verifyReceipts(cluster: Cluster, source: Source, options: VerifyOptions): Promise<FileVerdict> {
  const topics = new Set<string>();
  let messages = 0;
  let hasHeads = true;
  for await (const receipt of readReceipts(cluster, source, options)) {
    topics.add(receipt.topic);
    messages += receipt.messages.length;
    if (!receipt.timestamp) hasHeads = false;
    options.onReceipt?.(receipt);
  }
  const where = topics.size === 1 ? `the topic ${topicName([...topics][0]!)}` : count(topics.size, 'topic');
  const doubt = hasHeads ? ''
    : ` Without a timestamp, it does not show that other readers ever get ${messages === 1 ? 'it' : 'them'}.`;
  const summary = `Valid receipt for ${count(messages, 'message')} in ${where}.${doubt}`;
  return { kind: 'valid', summary, reasons: [] };
}
