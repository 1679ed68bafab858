// The names that an export of the directory gives to keys (D4), and its orders (O12). This package uses nothing else.
import type { Batch } from './batch.js';
import { concat, fromHex, tag, topicBytes } from './bytes.js';
import type { Chain } from './chain.js';
import { type Cluster, directoryTopic } from './cluster.js';
import { isSigned } from './ed25519.js';
import { BftError, check } from './errors.js';
import { type ExportReport, readExport } from './export.js';
import type { Source } from './input.js';
import { digestOf } from './merkle.js';
import { readCharter } from './order.js';
import { Reader } from './reader.js';

const changeTag = tag('bft.directory');
const nameTag = tag('bft.name');
const client = 1;
const retiredKey = 4;
const order = 9;

export interface Names {
  /** The directory may have changed since. */
  asOf: Date;
  /** For each key, all names that an admin in cluster.yaml has given it, and whether one has retired it. */
  keys: Map<string, { names: string[]; retired: boolean }>;
  /** For each topic, the ids of the orders that such an admin of its owner has begun. */
  orders: Map<string, string[]>;
  /** The committees that its export shows. */
  chain: Chain;
}

interface Claim {
  kind: number;
  name: string;
  key: string;
  proof: Uint8Array;
}

interface Genesis {
  topic: string;
  bytes: Uint8Array;
}

type Change = NonNullable<ReturnType<typeof readChange>>;

/** Takes the file of `bft export '$bft/directory'`. It must be whole, or it could hide that a key is retired. */
export async function readNames(cluster: Cluster, source: Source): Promise<Names> {
  const keys: Names['keys'] = new Map();
  const orders: Names['orders'] = new Map();
  let report: ExportReport | undefined;
  for await (const event of readExport(cluster, source, { topic: directoryTopic })) {
    if (event.kind === 'end') {
      check(event.report.verdict.kind === 'whole', 'incomplete', event.report.verdict.summary);
      report = event.report;
    }
    if (event.kind !== 'batch') continue;
    const change = await provenChange(cluster, event.batch);
    if (!change) continue;
    for (const { topic, bytes } of change.geneses) {
      if (!cluster.adminsOf(topic).includes(event.batch.publisher)) continue;
      orders.set(topic, [...new Set(orders.get(topic)).add(await digestOf(bytes))]);
    }
    for (const { kind, name, key } of await provenClaims(cluster, change)) {
      const known = keys.get(key) ?? { names: [], retired: false };
      if (!known.names.includes(name)) known.names.push(name);
      if (kind === retiredKey) known.retired = true;
      keys.set(key, known);
    }
  }
  return { asOf: report!.verdict.asOf!, keys, orders, chain: report!.chain };
}

/** D2: a change needs the signature of a present admin of its organisation. */
async function provenChange(cluster: Cluster, { publisher, messages }: Batch): Promise<Change | undefined> {
  const [message] = messages;
  if (messages.length !== 1 || message?.kind !== 'plain') return undefined;
  const signed = message.payload.subarray(0, -64);
  const change = readChange(cluster, signed);
  if (!change || cluster.organisationOf(publisher) !== change.organisation) return undefined;
  return await isSigned(publisher, signed, message.payload.subarray(-64)) ? change : undefined;
}

/** D3, D4: a name also needs the signature of the key itself. */
async function provenClaims(cluster: Cluster, change: Change): Promise<Claim[]> {
  const proven: Claim[] = [];
  for (const claim of change.claims.filter(({ name }) => name.endsWith(`@${change.organisation}`))) {
    const isFor = (id: Uint8Array) => isSigned(claim.key, concat([nameTag, id, topicBytes(claim.name)]), claim.proof);
    const holds = await isFor(cluster.idBytes) || await isFor(fromHex('0'.repeat(64)));
    if (holds && !cluster.listsName(claim.name)) proven.push(claim);
  }
  return proven;
}

/** Anybody who may publish there can send nonsense, which every party ignores. */
function readChange(cluster: Cluster, bytes: Uint8Array) {
  try {
    const reader = new Reader(bytes, 'A change');
    reader.tag(changeTag);
    reader.require(reader.id() === cluster.id, 'it is of another cluster');
    const organisation = reader.topic();
    reader.u64(); // the time
    const records = Array.from({ length: reader.u16() }, () => readRecord(reader)).filter(one => one !== undefined);
    const claims = records.filter(one => 'key' in one);
    return { organisation, claims, geneses: records.filter(one => 'topic' in one) };
  } catch (error) {
    if (error instanceof BftError) return undefined;
    throw error;
  }
}

/** Records have no lengths, so each must be read to find the next. */
function readRecord(reader: Reader): Claim | Genesis | undefined {
  const kind = reader.u8();
  reader.u64(); // the version
  const name = reader.topic();
  const skipNames = (each = 1) => {
    for (let left = each * reader.u16(); left > 0; left--) reader.bytes(reader.u16());
  };
  if (kind === client || kind === retiredKey) {
    const claim = { kind, name, key: reader.id(), proof: reader.bytes(64) };
    reader.bytes(kind === client ? 3 * 8 : 0);
    return claim;
  }
  if (kind === order) {
    const start = reader.at;
    reader.bytes(16 + 32); // the tag and the cluster
    reader.topic();
    readCharter(reader);
    reader.id(); // the admin
    const bytes = reader.since(start);
    reader.bytes(64);
    readCharter(reader);
    reader.bytes(32 * reader.u16());
    return { topic: name, bytes };
  }
  if (kind === 2 || kind === 3) {
    skipNames();
    skipNames();
    reader.bytes(kind === 2 ? 3 * 8 : 0);
  } else if (kind === 7) {
    reader.bytes(name.startsWith('$bft/order/') ? 8 + 32 : 8);
  } else if (kind === 8) {
    skipNames();
  } else {
    // The other kinds never share a change with clients or orders.
    reader.require([5, 6, 129, 130, 131, 137, 194, 226].includes(kind), 'it names no clients');
  }
  return undefined;
}
