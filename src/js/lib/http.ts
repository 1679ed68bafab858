import { isTopic } from './bytes.js';
import { BftError, check, reasonOf } from './errors.js';
import { piecesOf } from './input.js';

export interface HttpOptions {
  /** Sent with each request, such as Authorization. Every relay in the list gets them. */
  headers?: Record<string, string>;
  signal?: AbortSignal;
}

/** A gateway answered with an error. Nothing in its answer is proven. */
export class HttpError extends BftError {
  constructor(readonly status: number, detail: string) {
    super('relay', `The gateway answered with the status ${status}. ${detail}`.trim());
  }
}

export function baseUrl(address: string): string {
  check(/^https?:\/\/[^?#@]+$/i.test(address) && URL.canParse(address), 'settings',
    "A gateway's address must look like https://relay.example, without a query or a password.");
  return address.replace(/\/$/, '');
}

export function topicPath(topic: string): string {
  // URLs drop the segments . and .. even if they are escaped.
  check(isTopic(topic) && topic !== '.' && topic !== '..', 'settings', 'The topic is not a valid name.');
  // Apache refuses %2F, so slashes stay, unless a URL or a proxy would drop a segment.
  const segments = topic.split('/');
  const isPlain = segments.every(segment => !['', '.', '..'].includes(segment));
  return segments.map(encodeURIComponent).join(isPlain ? '/' : '%2F');
}

export function positive(value: number | undefined, standard: number, name: string): number {
  check(value === undefined || (value > 0 && value < 2 ** 31), 'settings', `${name} must be from 1 to 2,147,483,647.`);
  return value ?? standard;
}

/** The body of a successful answer. Redirects are refused, so that a relay cannot aim requests at other hosts. */
export async function* request(url: string, init: RequestInit): AsyncGenerator<Uint8Array, void> {
  try {
    const response = await fetch(url, { ...init, redirect: 'manual', cache: 'no-store' });
    const pieces = piecesOf(response.body ?? new Uint8Array());
    if (!response.ok) {
      const detail = await jsonField(pieces, 'detail', 4096).catch(() => '');
      throw new HttpError(response.status, detail.replace(/\p{C}/gu, ' '));
    }
    yield* pieces;
  } catch (cause) {
    if (cause instanceof BftError) throw cause;
    const reason = reasonOf((cause as Error | undefined)?.cause ?? cause);
    throw new BftError('relay', `The connection to the gateway failed: ${reason}`, { cause });
  }
}

export async function jsonField(body: AsyncIterable<Uint8Array>, name: string, bytesMax: number): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  for await (const piece of body) {
    check(text.length + piece.length <= bytesMax, 'too-large', "The gateway's answer is too large.");
    text += decoder.decode(piece, { stream: true });
  }
  let value: unknown;
  try {
    value = (JSON.parse(text) as Record<string, unknown> | null)?.[name];
  } catch {
    throw new BftError('malformed', "The gateway's answer is not JSON.");
  }
  check(typeof value === 'string', 'malformed', `The gateway's answer has no ${name}.`);
  return value;
}
