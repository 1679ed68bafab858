import { type Expectations, publisherFilter } from './batch.js';
import { equal, fromBase64, textOf, utf8 } from './bytes.js';
import type { Cluster } from './cluster.js';
import { check } from './errors.js';
import { baseUrl, type HttpOptions, jsonField, positive, request, topicPath } from './http.js';
import { type Receipt, receiptBytesMax, verifyReceipt } from './receipt.js';

export interface PublishOptions extends Expectations, HttpOptions {
  gateway: string;
  subject?: string;
  contentType?: string;
  /** After an error the message may still be delivered, so repeat it with the same id. The default is a random one. */
  id?: string;
  /** The default is 60 s. */
  timeoutMs?: number;
}

export interface Published {
  receipt: Receipt;
  /** The receipt as a file for any verifier. */
  bytes: Uint8Array;
}

/** Publishes with the gateway's key, and returns only when a receipt proves that this very message is certified. */
export async function publish(
  cluster: Cluster, topic: string, payload: Uint8Array | string, options: PublishOptions,
): Promise<Published> {
  // Without an id, the gateway could answer with the receipt of an earlier message that has the same payload.
  const { subject = '', contentType, id = crypto.randomUUID() } = options;
  const isExpected = publisherFilter(options);
  check(typeof payload === 'string' || payload instanceof Uint8Array, 'settings', 'The payload must be text or bytes.');
  check(/^[!-~]{1,255}$/.test(id), 'settings', 'The id must have 1 to 255 ASCII characters, and no spaces.');
  const body = typeof payload === 'string' ? utf8(payload) : new Uint8Array(payload);
  check(body.length <= cluster.limits.messageBytesMax, 'too-large', 'The message exceeds the limit of the cluster.');
  const headers = new Headers(options.headers);
  headers.set('Idempotency-Key', id);
  if (contentType !== undefined) headers.set('Content-Type', contentType);
  const query = subject === '' ? '' : `&subject=${encodeURIComponent(subject)}`;
  const url = `${baseUrl(options.gateway)}/topics/${topicPath(topic)}?receipt${query}`;
  const bytes = await fetchReceipt(url, { method: 'POST', headers, body: body as BodyInit }, options);

  const receipt = await verifyReceipt(cluster, bytes);
  const isOurs = receipt.messages.some(message => message.kind === 'plain'
    && message.subject === subject && equal(message.payload, body)
    && (contentType === undefined || message.contentType === contentType)
    && message.headers.some(header => header.name === 'bft-id' && isId(textOf(header.value), id)));
  check(receipt.topic === topic && isOurs, 'unexpected', "The gateway's receipt is for another message.");
  check(isExpected(receipt.publisher), 'unexpected', `The publisher ${receipt.publisher} is not an expected one.`);
  check(receipt.epoch >= cluster.epoch, 'stale', "A retired committee has signed the gateway's receipt.");
  return { receipt, bytes };
}

/** A gateway with users puts the user's name and a colon before the id. */
function isId(certified: string | undefined, id: string) {
  return certified === id || certified?.slice(certified.indexOf(':') + 1) === id;
}

async function fetchReceipt(url: string, init: RequestInit, { signal, timeoutMs }: PublishOptions) {
  signal?.throwIfAborted();
  const call = new AbortController();
  const abort = () => call.abort();
  const timer = setTimeout(abort, positive(timeoutMs, 60_000, 'timeoutMs'));
  signal?.addEventListener('abort', abort);
  try {
    const text = await jsonField(request(url, { ...init, signal: call.signal }), 'receipt', 1.5 * receiptBytesMax);
    return fromBase64(text, 'malformed', "The gateway's receipt");
  } catch (error) {
    signal?.throwIfAborted();
    check(!call.signal.aborted, 'stalled', 'The gateway did not answer in time. The message may still be delivered.');
    throw error;
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
  }
}
