import { noBytes } from './bytes.js';
import { check } from './errors.js';

/** Bytes in memory, a browser's File, the body of a response, or a stream of Node. */
export type Source = Uint8Array | ArrayBuffer | Blob | ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;

function bytesOf(piece: Uint8Array): Uint8Array {
  check(ArrayBuffer.isView(piece), 'settings', 'The stream must give bytes, and not text.');
  return piece;
}

export async function* piecesOf(source: Source): AsyncGenerator<Uint8Array, void> {
  check(typeof source === 'object' && source !== null, 'settings', 'Pass bytes, a Blob or a stream of bytes.');
  if (ArrayBuffer.isView(source)) {
    yield source;
  } else if (source instanceof ArrayBuffer) {
    yield new Uint8Array(source);
  } else if (source instanceof Blob) {
    yield* piecesOf(source.stream());
  } else if ('getReader' in source) {
    // Not every browser can iterate over a stream.
    const reader = source.getReader();
    try {
      for (let next = await reader.read(); !next.done; next = await reader.read()) yield bytesOf(next.value);
    } finally {
      await reader.cancel().catch(() => undefined);
    }
  } else {
    for await (const piece of source) yield bytesOf(piece);
  }
}

/** Takes exact numbers of bytes from a source. They are copies, so nobody can change them during verification. */
export class Input {
  private readonly pieces: AsyncGenerator<Uint8Array, void>;
  private piece = noBytes;

  constructor(source: Source) {
    this.pieces = piecesOf(source);
  }

  async atEnd(): Promise<boolean> {
    while (this.piece.length === 0) {
      const next = await this.pieces.next();
      if (next.done) return true;
      this.piece = next.value;
    }
    return false;
  }

  /** The caller has checked `length` against a limit. */
  async take(length: number, onProgress?: (taken: number) => void): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    for (let taken = 0; taken < length;) {
      check(this.piece.length > 0 || !await this.atEnd(), 'truncated', 'The data ends too early.');
      const part = this.piece.subarray(0, length - taken);
      bytes.set(part, taken);
      taken += part.length;
      this.piece = this.piece.subarray(part.length);
      onProgress?.(taken);
    }
    return bytes;
  }

  async close(): Promise<void> {
    await this.pieces.return();
  }
}
