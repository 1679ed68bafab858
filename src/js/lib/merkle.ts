import { concat } from './bytes.js';
import { check } from './errors.js';

async function sha256(parts: ArrayLike<number>[]): Promise<Uint8Array> {
  return new Uint8Array(await crypto.subtle.digest('SHA-256', concat(parts) as BufferSource));
}

export async function digestOf(...parts: ArrayLike<number>[]): Promise<string> {
  return (await sha256(parts)).toHex();
}

export function leafHash(leaf: Uint8Array): Promise<Uint8Array> {
  return sha256([[0], leaf]);
}

function nodeHash(left: Uint8Array, right: Uint8Array): Promise<Uint8Array> {
  return sha256([[1], left, right]);
}

/** WebCrypto is faster with many calls under way, but each of them holds memory. */
export async function inGroups<T>(count: number, make: (index: number) => T | Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let first = 0; first < count; first += 256) {
    const length = Math.min(256, count - first);
    results.push(...await Promise.all(Array.from({ length }, async (_, i) => make(first + i))));
  }
  return results;
}

/** A tree of RFC 6962. It keeps its nodes, because the next head's list mostly has the same leaves. */
export class Tree {
  private levels: Uint8Array[][] = [];

  async root(leafHashes: Uint8Array[]): Promise<string> {
    if (leafHashes.length === 0) return digestOf();
    const levels = [leafHashes];
    for (let level = leafHashes; level.length > 1; level = levels.at(-1)!) {
      const old = this.levels[levels.length - 1] ?? [];
      const oldParents = this.levels[levels.length] ?? [];
      levels.push(await inGroups(Math.ceil(level.length / 2), i => {
        const left = level[2 * i]!;
        const right = level[2 * i + 1];
        if (!right) return left;
        return left === old[2 * i] && right === old[2 * i + 1] ? oldParents[i]! : nodeHash(left, right);
      }));
    }
    this.levels = levels;
    return levels.at(-1)![0]!.toHex();
  }
}

export async function rootOfPath(leaf: Uint8Array, index: number, count: number, path: Uint8Array[]) {
  check(index < count, 'malformed', 'A leaf lies outside its Merkle tree.');
  let hash = await leafHash(leaf);
  let used = 0;
  for (let at = index, last = count - 1; last > 0; at >>>= 1, last >>>= 1) {
    if (at === last && at % 2 === 0) continue;
    const sibling = path[used++];
    check(sibling, 'malformed', 'A Merkle path is too short.');
    hash = await (at % 2 === 0 ? nodeHash(hash, sibling) : nodeHash(sibling, hash));
  }
  check(used === path.length, 'malformed', 'A Merkle path is too long.');
  return hash;
}
