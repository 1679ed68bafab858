import { equal, isTopic, noBytes, textOf } from './bytes.js';
import { BftError } from './errors.js';

/** Reads the fields of one value. `what` names the value in errors, such as "A certificate". */
export class Reader {
  at = 0;

  constructor(readonly data: Uint8Array, private readonly what: string) {}

  get left(): number {
    return this.data.length - this.at;
  }

  require(condition: unknown, problem: string): void {
    if (!condition) throw new BftError('malformed', `${this.what} is malformed: ${problem}.`);
  }

  end(): void {
    this.require(this.left === 0, 'it has trailing bytes');
  }

  bytes(length: number): Uint8Array {
    if (length === 0) return noBytes;
    this.require(length > 0 && length <= this.left, 'a field does not fit into it');
    this.at += length;
    return this.data.subarray(this.at - length, this.at);
  }

  since(start: number): Uint8Array {
    return this.data.subarray(start, this.at);
  }

  u8(): number {
    this.require(this.at < this.data.length, 'a field does not fit into it');
    return this.data[this.at++]!;
  }

  u16(): number {
    return this.u8() + this.u8() * 0x100;
  }

  u32(): number {
    return this.u16() + this.u16() * 0x10000;
  }

  u64(): bigint {
    return BigInt(this.u32()) + (BigInt(this.u32()) << 32n);
  }

  sequence(): bigint {
    const value = this.u64();
    this.require(value < 1n << 62n, 'a sequence or counter is too large');
    return value;
  }

  varint(): number {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = this.u8();
      this.require(shift < 28 && (shift === 0 || byte !== 0), 'a number is too long');
      value |= (byte & 127) << shift;
      if (byte < 128) return value;
    }
  }

  /** A digest or a key, in hexadecimal. */
  id(): string {
    return this.bytes(32).toHex();
  }

  tag(expected: Uint8Array): void {
    this.require(equal(this.bytes(16), expected), 'it has another tag or version');
  }

  text(length: number): string {
    const text = textOf(this.bytes(length));
    this.require(text !== undefined, 'a text is not UTF-8');
    return text!;
  }

  topic(length = this.u16()): string {
    const topic = this.text(length);
    this.require(isTopic(topic), 'its topic is not a valid name');
    return topic;
  }

  path(lengthMax: number): Uint8Array[] {
    const length = this.u8();
    this.require(length <= lengthMax, 'a Merkle path is too long');
    return Array.from({ length }, () => this.bytes(32));
  }
}
