// The proofs of positions in an ordered topic (O10). An admin's genesis names the first orderers, each replacement is
// signed by the orderers before it, and the last of them sign the cut that gives the batch its position.
import { concat, fromHex, tag } from './bytes.js';
import type { Cluster } from './cluster.js';
import type { Names } from './directory.js';
import { isSigned } from './ed25519.js';
import { BftError, check } from './errors.js';
import { digestOf } from './merkle.js';
import type { Reader } from './reader.js';
import { normalKey } from './settings.js';
import { readIncarnation, type Statement } from './statement.js';

/** The longest well-formed proof is shorter than this. */
export const orderProofBytesMax = 256 * 1024;
const genesisTag = tag('bft.order');
const voteTag = tag('bft.ordervote');
const commit = 2;
const approve = 3;
const orderersMax = 16;

export interface Order {
  /** It stays the same when the orderers are replaced. */
  id: string;
  /** The key that has begun the order. */
  admin: string;
  /** A quorum of these keys has signed the position. */
  orderers: string[];
  /** How often the orderers had been replaced before that. */
  replacements: number;
}

type Votes = ReturnType<typeof readVotes>;
export type Cut = Awaited<ReturnType<typeof readVotedCut>>;

export interface OrderProof {
  order: Order;
  /** The orderers of each charter so far. */
  charters: string[][];
  replacements: Cut[];
  cut: Cut;
}

function readList<T>(reader: Reader, count: number, min: number, max: number, read: () => T): T[] {
  reader.require(count >= min && count <= max, 'a list of its order is empty or too long');
  return Array.from({ length: count }, read);
}

export function readCharter(reader: Reader): string[] {
  reader.sequence(); // the serial number
  const keys = readList(reader, reader.u8(), 1, orderersMax, () => reader.id());
  reader.require(new Set(keys).size === keys.length, 'it names an orderer twice');
  return keys;
}

function readVotes(reader: Reader, kind: number) {
  const start = reader.at;
  reader.require(reader.u8() === kind, 'a vote is of the wrong kind');
  const charter = reader.u8();
  reader.sequence(); // the term
  const fields = { charter, height: reader.sequence(), subject: reader.id(), anchor: reader.id() };
  const signed = reader.since(start);
  const signers = readList(reader, reader.u8(), 1, orderersMax,
    () => ({ index: reader.u8(), signature: reader.bytes(64) }));
  reader.require(signers.every(({ index }, i) => i === 0 || index > signers[i - 1]!.index),
    'its orderers are repeated or out of order');
  return { ...fields, signed, signers };
}

function readRun(reader: Reader) {
  const publisher = reader.id();
  const run = { publisher, incarnation: readIncarnation(reader), first: reader.sequence(), end: reader.sequence() };
  reader.require(run.first < run.end, 'a run is empty');
  return run;
}

async function readVotedCut(reader: Reader, earlierCharters: number) {
  const start = reader.at;
  const height = reader.sequence();
  const previous = reader.id();
  const first = reader.sequence();
  const purgeCounter = reader.u64();
  reader.sequence(); // the frontier's number of streams
  const frontier = { slots: reader.sequence(), eraStart: reader.u64(), eraSlots: reader.sequence() };
  reader.id(); // its digest
  const runs = readList(reader, reader.u16(), 0, 512, () => readRun(reader));
  const end = runs.reduce((sum, run) => sum + run.end - run.first, first);
  reader.require(height > 0n && end - first <= 1n << 20n && end < 1n << 53n, 'a cut is beyond the limits');
  const hasCharter = reader.u8();
  reader.require(hasCharter === 0 || (hasCharter === 1 && runs.length === 0), 'a cut has runs and a next charter');
  const next = hasCharter ? readCharter(reader) : undefined;
  if (next) readVotes(reader, approve);
  const digest = await digestOf(reader.since(start));
  const votes = readVotes(reader, commit);
  check(votes.charter === earlierCharters && votes.height === height && votes.subject === digest
    && /^0+$/.test(votes.anchor), 'altered', "The orderers' votes are not for this cut.");
  return { height, previous, first, end, purgeCounter, frontier, runs, next, digest, votes };
}

async function checkQuorum(order: string, orderers: string[], { signed, signers }: Votes): Promise<void> {
  const faults = Math.floor((orderers.length - 1) / 3);
  check(signers.length > (orderers.length + faults) / 2, 'altered', 'Too few orderers have signed a cut.');
  const statement = concat([voteTag, fromHex(order), signed]);
  for (const { index, signature } of signers) {
    const key = orderers[index];
    check(key && await isSigned(key, statement, signature), 'altered', "An orderer's signature is invalid.");
  }
}

/** What `earlier` has proven is compared, and not verified again. `orderCheck` says whether to believe the order. */
export async function readOrderProof(
  cluster: Cluster, topic: string, reader: Reader, earlier?: OrderProof,
): Promise<OrderProof> {
  const start = reader.at;
  reader.tag(genesisTag);
  check(reader.id() === cluster.id, 'wrong-cluster', 'The order is of another cluster than this cluster.yaml.');
  check(reader.topic() === topic, 'altered', 'The order is of another topic.');
  let orderers = readCharter(reader);
  const admin = reader.id();
  const genesis = reader.since(start);
  const signature = reader.bytes(64);
  const id = await digestOf(genesis);
  check(!earlier || earlier.order.id === id, 'order', 'The export mixes two orders.');
  check(earlier || await isSigned(admin, genesis, signature), 'altered', 'The admin has not signed the order.');

  const count = reader.u8();
  reader.require(count <= 64, 'it has too many replacements of orderers');
  const known = earlier?.replacements ?? [];
  check(count >= known.length, 'order', 'The export goes back to former orderers.');
  const replacements: Cut[] = [];
  const charters = [orderers];
  for (;;) {
    const cut = await readVotedCut(reader, replacements.length);
    const proven = known[replacements.length];
    check(!proven || proven.digest === cut.digest, 'order', 'The export has two different replacements of orderers.');
    check(cut.height > (replacements.at(-1)?.height ?? 0n), 'altered', "A cut is older than its orderers' charter.");
    if (!proven) await checkQuorum(id, orderers, cut.votes);
    if (replacements.length === count) {
      return { order: { id, admin, orderers, replacements: count }, charters, replacements, cut };
    }
    reader.require(cut.next, 'a replacement names no orderers');
    orderers = cut.next!;
    charters.push(orderers);
    replacements.push(cut);
  }
}

export function positionIn({ cut }: OrderProof, { publisher, incarnation, sequence }: Statement): number {
  let position = cut.first;
  for (const run of cut.runs) {
    const isOfStream = run.publisher === publisher
      && run.incarnation.counter === incarnation.counter && run.incarnation.random === incarnation.random;
    if (isOfStream && run.first <= sequence && sequence < run.end) return Number(position + sequence - run.first);
    position += run.end - run.first;
  }
  throw new BftError('order', 'A batch is not where the order has it.');
}

/** Returns a check that a batch has a position in the order that the caller expects, if it expects one. */
export function orderCheck(option: string | undefined): (order?: Order) => void {
  const expected = typeof option === 'string' ? normalKey(option) : undefined;
  check(option === undefined || expected, 'settings', "An order's id must have 64 hex digits.");
  return order => {
    if (!expected) return;
    check(order, 'unexpected', 'The file has messages without a position in an order.');
    check(order.id === expected, 'unexpected',
      `The file has positions in the order ${order.id}, and not in ${expected}.`);
  };
}

/** O10: anybody can sign a genesis, so its admin must be one of the topic's owner, unless somebody else vouches. */
export function checkOwner(cluster: Cluster, topic: string, order: Order, directory?: Names): void {
  // The directory's own word wins over an admin's signature, because the owner can sign any number of orders.
  const begun = directory?.orders.get(topic);
  if (begun) {
    check(begun.includes(order.id), 'unexpected',
      `The file has positions in the order ${order.id}, which the directory has never named.`);
    return;
  }
  check(cluster.adminsOf(topic).includes(order.admin), 'unexpected',
    `The file has positions in the order ${order.id}, which no admin of the topic's owner in cluster.yaml has `
    + 'begun. If you know that id from `bft order status`, pass it as the expected order.');
}
