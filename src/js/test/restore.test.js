import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, subscribe, verifyReceipt } from 'bft-verifier';
import { collect, verify, words } from './support/read.js';
import { first, linked, relay } from './support/relay.js';
import { chain, committeeFile, receipt, Stream, Writer, yaml } from './support/signer.js';

const cluster = await Cluster.parse(yaml);
const era = 2n ** 44n;
const [a, b, c] = first.batches;
const [d] = linked.batches;
const once = { epoch: 1, restores: [1] };
const thenChanged = { epoch: 2, restores: [1] };
const twice = { epoch: 3, restores: [1, 3] };
const chainOf = history => chain(history.epoch, history);
const after = history => new Writer().record(5, chainOf(history));
const reportOf = async (writer, reader = cluster) => (await verify(reader, writer.finish())).report;
const refused = (writer, code, reader) => assert.rejects(reportOf(writer, reader), { code });
const upTo = (end, fields) => ({ entries: end > 0 ? [first.entry({ end })] : [], ...fields });
const knowing = await Cluster.parse(yaml, committeeFile(chainOf(once)));

/** Reads one connection. `said` has its events as words, without the problem that the relay ended the feed. */
async function read(t, script, { cursor, reader = cluster, isLast = event => event.kind === 'problem' } = {}) {
  const url = await relay(t, (w, { unread, response }) => response.end(script(w, unread).take()));
  const subscription = subscribe(reader, 'news', { relays: [url], cursor, signal: t.signal });
  const events = await collect(subscription, isLast);
  const said = events.flatMap(event => {
    if (event.kind === 'restored') return `restored ${event.epoch}`;
    return event.kind === 'lost' ? `lost ${event.first}-${event.last}` : words([event]);
  });
  return { events, said: said.filter(word => word !== 'relay').join(', '), cursor: subscription.cursor() };
}

/** Each step is a relay's script and the expected events, and begins at the cursor that the step before has saved. */
async function expectSteps(t, steps, cursor) {
  for (const [script, expected] of steps) {
    const result = await read(t, script, { cursor });
    assert.equal(result.said, expected);
    cursor = result.cursor;
  }
}

test('receipts and exports name each restore, and an export is whole only since the last', async () => {
  for (const history of [{ epoch: 1, restores: [] }, once, thenChanged, twice, { epoch: 2, restores: [1, 2] }]) {
    assert.deepEqual((await verifyReceipt(cluster, receipt(a, history))).restores, history.restores);
    const { restores, verdict } = await reportOf(after(history).batches([a]).round(upTo(1, history)));
    assert.deepEqual([restores, verdict.kind], [history.restores, 'whole']);
    assert.equal(verdict.summary.includes("since the cluster's restore"), history.restores.length > 0);
  }
});

test('a restore in committee.bft counts for a file that does not name it', async t => {
  assert.deepEqual((await verifyReceipt(knowing, receipt(a))).restores, [1]);
  const { restores, completeness } = await reportOf(new Writer().batches([a]).round(upTo(1)), knowing);
  assert.deepEqual([restores, completeness.whole], [[1], false]);
  assert.equal((await read(t, w => w.round(once), { reader: knowing })).said, 'restored 1, complete');
});

test('E1: a restore needs the confirmations of a quorum of the epoch before', async t => {
  await refused(after({ ...once, voters: [0, 1] }), 'altered');
  await refused(after({ ...once, voters: [0, 1, 1] }), 'malformed');
  await refused(after({ ...once, voters: [0, 1, 4] }), 'altered');
  await refused(after({ ...once, kind: 1 }), 'altered');
  await refused(after({ epoch: 2, restores: [2], votersEpoch: 0 }), 'altered');
  await refused(after({ epoch: 1 }), 'fork', knowing);
  await refused(after({ epoch: 1 }).record(5, chainOf(once)), 'fork');
  for (const at of chainOf(once).keys()) {
    const forged = chainOf(once);
    forged[at] ^= 1;
    await assert.rejects(reportOf(new Writer().record(5, forged)), { name: 'BftError' });
  }
  await expectSteps(t, [[w => w.record(5, chainOf({ ...once, voters: [0, 1] })), 'altered']]);
});

test('A2: the promise begins no earlier than the era, and a broken one stays broken', async t => {
  const promise = async (history, head, batches = []) => {
    const writer = after(history).batches(batches, history).round({ ...history, age: -1, time: 50, ...head });
    const { appendOnly } = (await reportOf(writer)).completeness;
    return appendOnly && [appendOnly.fromCounter, appendOnly.coversAll];
  };
  const { batches } = new Stream({ counter: era }).add('x');
  assert.deepEqual(await promise(once, {}, [a]), [era, true]);
  assert.deepEqual(await promise(once, { promised: era + 1n }, [a, ...batches]), [era + 1n, false]);
  assert.deepEqual(await promise(thenChanged, {}, batches), [era, true]);
  assert.deepEqual(await promise(twice, {}, batches), [2n * era, true]);
  assert.deepEqual(await promise(once, { promised: era + 50n }), [era + 50n, true]);
  assert.deepEqual(await promise(once, { promised: era + 51n }), [era + 51n, false]);
  assert.equal(await promise(once, { promised: 5, purge: 5 }), undefined);
  const { events } = await read(t, w => w.round({ ...once, age: 60 }), { reader: knowing });
  assert.deepEqual(events[1].appendOnly, { fromCounter: era, seconds: 60, coversAll: true });
});

test('A2: a promise in heads of an earlier era counts as none', async () => {
  const promisedFrom = async (writer, reader) => (await reportOf(writer, reader)).completeness.appendOnly?.fromCounter;
  assert.equal(await promisedFrom(new Writer().round({ age: 60 }), knowing), undefined);
  assert.equal(await promisedFrom(new Writer().round({ age: 60 }).record(5, chainOf(once))), undefined);
  assert.equal(await promisedFrom(after(once).round({ age: 60, promised: era })), undefined);
  assert.equal(await promisedFrom(after(twice).round({ ...thenChanged, age: 60 })), undefined);
  // A change of committee begins no era.
  assert.equal(await promisedFrom(after(thenChanged).round({ ...once, age: 60 })), era);
});

test("R2: an export may lack the target of a closed stream's link, but not move it or hide a stored one", async () => {
  const [oldest] = new Stream({ counter: 5 }).add('x').batches;
  const [open] = new Stream({ counter: era, link: c }).add('x').batches;
  for (const before of [a, oldest]) {
    assert.equal((await reportOf(after(once).batches([before, d]))).outsideLinks.length, 1);
    await refused(after({ epoch: 1 }).batches([before, d]), 'gap');
    await refused(after(once).batches([before, open]), 'gap');
    await reportOf(after(twice).batches([before, open]));
  }
  await refused(after(once).batches([a, d, b]), 'order');
  await refused(after(once).batches([a, d]).round(upTo(2, once)), 'incomplete');
});

test("R2: a feed follows a closed stream's link after all that a round of this era names", async t => {
  const [open] = new Stream({ counter: era, link: c }).add('x').batches;
  const withLinks = head => ({ ...head, entries: [...head.entries ?? [], linked.entry(), open.stream.entry()] });
  const round = (w, heads) => w.round(Array.isArray(heads) ? heads.map(withLinks) : withLinks(heads), false);
  for (const [script, expected] of [
    [w => round(w, upTo(2, once)).batches([a, b, d]), ', a, b, d'],
    [w => round(w, once).batches([d]), ', d'],
    [w => round(w, { ...once, entries: [first.entry({ floor: 2, end: 2 })] }).batches([d]), ', deleted, d'],
    [w => round(w.record(5, chainOf(thenChanged)), thenChanged).batches([d]), ', d'],
    [w => round(w, upTo(2, once)).batches([a, d]), ', a, gap'],
    [w => round(round(w, once), upTo(2, once)).batches([d]), ', gap'],
    [w => round(w, [once, { ...once, purge: 10 }, upTo(2, once)]).batches([d]), ', gap'],
    [w => round(w, {}).batches([d]), ''],
    [w => round(w, once).record(5, chainOf(twice)).batches([d]), ', restored 3'],
    [w => round(w, once).batches([open], once), ', gap'],
  ]) {
    assert.equal((await read(t, script, { reader: knowing })).said, `restored 1${expected}`);
  }
});

test('a feed reports each restore and lost batch once, wherever its cursor is saved', async t => {
  let { cursor } = await read(t, w => w.named([a, b, c, d]));
  const script = w => w.record(5, chainOf(twice)).round(upTo(1, twice));
  for (const expected of ['restored 1', 'restored 3', 'lost 1-2', 'lost 0-0', 'complete', 'complete']) {
    const result = await read(t, script, { cursor, isLast: () => true });
    assert.equal(result.said, expected);
    cursor = result.cursor;
  }
});

test('a closed stream can lose more, and its reader keeps its position', t => expectSteps(t, [
  [w => w.named([a, b]).record(5, chainOf(once)).round({}), 'a, b, restored 1'],
  [w => w.round([upTo(1, once), upTo(1, once), upTo(2, once)]), 'unconfirmed'],
  [w => w.round([once, upTo(1, once), upTo(1, once), upTo(2, once)]), 'lost 1-1, complete'],
  [w => w.round([upTo(1, once), upTo(1, once), upTo(2, once)]), 'complete'],
  [(w, unread) => w.named(unread(first), once).round([once, once, upTo(3, once)]), 'c, unconfirmed'],
  [w => w.record(5, chainOf(twice)).round(twice), 'restored 3, lost 0-0, lost 2-2, complete'],
  [w => w.round(twice), 'complete'],
]));

test('a deleted batch is not lost', async t => {
  await expectSteps(t, [
    [w => w.round({ entries: [first.entry({ floor: 3 })] }), 'deleted, complete'],
    [w => w.record(5, chainOf(once)).round(once), 'restored 1, complete'],
  ]);
  await expectSteps(t, [
    [w => w.named([a]).record(5, chainOf(once)).round({ ...once, purge: 10 }), 'a, restored 1, purged, complete'],
  ]);
});

test('a loss in an open stream takes two rounds 10 s apart, and then nothing is complete while it lasts', async t => {
  const start = Date.now() - 10_000;
  const at = (ms, end) => upTo(end, { time: start + ms });
  await expectSteps(t, [
    [w => w.named([a]).round(at(0, 0)), 'a'],
    [w => w.named([b]).round(at(10_000, 1)), 'b'],
    [w => w.named([c]).round(at(19_999, 1)), 'c'],
    [w => w.round(at(20_000, 1)), 'lost 1-1, lost'],
    [w => w.round(at(21_000, 1)), 'lost'],
    [w => w.round(at(30_000, 1)), 'lost 2-2, lost'],
    [w => w.round(at(31_000, 1)).round(at(32_000, 3)), 'complete'],
    [w => w.record(5, chainOf(once)).round(upTo(1, once)), 'restored 1, complete'],
  ]);
});
