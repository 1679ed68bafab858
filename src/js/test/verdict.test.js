// The table of verdicts in wire.md, row by row. Each file also goes to the verifier in C#.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, verify } from 'bft-verifier';
import { compareFiles } from './support/differential.js';
import { newFile } from './support/files.js';
import { exportOf, Order, ownedYaml } from './support/orders.js';
import { program, run } from './support/program.js';
import { first, linked, other } from './support/relay.js';
import { cat, chain, keyOf, receipt, u32, u64, Writer, zeros } from './support/signer.js';

const cluster = await Cluster.parse(ownedYaml);
const [a, b, c] = first.batches;
const [e] = other.batches;
const time = Date.UTC(2027, 0, 2);
const day = 86_400;
const restore = { epoch: 1, restores: [1] };
const head = (entry, fields) => ({ time, entries: [first.entry(entry)], ...fields });
const file = (batches, heads, writer = new Writer()) => writer.batches(batches).round(heads).finish();
const after = history => new Writer().record(5, chain(history.epoch, history));
const byPublisher = (stream, statement) => stream.key.sign(statement);
const all = { time, entries: [first.entry(), other.entry()] };

/** A head that lacks the first batch, calls it so many days old, and promises 30 days. */
const trimming = (days, fields) => head({ floor: 1 }, { age: 30 * day, deletedAge: days * day, ...fields });
const trimmed = heads => file([b, c], heads);

/** The first orderers place a and hand over, and their successors begin with an empty cut. */
function handover({ withEmptyCut }) {
  const order = new Order();
  const before = order.cut([a]);
  const empty = order.replace([...'tuvw']).cut([]);
  return exportOf([before, a, ...withEmptyCut ? [empty] : [], order.cut([b, c, e]), b, c, e], all);
}

/** The first orderers have handed over at once. Later they sign their own version of the first two positions. */
function rewritten({ forgesHandover }) {
  const truth = new Order().replace([...'tuvw']);
  const cuts = [truth.cut([a]), truth.cut([e]), truth.cut([b, c])];
  const forgery = new Order();
  const swapped = forgery.cut([e, a]);
  const genuinePart = cuts[2].subarray(truth.prefix().length);
  const last = forgesHandover ? cat(forgery.replace([...'tuvw']).prefix(), genuinePart) : cuts[2];
  return exportOf([swapped, e, a, last, b, c], all);
}

const confirmedAt = later =>
  new Writer().batches([a, b, c]).round(head({}, { time: later }), false).round(head({ end: 1 })).finish();

function earlyContents() {
  const contents = cat(first.id, u64(0), u64(0));
  const whole = new Writer().batches([a]).record(3, contents).batches([b, c]).round(head()).finish();
  // The last two records are the true contents and the end.
  return cat(whole.subarray(0, -5 - contents.length - 5), whole.subarray(-5));
}

const several = Buffer.alloc(32, 255);
const stating = (...orders) => orders.map(order => head({}, { order }));
const placed = (heads, order = new Order()) => exportOf([order.cut([a, b, c]), a, b, c], heads);
const [ours, formers] = [new Order(), new Order({ admin: 'former' })].map(order => order.id);

const cases = {
  'all that the heads name': ['whole', file([a, b, c], head())],
  'an empty topic': ['whole', file([], { time })],
  'one head that lags': ['whole', file([a, b, c], [head(), head(), head({ end: 1 })])],
  'no heads': ['no-heads', new Writer().batches([a, b, c]).finish()],
  'a later start': ['no-heads,late-start', new Writer().batches([b, c]).finish()],
  'a link that leads outside': ['late-start', file(linked.batches, { time, entries: [linked.entry()] })],
  'a stream that no head names': ['unconfirmed', file([a, b, c, e], head())],
  'a batch that one head names': ['unconfirmed', file([a, b, c], [head({ end: 2 }), head({ end: 2 }), head()])],
  'a batch that a later round names': ['whole',
    new Writer().batches([a, b, c]).round(head({}, { time: time + 9 }), false).round(head({ end: 1 })).finish()],
  'a round that is a minute later': ['whole', confirmedAt(time + 60_000)],
  'a round that is later still': ['times-differ', confirmedAt(time + 60_001)],
  'one head with an early clock': ['times-differ', file([a, b, c], [head(), head({}, { time: 1 }), head()])],
  'a batch that only retired keys confirm': ['unconfirmed', after({ epoch: 1 }).batches([a, b, c], { epoch: 1 })
    .round(head(), false).round(head({ end: 1 }, { epoch: 1 })).finish()],
  'a head that names more': ['disputed', file([a, b], [head({ end: 2 }), head({ end: 2 }), head()])],
  'heads of an ended epoch': ['retired', file([a, b, c], head(), after({ epoch: 1 }))],
  'heads from before a restore': ['retired', file([a, b, c], head(), after(restore))],
  'heads from after a restore': ['whole', file([a, b, c], head({}, restore), after(restore))],
  'a purge': ['purged', file([a, b, c], head({}, { purge: 5 }))],
  'a deletion': ['deleted', trimmed(trimming(40, { age: 0 }))],
  'a deleted batch that it has': ['whole', file([a, b, c], head({ floor: 1 }))],
  'a deletion that the promise allows': ['whole', trimmed(trimming(30))],
  'a deletion that is younger than the promised age': ['deleted', trimmed(trimming(29))],
  'a deletion that only one head calls old': ['deleted', trimmed([trimming(40), trimming(1), trimming(1)])],
  'a deletion that one head calls young': ['whole', trimmed([trimming(40), trimming(1), trimming(40)])],
  'an age from a head that has deleted less': ['deleted',
    trimmed([trimming(40), trimming(1), head({}, { age: 30 * day, deletedAge: 40 * day })])],
  'a deletion that an earlier round calls old': ['whole',
    new Writer().batches([b, c]).round(trimming(40), false).round(trimming(1)).finish()],
  'an age of an earlier floor': ['deleted', new Writer().batches([c]).round(trimming(40), false)
    .round(head({ floor: 2 }, { age: 30 * day, deletedAge: day })).finish()],
  'a deletion despite a promise for ever': ['deleted', trimmed(trimming(40, { age: -1 }))],
  'no order, in a topic that has one': ['no-order', file([a, b, c], stating(ours, ours, ours))],
  'no order, and one head that names one': ['no-order', file([a, b, c], stating(zeros, zeros, ours))],
  'no order, and a fourth head that names one': ['no-order', file([a, b, c], stating(zeros, ours, zeros, zeros))],
  'no order, and old heads behind those that name one': ['no-order',
    new Writer().batches([a, b, c]).round(stating(ours, ours, ours), false).round({ time }).finish()],
  'heads of the first version': ['no-order', file([a, b, c], head({}, { version: 1 }))],
  'an order and heads of the first version': ['other-orders', placed(head({}, { version: 1 }))],
  'an order that the heads do not know': ['other-orders', placed(stating(zeros, zeros, zeros))],
  'an order that only f + 1 heads state': ['other-orders', placed(stating(ours, ours, several))],
  'one of several orders': ['other-orders', placed(stating(several, several, several))],
  "a former admin's order that the heads state": ['whole',
    placed(stating(formers, formers, formers), new Order({ admin: 'former' }))],
  "a stranger's order": ['invalid', placed(stating(ours, ours, formers), new Order({ admin: 'former' }))],
  'a position that it lacks': ['missing-positions', exportOf([new Order().cut([a, e, b, c]), a, b, c], head())],
  'a first position that it lacks': ['missing-positions', exportOf([new Order().cut([e, a, b, c]), a, b, c], head())],
  "a stranger's order and no batch": ['whole', exportOf([new Order({ admin: 'former' }).cut([a])], { time })],
  'a table of contents before the last batch': ['invalid', earlyContents()],
  'all cuts across a handover': ['whole', handover({ withEmptyCut: true })],
  'a missing cut after a handover': ['former-orderers', handover({ withEmptyCut: false })],
  'positions that former orderers have rewritten': ['invalid', rewritten({ forgesHandover: false })],
  'those with a handover that fits them': ['former-orderers', rewritten({ forgesHandover: true })],
  "the publishers' signatures": ['whole', new Writer().batches([a, b, c]).round(head()).finish([], byPublisher)],
  "another key's signature": ['invalid', new Writer().batches([a]).finish([], (_, it) => keyOf('eve').sign(it))],
  'the signature of an earlier batch': ['invalid',
    new Writer().batches([a, b]).finish([], stream => stream.key.sign(a.statement))],
  'a signature in the first version': ['invalid', new Writer('news', 1).batches([a]).finish([], byPublisher)],
  'a receipt': ['valid', receipt(a)],
};

for (const [name, [expected, bytes]] of Object.entries(cases)) {
  test(`H4: a file with ${name} is ${expected}`, async () => {
    const { kind, reasons, summary, report } = await verify(cluster, bytes);
    assert.equal(kind === 'partial' ? reasons.join() : kind, expected, summary);
    assert.equal(/whole topic/.test(summary), kind === 'whole');
    assert.equal(report?.completeness?.whole ?? false, kind === 'whole');
  });
}

const names = ['r\u0430tes', 'a" as of 2030', 'a\\u0430', 'a\u202eb\u200bc', '\u{1f600}'];
const namedFiles = names.map(topic => ({ name: topic, bytes: new Writer(topic).round({ topic, time }).finish() }));

test('H4: both verifiers give these files the same verdict and the same first line', t => compareFiles(t, ownedYaml,
  [...Object.entries(cases).map(([name, [, bytes]]) => ({ name, bytes })), ...namedFiles]));

test('the first line says which topic it is, as of when, and what may be missing', async () => {
  const line = async name => (await verify(cluster, cases[name][1])).summary;
  const now = '2027-01-02 00:00:00.000 UTC';
  const asOf = `as of ${now}`;
  assert.equal(await line('all that the heads name'), `The file is the whole topic "news" ${asOf}.`);
  assert.equal(await line('heads from after a restore'),
    `The file is the whole topic "news" since the cluster's restore from backups, ${asOf}.`);
  assert.equal(await line('a deletion that the promise allows'),
    `The file is the whole topic "news" ${asOf}, apart from messages that were older than 30 days at ${now}.`);
  assert.equal(await line('a round that is a minute later'),
    `The file is the whole topic "news" ${asOf}. It may also have later messages, up to 2027-01-02 00:01:00.000 UTC.`);
  const successors = [...'tuvw'].map(name => keyOf(name).hex.slice(0, 16)).join(', ');
  assert.equal(await line('all cuts across a handover'),
    `The file is the whole topic "news" ${asOf}. Its order rests on ${successors}.`);
  assert.equal(await line('a purge'),
    `The file is a partial export of the topic "news" ${asOf}: the owner has purged messages.`);
  assert.match(await line('a receipt'), /^Valid receipt for 1 message in the topic "news". Without a timestamp/);
});

test('a name that could pass for another is spelled out', async () => {
  const lines = await Promise.all(namedFiles.map(async ({ bytes }) => (await verify(cluster, bytes)).summary));
  assert.match(lines[0], /topic "r\u0430tes" \(not plain ASCII: "r\\u0430tes"\) as of/);
  assert.match(lines[1], /topic "a\\" as of 2030" as of 2027/);
  assert.match(lines[3], /topic "a\\u202eb\u200bc" \(not plain ASCII: "a\\u202eb\\u200bc"\)/);
});

test("witnesses alone can make an export in a publisher's name, but not with its signature", async () => {
  const signed = async name => (await verify(cluster, cases[name][1])).report.streams[0].signed;
  assert.equal(await signed('all that the heads name'), false);
  assert.equal(await signed("the publishers' signatures"), true);
});

test('O10: a report names each charter that has signed', async () => {
  const { report } = await verify(cluster, cases['all cuts across a handover'][1]);
  assert.deepEqual(report.order.charters, ['pqrs', 'tuvw'].map(names => [...names].map(name => keyOf(name).hex)));
});

test('H4: a file that is not what the caller expects is invalid, in both verifiers', { concurrency: 2 }, async t => {
  const [alice, bob] = ['alice', 'bob'].map(name => keyOf(name).hex);
  const both = file([a, b, c, e], all);
  const yaml = newFile('cluster.yaml', ownedYaml);
  await Promise.all([
    [both, { topic: 'news', publishers: [alice, bob] }, 'whole'],
    [both, { topic: 'n\u0435ws' }, 'invalid'],
    [both, { publishers: [alice] }, 'invalid'],
    [file([], { time }), { topic: 'other' }, 'invalid'],
    [receipt(a), { topic: 'news', publishers: [alice] }, 'valid'],
    [receipt(a), { topic: 'other' }, 'invalid'],
    [receipt(a), { publishers: [bob] }, 'invalid'],
    [cases['a purge'][1], { topic: 'news' }, 'partial'],
  ].map(([bytes, expected, kind], i) => t.test(`file ${i}`, async () => {
    assert.equal((await verify(cluster, bytes, expected)).kind, kind);
    const options = [...expected.topic ? ['--topic', expected.topic] : [],
      ...expected.publishers?.flatMap(key => ['--publisher', key]) ?? []];
    const { code = 0 } = await run(program(), ['verify', newFile('proof', bytes), '-c', yaml, ...options])
      .catch(error => error);
    assert.equal(code, { whole: 0, valid: 0, invalid: 10, partial: 11 }[kind]);
  })));
});

test('a file without an end is refused after a bounded part, and its source is closed', async () => {
  const header = new Writer().take();
  const starts = [[], header, u32(30 << 20), cat(header, [2], u32(4 << 20)), cases['no heads'][1], receipt(a)];
  for (const start of starts) {
    for (const filler of [0, 1, 7, 255]) {
      let given = 0;
      let isClosed = false;
      async function* endless() {
        try {
          yield Uint8Array.from(start);
          for (; ; given++) yield new Uint8Array(1 << 20).fill(filler);
        } finally {
          isClosed = true;
        }
      }
      assert.equal((await verify(cluster, endless())).kind, 'invalid');
      assert.ok(isClosed && given <= 32);
    }
  }
});

test('the verdict does not depend on the size of the pieces, and wrong settings get none', async () => {
  async function* bytewise(bytes) {
    for (const byte of bytes) yield Uint8Array.of(byte);
  }
  assert.equal((await verify(cluster, bytewise(cases['all that the heads name'][1]))).kind, 'whole');
  assert.equal((await verify(cluster, bytewise([]))).kind, 'invalid');
  await assert.rejects(verify(cluster, receipt(a), { publishers: ['alice'] }), { code: 'settings' });
  await assert.rejects(verify(cluster, 'text'), { code: 'settings' });
});
