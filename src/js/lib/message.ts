import type { Reader } from './reader.js';

export interface Header {
  name: string;
  value: Uint8Array;
}

interface Fields {
  /** The message's place in its batch, from 0. */
  position: number;
  subject: string;
  key: Uint8Array;
  contentType: string;
  headers: Header[];
}

export interface PlainMessage extends Fields {
  kind: 'plain';
  payload: Uint8Array;
}

/** A ciphertext, or a part or the manifest of a large message. It has no `payload`, so none is shown by mistake. */
export interface OpaqueMessage extends Fields {
  kind: 'encrypted' | 'large';
  raw: Uint8Array;
}

/** A certified message that its publisher encoded wrongly. It still takes its position (R1). */
export interface UnreadableMessage {
  kind: 'unreadable';
  position: number;
  reason: string;
}

export type Message = PlainMessage | OpaqueMessage | UnreadableMessage;

export function readMessage(reader: Reader, position: number, subject: string): Message {
  const length = reader.varint();
  const end = reader.at + length;
  reader.require(reader.u8() === 1, 'a message has an unknown version');
  const key = reader.bytes(reader.varint());
  const contentType = reader.text(reader.varint());
  const headerCount = reader.varint();
  reader.require(headerCount <= 64, 'a message has too many headers');
  const headers: Header[] = [];
  let kind: 'plain' | OpaqueMessage['kind'] = 'plain';
  while (headers.length < headerCount) {
    const name = reader.text(reader.varint());
    headers.push({ name, value: reader.bytes(reader.varint()) });
    if (name === 'bft-seal') kind = 'encrypted';
    if (kind === 'plain' && (name === 'bft-transfer' || name === 'bft-part')) kind = 'large';
  }
  const payload = reader.bytes(end - reader.at);
  if (kind === 'plain') return { kind, position, subject, key, contentType, headers, payload };
  return { kind, position, subject, key, contentType, headers, raw: payload };
}
