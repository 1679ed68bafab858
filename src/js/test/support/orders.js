// Proofs of orders: those that real orderers have made, and a writer for what they would never sign.
import { packageRoot, readText } from './files.js';
import { cat, id, keyOf, receipt, sha, sized, tag, u16, u32, u64, Writer, yaml, zeros } from './signer.js';

const saved = JSON.parse(readText(packageRoot, 'test/ordered.json'));
const files = saved.files.map(({ name, base64 }) => ({ name, bytes: Buffer.from(base64, 'base64') }));
export const recorded = { yaml: saved.yaml, files, ...Object.fromEntries(files.map(it => [it.name, it.bytes])) };

export const ownedYaml = `${yaml}organisations:
  - {name: acme, admins: ["${keyOf('deputy').hex}", "${keyOf('admin').hex}"], topics: ["ne*", "inbox/*"]}
  - {name: globex, admins: ["${keyOf('rival').hex}"], topics: [sports]}
`;

const charter = names => cat(u64(1), [names.length], ...names.map(name => keyOf(name).bytes));

/** Each call of `cut` or `replace` continues the order, and returns the proof of that cut. */
export class Order {
  #replacements = [];
  #height = 0;
  #end = 0;

  constructor({ admin = 'admin', signer = admin, topic = 'news', cluster = id, orderers = [...'pqrs'] } = {}) {
    const signed = cat(tag('bft.order'), cluster, sized(u16, topic), charter(orderers), keyOf(admin).bytes);
    Object.assign(this, { orderers, id: sha(signed), genesis: cat(signed, keyOf(signer).sign(signed)) });
    this.previous = this.id;
  }

  #votes(kind, height, subject, { signers = [0, 1, 2], keys = this.orderers, anchor = zeros }) {
    const vote = cat([kind, this.#replacements.length], u64(0), u64(height), subject, anchor);
    const signatures = signers.map(i => cat([i], keyOf(keys[i]).sign(tag('bft.ordervote'), this.id, vote)));
    return cat(vote, [signers.length], ...signatures);
  }

  /** What stands before the cut in a proof. */
  prefix() {
    return cat(this.genesis, [this.#replacements.length], ...this.#replacements);
  }

  cut(batches, options = {}) {
    const { height = this.#height + 1, previous = this.previous, first = this.#end, next } = options;
    const { purge = 0, slots = first + batches.length, eraStart = 0, eraSlots = slots } = options;
    const runs = batches.map(({ stream, sequence }) =>
      cat(stream.key.bytes, stream.incarnation, u64(sequence), u64(sequence + 1)));
    const frontier = [purge, 0, slots, eraStart, eraSlots].map(u64);
    const cut = cat(u64(height), previous, u64(first), ...frontier, zeros, u16(runs.length), ...runs,
      next ? cat([1], charter(next), this.#votes(3, 0, sha(charter(next)), {})) : [0]);
    const voted = cat(cut, this.#votes(2, height, sha(cut), options));
    const proof = cat(this.prefix(), voted);
    this.#height = height;
    this.#end = first + runs.length;
    this.previous = sha(cut);
    if (next) this.#replacements.push(voted);
    this.orderers = next ?? this.orderers;
    return proof;
  }

  replace(next, options) {
    this.cut([], { next, ...options });
    return this;
  }
}

/** Turns a receipt of version 1 into one of version 4, which has no chain and no timestamp. */
export const orderedReceipt = (batch, proof) => sized(u32, cat([4], u32(0), receipt(batch).subarray(5), [0], proof));

/** Takes proofs of cuts and batches, in the file's order. The heads state the default order, unless they name one. */
export function exportOf(parts, heads) {
  const writer = new Writer();
  for (const part of parts) {
    if (Buffer.isBuffer(part)) writer.record(10, part);
    else writer.batches([part]);
  }
  const stating = fields => ({ order: new Order().id, ...fields });
  if (heads) writer.round(Array.isArray(heads) ? heads.map(stating) : stating(heads));
  return writer.finish();
}
