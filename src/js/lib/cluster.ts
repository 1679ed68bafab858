import { fromBase64, fromHex, tag, topicBytes, u32, u64 } from './bytes.js';
import { Chain, chainBytesMax, Committee } from './chain.js';
import { check } from './errors.js';
import { digestOf } from './merkle.js';
import { type Limits, readSettings, type Settings } from './settings.js';

export const directoryTopic = '$bft/directory';

/** These topics of a client or group belong to the organisation in their name, whatever the patterns say. */
const builtInTopic = /^(?:inbox|reply|group|dead|gateway|gateway-status|\$bft\/parked)\/.*@([^@]*)$/s;

export interface Witness {
  index: number;
  key: string;
  /** Who runs it, according to your cluster.yaml. Nobody has signed this. */
  operator: string | undefined;
}

/** All that a verifier trusts. Get its files from the cluster's operators, and never from the relay. */
export class Cluster {
  readonly name: string;
  readonly limits: Readonly<Limits>;
  readonly idBytes: Uint8Array;

  private constructor(readonly id: string, readonly chain: Chain, private readonly settings: Settings) {
    this.name = settings.name;
    this.limits = settings.limits;
    this.idBytes = fromHex(id);
  }

  /** Takes the texts of cluster.yaml and, if there is one, of committee.bft. */
  static async parse(clusterYaml: string, committeeBft?: string): Promise<Cluster> {
    check(globalThis.crypto?.subtle, 'unsupported',
      'WebCrypto is missing. Use Node 26 or later, or load the page over HTTPS or from a file.');
    const settings = readSettings(clusterYaml);
    const { limits, witnesses } = settings;
    const id = await digestOf(
      tag('bft.genesis'), topicBytes(settings.name), fromHex(settings.nonce),
      [witnesses.length], ...witnesses.map(witness => fromHex(witness.key)),
      u32(limits.batchBytesMax), u32(limits.messageBytesMax), u32(limits.messageCountMax), u32(limits.tableBytesMax),
      u32(limits.windowSlots), u64(BigInt(limits.windowBytes)));
    const first = new Chain([new Committee(0, id, new Map(witnesses.map(witness => [witness.index, witness.key])))]);
    return new Cluster(id, committeeBft === undefined ? first : await first.extend(chainIn(committeeBft)), settings);
  }

  /** The latest epoch that committee.bft names, or 0 without it. */
  get epoch(): number {
    return this.chain.epoch;
  }

  /** The name that your cluster.yaml gives a key. Clients of the directory have none there. */
  nameOf(key: string): string | undefined {
    return this.settings.clientNames.get(key);
  }

  /** Whether your cluster.yaml has a client with this name, which then hides the directory's (D5). */
  listsName(name: string): boolean {
    return [...this.settings.clientNames.values()].includes(name);
  }

  /** The organisation of which your cluster.yaml makes a key an admin. */
  organisationOf(admin: string): string | undefined {
    return this.settings.organisations.find(it => it.admins.includes(admin))?.name;
  }

  /** The admins' keys of the organisation that owns a topic, according to your cluster.yaml. */
  adminsOf(topic: string): string[] {
    const { organisations } = this.settings;
    const ordered = /^\$bft\/order\/(.+)$/s.exec(topic)?.[1];
    if (ordered !== undefined) return this.adminsOf(ordered);
    if (topic === directoryTopic || (topic === 'keys' && organisations.length > 1)) return [];
    const named = builtInTopic.exec(topic)?.[1];
    const covers = (pattern: string) =>
      pattern.endsWith('*') ? topic.startsWith(pattern.slice(0, -1)) : topic === pattern;
    const owner = organisations.find(it => it.name === named) ?? organisations.find(it => it.topics.some(covers));
    return [...owner?.admins ?? []];
  }

  /** An entry of cluster.yaml describes a member only if it has a key that this member has had. */
  witness(index: number, epoch = this.epoch, chain = this.chain): Witness {
    const key = chain.committee(epoch).keys.get(index);
    check(key, 'settings', `Epoch ${epoch} has no witness ${index}.`);
    const entry = [...this.settings.followers, ...this.settings.witnesses].find(candidate =>
      candidate.index === index && chain.committees.some(committee => committee.keys.get(index) === candidate.key));
    return { index, key, operator: entry?.operator };
  }
}

function chainIn(text: string): Uint8Array {
  check(typeof text === 'string', 'settings', 'committee.bft must be passed as text.');
  check(text.length <= 4 * chainBytesMax, 'too-large', 'committee.bft is larger than 1 MiB.');
  const blocks = [...text.matchAll(/-----BEGIN BFT COMMITTEE CHAIN-----([^-]*)-----END BFT COMMITTEE CHAIN-----/g)];
  check(blocks.length === 1, 'settings', 'committee.bft must have one block labelled BFT COMMITTEE CHAIN.');
  return fromBase64(blocks[0]![1]!, 'settings', 'committee.bft');
}
