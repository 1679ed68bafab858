import { BftError, type ErrorCode } from './errors.js';

const encoder = new TextEncoder();
// The default decoder replaces bad bytes and drops a byte order mark, so different bytes would give the same text.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export const noBytes: Uint8Array = new Uint8Array(0);

export function utf8(text: string): Uint8Array {
  return encoder.encode(text);
}

/** The text that these bytes encode, or undefined if they are not UTF-8. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return bytes.length === 0 ? '' : decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

export function fromHex(text: string): Uint8Array {
  return Uint8Array.fromHex(text);
}

export function base64url(bytes: Uint8Array): string {
  return bytes.toBase64({ alphabet: 'base64url', omitPadding: true });
}

/** Reads both alphabets of base64. */
export function fromBase64(text: string, code: ErrorCode, what: string): Uint8Array {
  try {
    return Uint8Array.fromBase64(text.replaceAll('-', '+').replaceAll('_', '/'));
  } catch {
    throw new BftError(code, `${what} is not valid base64.`);
  }
}

export function equal(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

export function concat(parts: readonly ArrayLike<number>[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

export function u32(value: number): number[] {
  return [value & 255, (value >>> 8) & 255, (value >>> 16) & 255, value >>> 24];
}

export function u64(value: bigint): number[] {
  return [...u32(Number(value & 0xffffffffn)), ...u32(Number(value >> 32n))];
}

export function tag(name: string, version = 1): Uint8Array {
  return utf8(name.padEnd(15, '\0') + String.fromCharCode(version));
}

export function isTopic(text: string): boolean {
  return text !== '' && utf8(text).length <= 255 && !/[\p{Cc}\p{Cs}]/u.test(text);
}

export function topicBytes(topic: string): Uint8Array {
  const bytes = utf8(topic);
  return concat([[bytes.length, 0], bytes]);
}
