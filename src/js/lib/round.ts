import type { Chain } from './chain.js';
import type { Cluster, Witness } from './cluster.js';
import { check } from './errors.js';
import { type Entry, entryBytes, forEver, type Head, noOrder, readEntry, readHead, streamsMax } from './head.js';
import { inGroups, leafHash, Tree } from './merkle.js';
import { Reader } from './reader.js';

/** The witnesses' promise to delete nothing of the streams whose incarnation counter is at least `fromCounter`. */
export interface Promised {
  fromCounter: bigint;
  /** How long each message stays. Infinity means for ever. */
  seconds: number;
}

/** A stream with its credible floor and end, and with each head's own entry. */
export interface ListedStream extends Omit<Entry, 'digest'> {
  /** The end that f + 1 entries reach. Unlike `end`, it does not count purges, so it shows what existed (H3). */
  namedEnd: bigint;
  /** The age in seconds of what is deleted, as f + 1 heads with that floor state it. */
  deletedAge: bigint;
  entries: (Entry | undefined)[];
}

/** What the heads of n − f witnesses say together. `complete` is only the sender's claim. */
export interface Round {
  complete: boolean;
  epoch: number;
  members: number;
  faults: number;
  heads: Head[];
  witnesses: Witness[];
  earliest: number;
  latest: number;
  purgeCounter: bigint;
  promised: Promised | undefined;
  /** What all the heads say about the topic's orders, unless they differ (O12). */
  order: string | undefined;
  /** The order's id, or `severalOrders`, if f + 1 heads state the same. A correct witness is among them. */
  credibleOrder: string | undefined;
  streams: Map<string, ListedStream>;
}

export function purges(purgeCounter: bigint, incarnationCounter: bigint): boolean {
  return purgeCounter !== 0n && purgeCounter >= incarnationCounter;
}

function ascending(values: bigint[]): bigint[] {
  return values.sort((a, b) => Number(a - b));
}

/** The highest value that f + 1 heads reach, and so at least one correct witness. */
function credible(values: bigint[], faults: number): bigint {
  return ascending(values).at(-1 - faults)!;
}

/** The lowest slot at or below which n − f heads end the stream. */
export function lacksFrom({ streams, heads, members, faults }: Round, stream: string): bigint {
  const entries = streams.get(stream)?.entries ?? [];
  return ascending(heads.map((_, i) => entries[i]?.end ?? 0n))[members - faults - 1]!;
}

function promiseOf(heads: Head[], faults: number): Promised | undefined {
  const age = credible(heads.map(head => head.promisedAge), faults);
  if (age === 0n) return undefined;
  const counters = heads.filter(head => head.promisedAge !== 0n).map(head => head.promisedCounter);
  return { fromCounter: ascending(counters)[faults]!, seconds: age === forEver ? Infinity : Number(age) };
}

function credibleOrderOf(heads: Head[], faults: number): string | undefined {
  const stated = heads.map(head => head.order).filter(order => order !== undefined && order !== noOrder);
  return stated.find(order => stated.filter(other => other === order).length > faults);
}

/** Turns entries and heads into rounds. The list of entries lasts from one head and round to the next. */
export class RoundReader {
  private readonly list = new Map<string, Entry & { hash: Uint8Array }>();
  private readonly tree = new Tree();
  private heads: Head[] = [];
  private streams = new Map<string, ListedStream>();
  isOpen = false;

  constructor(private readonly cluster: Cluster, private readonly topic: string) {}

  async addEntries(content: Uint8Array): Promise<void> {
    this.isOpen = true;
    check(content.length > 0 && content.length % entryBytes === 0, 'malformed', 'A list of streams is malformed.');
    const entries = await inGroups(content.length / entryBytes, async i => {
      const bytes = content.subarray(i * entryBytes, (i + 1) * entryBytes);
      return { ...await readEntry(this.cluster, this.topic, bytes), hash: await leafHash(bytes) };
    });
    for (const entry of entries) {
      if (entry.end === 0n) this.list.delete(entry.stream);
      else this.list.set(entry.stream, entry);
      check(this.list.size <= streamsMax, 'too-large', 'A list has too many streams.');
    }
  }

  async addHead(chain: Chain, content: Uint8Array): Promise<void> {
    this.isOpen = true;
    const reader = new Reader(content, 'A head');
    const previous = this.heads.at(-1);
    const head = await readHead(this.cluster, chain, this.topic, reader, previous);
    reader.end();
    check(!previous || previous.nonce === head.nonce, 'altered', 'Heads of different rounds stand together.');
    const entries = [...this.list.keys()].sort().map(stream => this.list.get(stream)!);
    check(head.streamCount === entries.length && head.root === await this.tree.root(entries.map(entry => entry.hash)),
      'altered', `The list of streams is not the one that witness ${head.witness} signed.`);
    for (const entry of entries) {
      const { stream, publisher, counter } = entry;
      const listed = this.streams.get(stream)
        ?? { stream, publisher, counter, floor: 0n, end: 0n, namedEnd: 0n, deletedAge: 0n, entries: [] };
      listed.entries[this.heads.length] = entry;
      this.streams.set(stream, listed);
    }
    this.heads.push(head);
  }

  finish(chain: Chain, content: Uint8Array): Round {
    const { heads, streams } = this;
    check(content.length === 1 && content[0]! <= 1, 'malformed', 'The end of a round of heads is malformed.');
    const { epoch, faults, keys } = chain.committee(heads[0]?.epoch ?? 0);
    check(heads.length >= keys.size - faults, 'incomplete', 'A round has the heads of too few witnesses.');
    for (const listed of streams.values()) {
      const { entries, counter } = listed;
      // H2: otherwise one head from after a purge and a liar's would hide both the stream and the purge.
      const ends = heads.map((head, i) => purges(head.purgeCounter, counter) ? forEver : entries[i]?.end ?? 0n);
      listed.end = credible(ends, faults);
      listed.namedEnd = credible(heads.map((_, i) => entries[i]?.end ?? 0n), faults);
      listed.floor = credible(heads.map((_, i) => entries[i]?.floor ?? 0n), faults);
      const ages = heads.map((head, i) => (entries[i]?.floor ?? 0n) >= listed.floor ? head.deletedAge : 0n);
      listed.deletedAge = credible(ages, faults);
    }
    this.heads = [];
    this.streams = new Map();
    this.isOpen = false;
    return {
      complete: content[0] === 1, epoch, members: keys.size, faults, heads, streams,
      witnesses: heads.map(head => this.cluster.witness(head.witness, epoch, chain)),
      earliest: Math.min(...heads.map(head => head.time)),
      latest: Math.max(...heads.map(head => head.time)),
      purgeCounter: credible(heads.map(head => head.purgeCounter), faults),
      promised: promiseOf(heads, faults),
      order: heads.every(({ order }) => order === heads[0]!.order) ? heads[0]!.order : undefined,
      credibleOrder: credibleOrderOf(heads, faults),
    };
  }
}
