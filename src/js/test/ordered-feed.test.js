import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { Cluster, subscribe } from 'bft-verifier';
import { Order, ownedYaml } from './support/orders.js';
import { collect } from './support/read.js';
import { first, other, relay } from './support/relay.js';
import { chain, Stream } from './support/signer.js';

const cluster = await Cluster.parse(ownedYaml);
const [a, b, c] = first.batches;
const [e] = other.batches;
const { id } = new Order();
const several = Buffer.alloc(32, 255);
const heads = { order: id, entries: [first.entry(), other.entry()] };
const isProblem = event => event.kind === 'problem';

/** The order a, e, b, c in three cuts. */
const [ae, cutB, cutC] = (order => [order.cut([a, e]), order.cut([b]), order.cut([c])])(new Order());
const all = [ae, a, e, cutB, b, cutC, c];

function word(event) {
  if (event.batch) return `${Buffer.from(event.batch.messages[0].payload)}${event.batch.orderPosition ?? ''}`;
  if (event.kind === 'skipped') return `skipped${event.first}-${event.last}`;
  if (event.kind === 'complete') return event.verdict.reasons.join('+') || 'whole';
  return isProblem(event) ? `!${event.error.code}` : event.kind;
}

/** A part is a cut, a batch, or the fields of a round. Only the last round is complete. */
function write(writer, parts) {
  for (const [i, part] of parts.entries()) {
    if (Buffer.isBuffer(part)) writer.record(10, part);
    else if (part.statement) writer.batches([part], part.options);
    else if (part.chain) writer.record(5, part.chain);
    else writer.round(part, i === parts.length - 1);
  }
  return writer;
}

/** Reads from a relay that sends one list of parts on each connection, and then ends that. */
async function read(t, connections, options = {}) {
  const requests = [];
  const url = await relay(t, (writer, { request, response }) => {
    response.end(write(writer, connections[requests.push(request.url) - 1] ?? []).take());
  });
  const subscription = subscribe(cluster, 'news', { relays: [url], timeoutMs: 120_000, ...options });
  const events = await collect(subscription, isProblem);
  const text = events.map(word).join(' ').replace(/ ?!relay$/, '');
  return { text, events, requests, cursor: subscription.cursor() };
}

function askedPosition(url) {
  const cursor = Buffer.from(new URL(url, 'http://127.0.0.1').searchParams.get('cursor'), 'base64url');
  return cursor.readUInt32LE(cursor.indexOf(id) + 32);
}

const rival = new Order({ admin: 'deputy' });
const stranger = new Order({ admin: 'stranger' });
const trimmed = { order: id, entries: [first.entry({ floor: 1 }), other.entry({ floor: 1 })] };
const upTo = end => ({ order: id, entries: [first.entry({ end }), other.entry()] });
const purged = { order: id, purge: 10, entries: [other.entry()] };
const fresh = new Stream({ counter: 2n ** 44n + 5n }).add('x', 'y');
const restored = { epoch: 1, restores: [1] };
const inEra = (order, batch, eraSlots, options) =>
  order.cut([batch], { eraStart: 2n ** 44n, eraSlots, ...options });
const [x, y] = fresh.batches.map(batch => ({ ...batch, options: restored }));
const afterRestore = [{ chain: chain(1, restored) }, { ...restored, order: id, entries: [fresh.entry()] }];

/** What the subscriber gets, what the relay sends, and the subscriber's options. */
const cases = {
  'is honest': ['a0 e1 b2 c3 whole', [heads, ...all, heads]],
  'swaps two batches': ['!gap', [heads, ae, e, a]],
  'leaves out a batch': ['a0 !gap', [heads, ae, a, cutB, b]],
  'leaves out a cut': ['a0 e1 !gap', [heads, ae, a, e, cutC, c]],
  'begins late': ['!gap', [heads, cutB, b]],
  'leaves out the last batch': ['a0 e1 b2 !incomplete', [heads, ae, a, e, cutB, b, heads]],
  'repeats a batch': ['a0 !order', [heads, ae, a, a]],
  'repeats a cut': ['a0 e1 !order', [heads, ae, a, e, ae]],
  'sends a batch that the cut lacks': ['a0 e1 !order', [heads, ae, a, e, b]],
  'forges a cut': ['!altered', [heads, new Order().cut([e, a], { signers: [0, 1] }), e]],
  'hides the order': ['!no-order', [heads, e, a]],
  'hides the order with one witness': ['!no-order', [[heads, heads, { ...heads, order: undefined }], e]],
  'sends batches before the heads that state the order': ['!no-order', [e, heads]],
  'goes back to heads without the order': ['!no-order', [heads, { entries: heads.entries }, e]],
  'hides an expected order behind old heads': ['!no-order',
    [{ entries: heads.entries }, e], { order: id.toString('hex') }],
  'has one witness that invents an order': ['e no-order',
    [e, [undefined, undefined, id].map(order => ({ order, entries: [other.entry()] }))]],
  'sends an order that the heads do not state': ['!unexpected', [heads, rival.cut([e, a]), e]],
  'sends another order than the expected one': ['!unexpected', [heads, ...all], { order: rival.id.toString('hex') }],
  'sends an order before the heads state it': ['a0 e1', [{ entries: heads.entries }, ae, a, e, heads, cutB]],
  "sends one of the owner's several orders": ['a0 e1 b2 c3 other-orders',
    [...all, { ...heads, order: several }]],
  "sends a stranger's order among several": ['!unexpected', [{ ...heads, order: several }, stranger.cut([e]), e]],
  'sends a batch that no heads name, and later ones': ['a0',
    [{ order: id, entries: [first.entry()] }, ...all]],
  'completes older heads in a busy order': ['a0 e1 b2 c3 whole', [heads, ...all, upTo(2)]],
  'skips deleted positions': ['skipped0-1 deleted b2 c3 deleted deleted', [trimmed, cutB, b, cutC, c, trimmed]],
  'skips more than is deleted': ['!gap', [trimmed, cutC, c]],
  'skips purged positions': ['purged skipped0-0 e1 purged', [purged, ae, e, purged]],
  'skips a position after a purge': ['purged !gap',
    [purged, new Order().cut([e], { height: 5, first: 4, purge: 10, slots: 2 }), e]],
  'skips what a restore has lost': ['restored skipped0-6 x7',
    [...afterRestore, inEra(new Order(), x, 1, { height: 5, first: 7 }), x]],
  'skips a position after a restore': ['restored !gap',
    [...afterRestore, inEra(new Order(), y, 2, { height: 5, first: 7 }), y]],
  'sends an order that is to be ignored': ['!malformed', [heads, ae], { ignoreOrder: true }],
};

describe('O14: a subscription to an ordered topic', { concurrency: 4, timeout: 300_000 }, () => {
  for (const [name, [expected, parts, options]] of Object.entries(cases)) {
    test(`judges a relay that ${name}`, async t => {
      assert.equal((await read(t, [parts], options)).text, expected);
    });
  }

  test('continues from a cursor that was saved within a cut, and refuses what does not follow it', async t => {
    const { cursor } = await read(t, [[heads, ae, a]]);
    const { text, events, requests } = await read(t, [[heads, ae, e, cutB, b, cutC, c, heads]], { cursor });
    assert.equal(text, 'e1 b2 c3 whole');
    assert.equal(askedPosition(requests[0]), 1);
    assert.match(events.at(-2).verdict.summary, /Its order rests on (\w{16}, ){3}\w{16}\.$/);
    assert.equal((await read(t, [[heads, ae, a]], { cursor })).text, '!order');
    assert.equal((await read(t, [[heads, cutB, b]], { cursor })).text, '!gap');
    assert.equal((await read(t, [[heads, new Order().cut([a, b]), b]], { cursor })).text, '!order');
    assert.equal((await read(t, [[{ entries: heads.entries }, e]], { cursor })).text, '!no-order');
  });

  test('follows new orderers across connections, and never goes back to the former ones', async t => {
    const order = new Order();
    const before = await read(t, [[heads, order.cut([a]), a]]);
    const empty = order.replace([...'tuvw']).cut([]);
    const second = order.cut([e]);
    const { cursor } = await read(t, [[heads, empty, second]], { cursor: before.cursor });
    const rest = [e, order.cut([b, c]), b, c, heads];
    assert.equal((await read(t, [[heads, empty, second, ...rest]], { cursor })).text, 'e1 b2 c3 whole');
    const former = new Order().cut([b], { height: 9, first: 2 });
    assert.equal((await read(t, [[heads, former, b]], { cursor })).text, '!order');
  });

  test('remembers that only former orderers vouch for a part', async t => {
    const order = new Order();
    const before = await read(t, [[heads, order.cut([a]), a]]);
    const parts = [heads, order.replace([...'tuvw'], { height: 5 }).cut([e, b, c]), e, b, c];
    const { cursor } = await read(t, [parts], { cursor: before.cursor });
    assert.equal((await read(t, [[heads]], { cursor })).text, 'former-orderers');
  });

  test('goes on in an order that begins meanwhile, and gets each message once', async t => {
    const plain = { entries: [other.entry()] };
    const { text } = await read(t, [[plain, e, b, heads], [heads, ae, a, cutB, b, cutC, c, heads]]);
    assert.equal(text, 'e a0 skipped1-1 b2 c3 no-order');
  });

  test('passes lost positions once their batches are read without the order', async t => {
    const plain = await read(t, [[heads, e, a]], { ignoreOrder: true });
    assert.deepEqual([plain.text, plain.requests[0]], ['e a', '/topics/news/proofs?no-order']);
    const { text } = await read(t, [[heads, cutB, b, cutC, c, heads]], { cursor: plain.cursor });
    assert.equal(text, 'skipped0-1 b2 c3 no-order');
  });

  test('begins again at position 0 in the order that follows a purge', async t => {
    const { cursor } = await read(t, [[heads, ae, a]]);
    const later = { ...purged, order: several };
    const cut = new Order({ admin: 'deputy' }).cut([e], { purge: 10 });
    const { text } = await read(t, [[later, cut, e, later]], { cursor });
    assert.equal(text, 'purged e0 purged+other-orders');
  });

  test('tells a stalled order from a relay that has stopped', async t => {
    const stopped = writer => write(writer, [heads, ae, a, e]);
    const stalled = (writer, { every }) => stopped(writer) && every(200, () => writer.round(heads, false));
    const errors = await Promise.all([stalled, stopped].map(async script => {
      const events = await collect(subscribe(cluster, 'news', { relays: [await relay(t, script)] }), isProblem);
      return events.at(-1).error;
    }));
    assert.deepEqual(errors.map(error => error.code), ['order-stalled', 'stalled']);
    assert.match(errors[0].message, /store 2 batches for which no position comes/);
  });

  test('refuses bad options at once', () => {
    for (const options of [{ order: 'news' }, { order: id.toString('hex'), ignoreOrder: true }]) {
      const relays = ['http://127.0.0.1'];
      assert.throws(() => subscribe(cluster, 'news', { relays, ...options }), { code: 'settings' });
    }
  });
});
