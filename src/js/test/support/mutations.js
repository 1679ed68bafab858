// Seeded damage to receipts and exports, by somebody who has no keys.
import { isExport } from 'bft-verifier';
import { cat, record, sha, sized, u32, u64 } from './signer.js';

export class Random {
  constructor(seed) {
    this.state = sha(String(seed)).readUInt32LE() | 1;
  }

  below(count) {
    this.state ^= this.state << 13;
    this.state ^= this.state >>> 17;
    this.state ^= this.state << 5;
    return Math.floor((this.state >>> 0) / 2 ** 32 * count);
  }

  oneIn(count) {
    return this.below(count) === 0;
  }

  pick(items) {
    return items[this.below(items.length)];
  }
}

export function mutateBytes(random, original) {
  const bytes = Buffer.from(original);
  const near = random.below(Math.min(bytes.length, 56));
  // The unsigned fields are mostly at the ends.
  const at = random.pick([near, bytes.length - 1 - near, random.below(bytes.length), random.below(bytes.length)]);
  switch (random.below(8)) {
    case 0: return bytes.subarray(0, at);
    case 1: return cat(bytes.subarray(0, at), bytes.subarray(at + 1 + random.below(4)));
    case 2: return cat(bytes.subarray(0, at + 1), [random.pick([0, 1, 255])], bytes.subarray(at + 1));
    case 3:
      u32(random.pick([0, 1, 4097, 2 ** 31, -1])).copy(bytes, Math.max(at, 0));
      return bytes;
    case 4:
    case 5:
      bytes[at] += random.pick([1, -1]);
      return bytes;
    default:
      bytes[at] ^= 1 << random.below(8);
      return bytes;
  }
}

/** The records of an export, or the receipts of a file. A receipt has no kind. */
export function split(bytes) {
  const header = bytes.subarray(0, isExport(bytes) ? 42 + bytes[41] : 0);
  const records = [];
  for (let at = header.length; at < bytes.length;) {
    const kind = header.length > 0 ? bytes[at++] : undefined;
    const content = bytes.subarray(at + 4, at + 4 + bytes.readUInt32LE(at));
    records.push({ kind, content });
    at += 4 + content.length;
  }
  return { header, records };
}

/** Makes the numbers of the batches and the table of contents fit again, as a careful forger would. */
function repair(records) {
  const contents = new Map();
  let count = 0;
  const repaired = records.filter(({ kind }) => kind !== 3).map(({ kind, content }) => {
    if (kind !== 2) return { kind, content };
    const stream = content.toString('hex', 0, 32);
    contents.set(stream, cat((contents.get(stream) ?? content).subarray(0, 40), content.subarray(32, 40)));
    return { kind, content: cat(content.subarray(0, 40), u64(count++), content.subarray(48)) };
  });
  const at = repaired.findIndex(({ kind }) => kind === 4 || kind === 6);
  return repaired.toSpliced(at, 0, ...[...contents.values()].map(content => ({ kind: 3, content })));
}

const edits = {
  drop: (records, at, random) => records.toSpliced(at, random.pick([1, 1, 2, 4])),
  repeat: (records, at, random) => records.toSpliced(random.below(records.length), 0, records[at]),
  move: (records, at, random) =>
    records.toSpliced(at, 2).toSpliced(random.below(records.length), 0, ...records.slice(at, at + 2)),
  swap(records, at, random) {
    const other = random.oneIn(2) ? at - 1 : random.below(records.length);
    return records.with(at, records.at(other)).with(other, records[at]);
  },
  splice(records, at, random, donor) {
    const from = random.below(donor.length);
    return records.toSpliced(at, random.below(3), ...donor.slice(from, from + random.pick([1, 2, 6])));
  },
  content: (records, at, random) =>
    records.with(at, { ...records[at], content: mutateBytes(random, records[at].content) }),
  kind: (records, at, random) => records.with(at, { ...records[at], kind: random.below(11) }),
  otherHeads: (records, at, random, donor) => records.filter(({ kind }) => kind < 7)
    .toSpliced(random.pick([-1, at]), 0, ...donor.filter(({ kind }) => kind >= 7)),
  hideStream: (records, at) =>
    records.filter(({ content }) => !content.subarray(0, 32).equals(records[at].content.subarray(0, 32))),
};

/** Returns one of `files` with some damage, and what was done to it. */
export function mutate(random, files) {
  const { name, bytes } = random.pick(files);
  if (random.oneIn(5)) return { name: `${name}, bytes`, bytes: mutateBytes(random, bytes) };
  const donor = split(random.pick(files.filter(file => isExport(file.bytes) === isExport(bytes))).bytes).records;
  const choices = isExport(bytes) ? Object.keys(edits) : ['drop', 'repeat', 'swap', 'splice'];
  const file = split(bytes);
  const steps = [name];
  do {
    const edit = random.below(10) < (isExport(bytes) ? 2 : 8) ? 'content' : random.pick(choices);
    const at = random.below(file.records.length);
    steps.push(`${edit} ${at}`);
    file.records = edits[edit](file.records, at, random, donor);
  } while (file.records.length > 0 && random.oneIn(4));
  if (isExport(bytes) && random.oneIn(2)) {
    file.records = repair(file.records);
    steps.push('repair');
  }
  const parts = file.records.map(({ kind, content }) => isExport(bytes) ? record(kind, content) : sized(u32, content));
  return { name: steps.join(', '), bytes: cat(file.header, ...parts) };
}
