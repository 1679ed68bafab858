import { Reader } from './reader.js';

function readLength(reader: Reader, nibble: number): number {
  let length = nibble;
  for (let more = nibble === 15; more;) {
    const byte = reader.u8();
    length += byte;
    more = byte === 255;
  }
  return length;
}

/** Decodes one LZ4 block. It is strict, because all readers must see the same messages (R1). */
export function decompress(block: Uint8Array, length: number): Uint8Array {
  const reader = new Reader(block, 'A compressed chunk');
  const output = new Uint8Array(length);
  for (let at = 0; ;) {
    const token = reader.u8();
    const literals = readLength(reader, token >> 4);
    reader.require(literals <= length - at, 'it is longer than it says');
    for (const end = at + literals; at < end; at++) output[at] = reader.u8();
    if (reader.left === 0) {
      reader.require(at === length, 'it is shorter than it says');
      return output;
    }
    const offset = reader.u16();
    const end = at + readLength(reader, token & 15) + 4;
    reader.require(offset > 0 && offset <= at, 'a match lies outside it');
    reader.require(at <= length - 12 && end <= length - 5, 'a match is too close to its end');
    // A match may overlap what it writes.
    for (; at < end; at++) output[at] = output[at - offset]!;
  }
}
