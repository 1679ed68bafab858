// Writes proofs with keys of its own, so that tests can have what real witnesses would never sign. It shares no code
// with the library, and the differential test shows that the program reads what it writes.
import { createHash, createPrivateKey, createPublicKey, sign } from 'node:crypto';

export const cat = (...parts) => Buffer.concat(parts.map(part => Buffer.from(part)));
export const sha = (...parts) => createHash('sha256').update(cat(...parts)).digest();
export const u64 = value =>
  Buffer.from(BigInt.asUintN(64, BigInt(value)).toString(16).padStart(16, '0'), 'hex').reverse();
export const u32 = value => u64(value).subarray(0, 4);
export const u16 = value => u64(value).subarray(0, 2);
export const sized = (number, bytes) => cat(number(Buffer.byteLength(bytes)), bytes);
export const record = (kind, ...parts) => cat([kind], sized(u32, cat(...parts)));
export const tag = name => cat(name.padEnd(15, '\0'), [1]);
const varint = value => value < 128 ? [value] : [value & 127 | 128, ...varint(value >> 7)];
export const zeros = Buffer.alloc(32);

const keys = new Map();
export function keyOf(name) {
  if (!keys.has(name)) {
    const der = cat(Buffer.from('302e020100300506032b657004220420', 'hex'), sha(name));
    const secret = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
    const bytes = createPublicKey(secret).export({ format: 'der', type: 'spki' }).subarray(-32);
    keys.set(name, { bytes, hex: bytes.toString('hex'), sign: (...parts) => sign(null, cat(...parts), secret) });
  }
  return keys.get(name);
}

function halves(leaves) {
  const middle = 2 ** Math.floor(Math.log2(leaves.length - 1));
  return [leaves.slice(0, middle), leaves.slice(middle)];
}

function root(leaves) {
  if (leaves.length === 0) return sha();
  return leaves.length === 1 ? sha([0], leaves[0]) : sha([1], ...halves(leaves).map(root));
}

function path(leaves, index, above = []) {
  if (leaves.length === 1) return cat([above.length], ...above);
  const [left, right] = halves(leaves);
  if (index < left.length) return path(left, index, [root(right), ...above]);
  return path(right, index - left.length, [root(left), ...above]);
}

const witnessKey = (index, epoch, family = 'witness') => keyOf(`${epoch === 0 ? 'witness' : family} ${index} ${epoch}`);
/** A restore keeps the keys of the epoch before. */
const keyEpoch = (epoch, restores) => restores?.includes(epoch) ? keyEpoch(epoch - 1, restores) : epoch;
const indexes = [0, 1, 2, 3];
export const id = sha(tag('bft.genesis'), sized(u16, 'test'), sha('nonce'),
  [4], ...indexes.map(i => witnessKey(i, 0).bytes),
  ...[4 << 20, 2 << 20, 65536, 256 << 10, 16].map(u32), u64(32 << 20));

export const yaml = `cluster: test
nonce: "${sha('nonce').toString('hex')}"
limits: {windowSlots: 16}
witnesses:
${['Acme', 'Globex', 'Initech', 'Umbrella'].map((operator, i) => `  - address: 127.0.0.1:${i + 1}
    key: "${witnessKey(i, 0).hex}"
    pin: "${sha([i]).toString('hex')}"
    operator: ${operator}`).join('\n')}
clients: [{name: alice, key: "${keyOf('alice').hex}"}]
topics: {"*": {publish: [alice], read: [alice]}}
`;

/** Each change replaces all keys. Another `family` gives the chain that a thief of the first keys could invent. */
export function chain(epochs, { family, voters = [0, 1, 2], kind = 2, restores, votersEpoch } = {}) {
  const parts = [];
  for (let epoch = 1, previous = id; epoch <= epochs; epoch++) {
    const members = indexes.map(i =>
      cat([i], witnessKey(i, epoch, family).bytes, sha([i]), sized(varint, `https://127.0.0.1:${i + 1}`)));
    const change = restores?.includes(epoch)
      ? cat(tag('bft.restore'), id, u32(epoch), previous)
      : cat(tag('bft.change'), id, u32(epoch), previous, [4], ...members);
    previous = sha(change);
    parts.push(change, [kind], u32(1), [voters.length]);
    for (const i of voters) {
      const key = witnessKey(i, votersEpoch ?? keyEpoch(epoch - 1, restores), family);
      parts.push([i], key.sign(tag('bft.vote'), id, previous, u32(1), [i, kind]));
    }
  }
  return cat(...parts);
}

export const committeeFile = bytes =>
  `-----BEGIN BFT COMMITTEE CHAIN-----\n${bytes.toString('base64')}\n-----END BFT COMMITTEE CHAIN-----\n`;

export function message(payload, headers = {}) {
  const fields = Object.entries(headers).flat().map(field => sized(varint, field));
  return sized(varint, cat([1, 0, 0, fields.length / 2], ...fields, payload));
}

export class Stream {
  batches = [];

  constructor({ publisher = 'alice', counter = 10, topic = 'news', link } = {}) {
    Object.assign(this, { key: keyOf(publisher), counter, topic, link, incarnation: cat(u64(counter), u64(7)) });
    this.id = sha(tag('bft.stream'), id, this.key.bytes, sized(u16, topic), this.incarnation);
  }

  /** Adds a batch for each payload. */
  add(...payloads) {
    for (const payload of payloads) this.addChunks([message(payload)]);
    return this;
  }

  /** Adds a batch with one message in each chunk, and returns it. */
  addChunks(stored, { encoding = 0, subject = '', editTable = table => table } = {}) {
    const entries = cat(...stored.map((chunk, i) => cat(...[chunk.length, 1, 1, i, 1].map(u32), sized(u16, subject))));
    const chunks = [editTable(cat(u32(8 + entries.length), u32(stored.length), entries)), ...stored];
    const sequence = this.batches.length;
    let ancestor = Buffer.alloc(57);
    if (sequence > 0) ancestor = cat([1], this.batches.at(-1).digest, Buffer.alloc(24));
    else if (this.link) ancestor = cat([2], this.link.digest, this.link.stream.incarnation, u64(this.link.sequence));
    const statement = cat(tag('bft.batch'), id, this.key.bytes, this.incarnation, u64(sequence), ancestor, root(chunks),
      u32(chunks.length), u32(stored.length), u32(cat(...chunks).length), [encoding], sized(u16, this.topic));
    this.batches.push({ stream: this, sequence, chunks, statement, digest: sha(statement) });
    return this.batches.at(-1);
  }

  entry({ floor = 0, end = this.batches.length, digest = this.batches[end - 1]?.digest ?? zeros } = {}) {
    return { stream: this, bytes: cat(this.key.bytes, this.incarnation, u64(floor), u64(end), digest) };
  }
}

function certificate({ stream, sequence, digest }, { epoch = 0, signers = [0, 1, 2], base, restores }) {
  const leaves = ['other', cat(tag('bft.ack'), id, u32(epoch), stream.id, u64(base), u64(sequence), digest), 'acks'];
  const acks = signers.map(i => cat([i], u64(base), u32(1), u32(3), u64(5), u64(6),
    witnessKey(i, keyEpoch(epoch, restores))
      .sign(tag('bft.ackroot'), id, u32(epoch), [i], u64(5), u64(6), u32(3), root(leaves)),
    path(leaves, 1)));
  return sized(u32, cat([1], stream.id, u64(sequence), digest, u32(epoch), [acks.length], ...acks));
}

const leavesOf = entries => entries.toSorted((a, b) => a.stream.id.compare(b.stream.id)).map(entry => entry.bytes);

function head(fields) {
  const { witness, entries = [], epoch = 0, time = Date.now(), nonce = zeros, topic = 'news' } = fields;
  const { version = 2, order = zeros } = fields;
  const statement = cat(tag('bft.head').subarray(0, 15), [version], id, u32(epoch), [witness], u64(time), nonce,
    u64(fields.purge ?? 0), u64(fields.promised ?? 0), u64(fields.age ?? 0), u32(entries.length),
    root(leavesOf(entries)), version === 1 ? [] : cat(order, u32(fields.deletedAge ?? 0)), sized(u16, topic));
  return cat(statement, witnessKey(witness, keyEpoch(epoch, fields.restores)).sign(statement));
}

/** `top` is the certificate's batch. The first entry of each of the `heads` is the one that the timestamp proves. */
export function receipt(batch, options = {}) {
  const { stream, sequence, statement, chunks } = batch;
  const { top = batch, heads, positions = [], shown = [...chunks.keys()].slice(1), epoch = 0 } = options;
  const epochs = options.epochs ?? Math.max(epoch, heads?.[0]?.epoch ?? 0);
  const proven = i => cat(u32(i), sized(u32, chunks[i]), path(chunks, i));
  const above = stream.batches.slice(sequence + 1, top.sequence + 1).reverse().map(it => sized(u16, it.statement));
  const stamps = heads?.map((fields, witness) => {
    const leaves = leavesOf(fields.entries);
    const index = leaves.indexOf(fields.entries[0].bytes);
    return cat(head({ witness, ...fields }), leaves[index], u32(index), path(leaves, index));
  });
  return sized(u32, cat(
    heads || epochs > 0 ? cat([heads ? 3 : 2], sized(u32, chain(epochs, { restores: options.restores }))) : [1],
    sized(u16, statement), stream.key.sign(statement), certificate(top, { base: sequence, ...options }),
    u16(above.length), ...above, proven(0), u32(shown.length), ...shown.map(proven),
    u32(positions.length), ...positions.map(u32), stamps ? cat([stamps.length], ...stamps) : []));
}

/** Writes an export or a feed, whose unsigned fields always fit what it was given. */
export class Writer {
  #parts;
  #count = 0;
  #contents = new Map();
  #list = [];

  constructor(topic = 'news', version = 2) {
    this.#parts = [cat('BFTEXPRT', [version], id, [Buffer.byteLength(topic)], topic)];
  }

  record(kind, ...parts) {
    this.#parts.push(record(kind, ...parts));
    return this;
  }

  proof(batches, options) {
    const statements = batches.map(batch => sized(u32, batch.statement));
    return this.record(1, certificate(batches.at(-1), { base: batches[0].sequence, ...options }), ...statements);
  }

  body({ stream, sequence, chunks, statement }) {
    const name = stream.id.toString('hex');
    this.#contents.set(name, { stream, first: sequence, ...this.#contents.get(name), last: sequence, statement });
    return this.record(2, stream.id, u64(sequence), u64(this.#count++), ...chunks);
  }

  batches(batches, options) {
    for (const batch of batches) this.proof([batch], options).body(batch);
    return this;
  }

  /** Takes the fields of each head, or those that three heads share. */
  round(heads, complete = true) {
    for (const [witness, fields] of (Array.isArray(heads) ? heads : [heads, heads, heads]).entries()) {
      const { entries = [] } = fields;
      const gone = this.#list.filter(old => !entries.some(entry => entry.stream === old.stream));
      const changed = entries.filter(entry => !this.#list.some(old => old.bytes.equals(entry.bytes)));
      const changes = [...gone.map(old => old.stream.entry({ end: 0 })), ...changed];
      if (changes.length > 0) this.record(7, ...changes.map(entry => entry.bytes));
      this.#list = entries;
      this.record(8, head({ witness, ...fields }));
    }
    return this.record(9, [complete ? 1 : 0]);
  }

  /** Writes batches after a round that names them, because a feed's reader holds back all others. */
  named(batches, fields = {}) {
    const ends = new Map(batches.map(({ stream }) =>
      [stream, 1 + Math.max(...batches.filter(batch => batch.stream === stream).map(batch => batch.sequence))]));
    const entries = [...ends].map(([stream, end]) => stream.entry({ end }));
    return this.round({ ...fields, entries: [...entries, ...fields.entries ?? []] }, false).batches(batches);
  }

  /** The bytes since the last call. */
  take() {
    return Buffer.concat(this.#parts.splice(0));
  }

  /** `sign` returns what follows a stream's line in the table of contents. The default needs no publisher's key. */
  finish(omitted = [], sign = () => []) {
    for (const { stream, first, last, statement } of this.#contents.values()) {
      this.record(3, stream.id, u64(first), u64(last), sign(stream, statement));
    }
    for (const { stream, sequence } of omitted) this.record(6, stream.id, u64(0), u64(sequence));
    return this.record(4).take();
  }
}
