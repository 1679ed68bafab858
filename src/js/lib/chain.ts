import { concat, equal, fromHex, noBytes, tag, u32 } from './bytes.js';
import { isSigned } from './ed25519.js';
import { check } from './errors.js';
import { digestOf } from './merkle.js';
import { Reader } from './reader.js';

export const chainBytesMax = 256 * 1024;
const changeTag = tag('bft.change');
const restoreTag = tag('bft.restore');
const voteTag = tag('bft.vote');
const confirmation = 2;
const countersPerEra = 1n << 44n;

/** The witnesses of one epoch, with their keys by index. The digest is its change's, or else the cluster id. */
export class Committee {
  readonly faults: number;
  readonly quorum: number;

  constructor(
    readonly epoch: number, readonly digest: string, readonly keys: ReadonlyMap<number, string>,
    readonly isRestore = false,
  ) {
    this.faults = Math.floor((keys.size - 1) / 3);
    this.quorum = Math.floor((keys.size + this.faults) / 2) + 1;
  }

  async verify(witness: number, statement: Uint8Array, signature: Uint8Array, what: string): Promise<void> {
    const key = this.keys.get(witness);
    check(key, 'altered', `${what} names witness ${witness}, which is no member in epoch ${this.epoch}.`);
    check(await isSigned(key, statement, signature), 'altered', `${what} has a false signature of witness ${witness}.`);
  }
}

/** The verified committees from epoch 0 on (E1). A chain never changes. */
export class Chain {
  /** The epochs that began with a restore from backups. Each begins an era. */
  readonly restores: readonly number[];
  /** The lowest incarnation counter of the present era. */
  readonly eraStart: bigint;

  constructor(readonly committees: readonly Committee[], readonly bytes: Uint8Array = noBytes) {
    this.restores = committees.filter(committee => committee.isRestore).map(committee => committee.epoch);
    this.eraStart = BigInt(this.restores.length) * countersPerEra;
  }

  get epoch(): number {
    return this.committees.length - 1;
  }

  /** A restore may have lost any part of a stream with this incarnation counter. */
  isClosed(counter: bigint): boolean {
    return counter < this.eraStart;
  }

  isInPresentEra(epoch: number): boolean {
    return epoch >= (this.restores.at(-1) ?? 0);
  }

  committee(epoch: number): Committee {
    const committee = this.committees[epoch];
    check(committee, 'altered', `A signature is of epoch ${epoch}, but the chain of committees ends at ${this.epoch}.`);
    return committee;
  }

  /** The longer of this chain and the encoded one, which must agree as far as both go. */
  async extend(bytes: Uint8Array): Promise<Chain> {
    check(bytes.length <= chainBytesMax, 'too-large', 'The chain of committees is larger than 256 KiB.');
    if (equal(bytes, this.bytes)) return this;
    const reader = new Reader(bytes, 'The chain of committees');
    const committees = [this.committee(0)];
    let knownBytes = 0;
    while (reader.left > 0) {
      const next = await readChange(reader, committees);
      const votes = readVotes(reader);
      const known = this.committees[next.epoch];
      if (known?.digest === next.digest) {
        knownBytes = reader.at;
      } else {
        // The votes come first, because a fork ends a subscription and no relay may cause that without keys.
        await verifyVotes(votes, committees, next);
        check(!known, 'fork', 'The chain of committees contradicts the known one. Retired keys may have been stolen.');
      }
      committees.push(next);
    }
    if (committees.length <= this.committees.length) return this;
    return new Chain(committees, concat([this.bytes, bytes.subarray(knownBytes)]));
  }
}

async function readChange(reader: Reader, earlier: Committee[]): Promise<Committee> {
  const previous = earlier.at(-1)!;
  const start = reader.at;
  const isRestore = equal(reader.data.subarray(start, start + restoreTag.length), restoreTag);
  reader.tag(isRestore ? restoreTag : changeTag);
  check(reader.id() === earlier[0]!.digest, 'wrong-cluster', 'The chain of committees is of another cluster.');
  reader.require(reader.u32() === earlier.length && reader.id() === previous.digest, 'a change is out of order');
  const keys = isRestore ? previous.keys : readMembers(reader, earlier);
  return new Committee(earlier.length, await digestOf(reader.since(start)), keys, isRestore);
}

function readMembers(reader: Reader, earlier: Committee[]): Map<number, string> {
  const previous = earlier.at(-1)!;
  const count = reader.u8();
  reader.require(count >= 4, 'a committee has fewer than four members');
  const usedKeys = new Set(earlier.flatMap(committee => [...committee.keys.values()]));
  const keys = new Map<number, string>();
  for (let last = -1; keys.size < count;) {
    const index = reader.u8();
    const key = reader.id();
    reader.require(index > last && index < 64, 'the members are out of order');
    reader.require(previous.keys.has(index) || !earlier.some(old => old.keys.has(index)), 'an index returns');
    reader.require(previous.keys.get(index) === key || !usedKeys.has(key), 'a key is used again');
    // Only those who connect need the pin and the address.
    reader.bytes(32);
    reader.require(reader.bytes(reader.u8()).every(byte => byte < 128), 'an address is not ASCII');
    keys.set(index, key);
    usedKeys.add(key);
    last = index;
  }
  return keys;
}

function readVotes(reader: Reader) {
  const kind = reader.u8();
  const attempt = reader.u32();
  reader.require(kind >= 1 && kind <= 3 && attempt > 0, 'its votes have no valid kind or attempt');
  const list = Array.from({ length: reader.u8() }, () => ({ voter: reader.u8(), signature: reader.bytes(64) }));
  const isInOrder = list.every(({ voter }, i) => voter < 64 && voter > (list[i - 1]?.voter ?? -1));
  reader.require(isInOrder, 'its votes are repeated or out of order');
  return { kind, attempt, list };
}

async function verifyVotes(votes: ReturnType<typeof readVotes>, earlier: Committee[], next: Committee): Promise<void> {
  const voters = earlier.at(-1)!;
  const what = next.isRestore ? 'restore from backups' : 'change of committee';
  check(votes.kind === confirmation && votes.list.length >= voters.quorum, 'altered',
    `Fewer than a quorum have confirmed a ${what}.`);
  const prefix = concat([voteTag, fromHex(earlier[0]!.digest), fromHex(next.digest), u32(votes.attempt)]);
  await Promise.all(votes.list.map(({ voter, signature }) =>
    voters.verify(voter, concat([prefix, [voter, confirmation]]), signature, `A ${what}`)));
}
