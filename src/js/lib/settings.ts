// Reads the part of cluster.yaml that a verifier needs. Other sections are skipped, so that a new setting of the
// witnesses does not break old verifiers. `bft check` validates the whole file.
import { constructFromEvents, type Event, FAILSAFE_SCHEMA, parseEvents } from 'js-yaml';
import { isTopic, utf8 } from './bytes.js';
import { BftError, check, reasonOf } from './errors.js';

export interface Limits {
  batchBytesMax: number;
  messageBytesMax: number;
  messageCountMax: number;
  tableBytesMax: number;
  windowSlots: number;
  windowBytes: number;
}

export interface Settings {
  name: string;
  nonce: string;
  limits: Limits;
  witnesses: WitnessEntry[];
  followers: WitnessEntry[];
  clientNames: Map<string, string>;
  organisations: Organisation[];
}

interface Organisation {
  name: string;
  admins: string[];
  /** Names of topics, and prefixes that end with a star. */
  topics: string[];
}

interface WitnessEntry {
  index: number;
  key: string;
  operator: string | undefined;
}

const KiB = 1024;
const MiB = 1024 * KiB;

function expect(condition: unknown, problem: string): asserts condition {
  check(condition, 'settings', `cluster.yaml is invalid: ${problem}.`);
}

function hasAnchorOrTag(event: Event): boolean {
  return ('anchorStart' in event && event.anchorStart >= 0) || ('tagStart' in event && event.tagStart >= 0);
}

function parseYaml(text: string): unknown {
  expect(typeof text === 'string', 'it must be passed as text');
  expect(text.length <= MiB && utf8(text).length <= MiB, 'it is larger than 1 MiB');
  try {
    const events = parseEvents(text, {});
    if (events.some(hasAnchorOrTag)) throw new Error('anchors and tags are not allowed');
    // This schema leaves all values as text. Otherwise a key of digits alone would become a number.
    const documents = constructFromEvents(events, { source: text, schema: FAILSAFE_SCHEMA });
    if (documents.length > 1) throw new Error('it must be a single document');
    return documents[0];
  } catch (cause) {
    throw new BftError('settings', `cluster.yaml is invalid: ${reasonOf(cause).split('\n')[0]}.`, { cause });
  }
}

function mapping(value: unknown, what: string): Map<string, unknown> {
  expect(typeof value === 'object' && value !== null && !Array.isArray(value), `${what} must have keys and values`);
  const map = new Map<string, unknown>();
  for (const [key, item] of Object.entries(value)) {
    const name = key.toLowerCase().replace(/[_-]/g, '');
    expect(name !== '<<', 'merge keys are not allowed');
    expect(!map.has(name), `${what} repeats a key`);
    map.set(name, item);
  }
  return map;
}

function items(value: unknown, what: string): unknown[] {
  const list = value ?? [];
  expect(Array.isArray(list), `${what} must be a list`);
  return list;
}

function entries(value: unknown, what: string): Map<string, unknown>[] {
  return items(value, what).map(item => mapping(item, `an entry of ${what}`));
}

function scalar(value: unknown, what: string): string {
  expect(typeof value === 'string' && value !== '' && utf8(value).length <= 255, `${what} needs 1 to 255 bytes`);
  return value;
}

/** A key in lower case and without colons, or undefined if the text is not one. */
export function normalKey(text: string): string | undefined {
  return /^(?:0x)?([0-9a-f]{64})$/.exec(text.toLowerCase().replace(/[:\s]/g, ''))?.[1];
}

function key(value: unknown, what: string): string {
  const digits = normalKey(scalar(value, what));
  expect(digits, `${what} must be 64 hex digits`);
  return digits;
}

function whole(value: unknown, what: string): number {
  const text = scalar(value, what).trim();
  expect(/^(\d[\d_ ]*|\d{1,3}(,\d{3})+)$/.test(text), `${what} must be a whole number`);
  return Number(text.replace(/\D/g, ''));
}

function size(value: unknown, what: string): number {
  const match = /^([\d_, ]*)(?:\.(\d+))? *(?:([kmgt])(i?))?(?:b|bytes?)?$/.exec(scalar(value, what).toLowerCase());
  expect(match, `${what} must be a size, such as 4MiB`);
  const [, integer = '', fraction = '', prefix, binary] = match;
  const ambiguous = /^[1-9]\d{0,2}[.,]\d{3}(?![\d.,])/.test(match[0]);
  expect(!(prefix && ambiguous), `${what} is ambiguous, because countries differ in what 1,500 and 1.500 mean`);
  const unit = (binary ? 1024n : 1000n) ** BigInt(prefix ? 'kmgt'.indexOf(prefix) + 1 : 0);
  const scale = 10n ** BigInt(fraction.length);
  // The cluster id covers the exact number, and the witnesses round up.
  return whole(integer || '0', what) * Number(unit) + Number((BigInt(fraction) * unit + scale - 1n) / scale);
}

function readLimits(section: unknown): Limits {
  const map = mapping(section ?? {}, 'limits');
  const take = (name: string, parse: typeof size, standard: number, min: number, max: number) => {
    const value = map.has(name.toLowerCase()) ? parse(map.get(name.toLowerCase()), name) : standard;
    expect(value >= min && value <= max, `${name} must be from ${min} to ${max}`);
    map.delete(name.toLowerCase());
    return value;
  };
  const batchBytesMax = take('batchBytesMax', size, 4 * MiB, 64 * KiB, 16 * MiB);
  const tableBytesMax = take('tableBytesMax', size, 256 * KiB, KiB, Math.floor(batchBytesMax / 2));
  const messageBytesMax = take('messageBytesMax', size, 2 * MiB, KiB, batchBytesMax - tableBytesMax);
  const messageCountMax = take('messageCountMax', whole, 65536, 1, 1048576);
  const windowSlots = take('windowSlots', whole, 256, 1, 4096);
  const windowBytes = take('windowBytes', size, 32 * MiB, batchBytesMax, 1024 * MiB);
  expect(map.size === 0, 'limits has an unknown key');
  return { batchBytesMax, messageBytesMax, messageCountMax, tableBytesMax, windowSlots, windowBytes };
}

function readWitness(entry: Map<string, unknown>, index: number): WitnessEntry {
  const operator = entry.has('operator') ? scalar(entry.get('operator'), 'operator') : undefined;
  return { index, key: key(entry.get('key'), `the key of witness ${index}`), operator };
}

function readOrganisation(entry: Map<string, unknown>): Organisation {
  const admins = items(entry.get('admins'), 'admins').map(item => key(item, "an admin's key"));
  const topics = items(entry.get('topics'), "an organisation's topics");
  expect(topics.every(topic => typeof topic === 'string'), "an organisation's topics must be texts");
  return { name: scalar(entry.get('name'), "an organisation's name"), admins, topics };
}

export function readSettings(text: string): Settings {
  const file = mapping(parseYaml(text), 'the file');
  const name = scalar(file.get('cluster'), 'cluster');
  expect(isTopic(name), 'the name of the cluster has a control character');
  const witnesses = entries(file.get('witnesses'), 'witnesses').map(readWitness);
  expect(witnesses.length >= 4 && witnesses.length <= 64, 'it must list 4 to 64 witnesses');
  expect(new Set(witnesses.map(witness => witness.key)).size === witnesses.length, 'two witnesses have one key');
  const followers = entries(file.get('followers'), 'followers')
    .map(entry => readWitness(entry, whole(entry.get('index'), "a follower's index")));
  const clientNames = new Map(entries(file.get('clients'), 'clients')
    .map(entry => [key(entry.get('key'), "a client's key"), scalar(entry.get('name'), "a client's name")]));
  const organisations = entries(file.get('organisations'), 'organisations').map(readOrganisation);
  const nonce = key(file.get('nonce'), 'nonce');
  return { name, nonce, limits: readLimits(file.get('limits')), witnesses, followers, clientNames, organisations };
}
