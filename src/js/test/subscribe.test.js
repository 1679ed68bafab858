import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Cluster, subscribe } from 'bft-verifier';
import { collect, words } from './support/read.js';
import { entries, faults, first, honest, linked, other, relay, serve } from './support/relay.js';
import { chain, keyOf, Stream, yaml } from './support/signer.js';

const cluster = await Cluster.parse(yaml);
const isComplete = event => event.kind === 'complete';
const isProblem = event => event.kind === 'problem';
const isEither = event => isComplete(event) || isProblem(event);
const timeoutMs = 15_000; // An honest relay must meet it on a busy machine too.
const long = new Stream().add(...Array.from({ length: 40 }, (_, i) => String(i)));

async function follow(t, scripts, options) {
  const relays = await Promise.all(scripts.map(script => relay(t, script)));
  return subscribe(cluster, 'news', { relays, signal: t.signal, ...options });
}

/** A relay of epoch 1 that ends its feed, so that no test waits for a timeout. */
function ending(script) {
  return (w, { unread, response }) => response.end(script(w.record(5, chain(1)), unread).take());
}

function backlog(ms) {
  return (w, { unread, every }) => {
    const left = unread(long);
    w.round({ entries: [long.entry()] }, false);
    return every(ms, () => left.length > 0 ? w.batches([left.shift()]) : w.round({ entries: [long.entry()] }));
  };
}

describe('a subscription', { concurrency: true, timeout: 300_000 }, () => {
  for (const [fault, [code, script]] of Object.entries(faults)) {
    test(`leaves a relay that ${fault}, and gets each message once`, async t => {
      const events = await collect(await follow(t, [script, honest], { timeoutMs }), isComplete);
      assert.equal(events.find(isProblem).error.code, code);
      assert.deepEqual(words(events.filter(event => !isProblem(event))), ['a', 'b', 'c', 'd', 'e', 'complete']);
    });
  }

  test('takes no round for complete that is older than a batch which it has delivered', async t => {
    const hiding = (w, { response }) => response.end(
      w.round({ entries: [first.entry(), other.entry()] }, false).batches(other.batches).round({}).take());
    const events = await collect(await follow(t, [hiding]), isEither);
    assert.deepEqual(words(events), ['e', 'relay']);
  });

  test('still times out after a garbage collection', async t => {
    setFlagsFromString('--expose-gc');
    const events = await collect(await follow(t, [faults.stops[1]], { timeoutMs }), event => {
      runInNewContext('gc()');
      return isProblem(event);
    });
    assert.deepEqual(words(events), ['a', 'stalled']);
  });

  test('reads a backlog for longer than its timeout', async t => {
    const events = await collect(await follow(t, [backlog(450)], { timeoutMs, bytesPerSecondMin: 50 }), isEither);
    assert.deepEqual(words(events).slice(39), ['39', 'complete']);
  });

  test('notices genuine batches that only trickle', async t => {
    assert.equal(words(await collect(await follow(t, [backlog(3000)], { timeoutMs }), isEither)).at(-1), 'stalled');
  });

  test('asks another relay when one never catches up', async t => {
    const options = { headAgeMaxMs: timeoutMs, timeoutMs: 8 * timeoutMs };
    const events = await collect(await follow(t, [backlog(1000), backlog(1)], options), isEither);
    assert.ok(words(events).includes('behind'));
    assert.deepEqual(words(events).filter(word => word !== 'behind').slice(39), ['39', 'complete']);
  });

  test('waits for a large batch that takes longer than its timeout', async t => {
    const large = new Stream().add('x'.repeat(800_000));
    const script = (writer, { every, response }) => {
      let left = writer.named(large.batches).round({ entries: [large.entry()] }).take();
      return every(450, () => {
        response.write(left.subarray(0, 20_000));
        left = left.subarray(20_000);
      });
    };
    const events = await collect(await follow(t, [script], { timeoutMs, bytesPerSecondMin: 1000 }), isEither);
    assert.deepEqual(events.map(event => event.kind), ['batch', 'complete']);
  });

  test('does not blame the relay for a slow application', async t => {
    const events = await collect(await follow(t, [honest], { timeoutMs }), async event => {
      if (event.batch?.sequence === 1n) await sleep(1.2 * timeoutMs);
      return isEither(event);
    });
    assert.equal(words(events).at(-1), 'complete');
  });

  test('counts a recent round only once', async t => {
    const time = Date.now();
    const subscription = await follow(t, [(w, { every }) => every(100, () => w.round({ time }))], { timeoutMs });
    assert.deepEqual(words(await collect(subscription, isProblem)), ['complete', 'stale']);
    assert.deepEqual(subscription.asOf, new Date(time));
  });

  test('reports each deletion and purge once, wherever its cursor is saved', async t => {
    const trimmed = new Stream({ counter: 40 }).add('x', 'y', 'z');
    const head = { purge: 10, entries: [linked.entry(), other.entry({ floor: 1 }), trimmed.entry({ floor: 2 })] };
    const script = (w, { unread }) =>
      w.round(head, false).batches([...unread(first), ...unread(linked), ...unread(trimmed).slice(-1)]).round(head);
    const events = [];
    for (let cursor; !events.some(isEither);) {
      const subscription = await follow(t, [script], { cursor });
      events.push(...await collect(subscription, () => true));
      cursor = subscription.cursor();
    }
    assert.deepEqual(words(events), ['purged', 'd', 'deleted', 'z', 'deleted', 'complete']);
    assert.deepEqual([events[2].first, events[2].last, events[4].publisher], [0n, 1n, keyOf('bob').hex]);
  });

  test('keeps the chain and the digests in its cursor', async t => {
    const subscription = await follow(t, [honest]);
    await collect(subscription, isComplete);
    const cursor = subscription.cursor();
    const resume = async (script, options) => collect(await follow(t, [script], { cursor, ...options }), isEither);
    await assert.rejects(resume(w => w.record(5, chain(2, { family: 'thief' }))), { code: 'fork' });
    await assert.rejects(resume(w => w.named(long.batches.slice(3, 4), { epoch: 1 })), { code: 'fork' });
    await assert.rejects(resume(honest, { cursor: cursor.slice(0, -8) }), { code: 'settings' });
    for (let at = 0; at < cursor.length - 1; at++) {
      const changed = cursor.slice(0, at) + (cursor[at] === 'A' ? 'B' : 'A') + cursor.slice(at + 1);
      await assert.rejects(resume(honest, { cursor: changed }), { code: 'settings' });
    }
    assert.deepEqual(words(await resume(w => w.round({ entries }), { timeoutMs })), ['stale']);
  });

  test('is not complete with a stream that retired keys have forged, even from a saved cursor', async t => {
    const forged = new Stream().add('w', 'x', 'y', 'z');
    const script = (w, { unread, response }) => response.end(
      w.named(unread(forged)).record(5, chain(1)).round({ epoch: 1, entries: [first.entry()] }).take());
    const subscription = await follow(t, [script]);
    assert.deepEqual(words(await collect(subscription, isEither)), ['w', 'x', 'y', 'z', 'unconfirmed']);
    const [{ error }] = await collect(await follow(t, [script], { cursor: subscription.cursor() }), isEither);
    assert.match(error.message, /retired committee certified batch 3/);
  });

  test("is complete once a retired committee's stream is confirmed, deleted or continued", async t => {
    const head = entry => ({ epoch: 1, entries: [first.entry(entry)] });
    const [a, b, c] = first.batches;
    for (const [more, last, expected] of [
      [[], head({ end: 2 }), []],
      [[], head({ floor: 3 }), ['deleted']],
      [[c], head(), ['c']],
    ]) {
      const script = w => w.round(head(), false).batches([a, b]).round(head({ end: 1 }))
        .batches(more, { epoch: 1 }).round(last);
      const subscription = await follow(t, [ending(script)]);
      assert.deepEqual(words(await collect(subscription, isProblem)), ['a', 'b', ...expected, 'complete', 'relay']);
      const resumed = await follow(t, [ending(w => w.round(last))], { cursor: subscription.cursor() });
      assert.deepEqual(words(await collect(resumed, isEither)), ['complete']);
    }
  });

  test('H2: holds back a batch until f + 1 heads reach its slot, and is complete without it', async t => {
    const [a, b, c] = first.batches;
    const upTo = (end, ...more) => ({ epoch: 1, entries: [first.entry({ end }), ...more] });
    const hidden = w => w.batches([a, ...other.batches, b, c], { epoch: 1 });
    for (const [script, expected] of [
      [w => hidden(w), ''],
      [w => hidden(w).round(upTo(3)), 'a b c whole'],
      [w => hidden(w).round([upTo(3), upTo(3), upTo(3, other.entry())]), 'a b c partial'],
      [w => hidden(w).round(upTo(1), false).round(upTo(3, other.entry())), 'a e b c whole'],
      [w => hidden(w).round({ entries }), ''],
      [w => w.batches([a, b, c, ...linked.batches]).round(upTo(2, linked.entry())), 'a b'],
      [w => w.batches([a, b, c, ...linked.batches]).round(upTo(3, linked.entry())), 'a b c d whole'],
    ]) {
      const events = await collect(await follow(t, [ending(script)]), isProblem);
      assert.equal(events.slice(0, -1).flatMap(event => event.verdict?.kind ?? words([event])).join(' '), expected);
      assert.equal(events.at(-1).error.code, 'relay');
    }
  });

  test('does not keep any amount of batches that no heads name', async t => {
    const large = new Stream().add(...Array(35).fill('x'.repeat(2_000_000)));
    const subscription = await follow(t, [w => w.batches(large.batches)], { timeoutMs: 200_000 });
    assert.deepEqual(words(await collect(subscription, isProblem)), ['too-large']);
  });

  test('H4: gives each complete round the verdict of an export', async t => {
    for (const [head, expected] of [
      [{}, []], [{ purge: 5 }, ['purged']], [{ entries: [first.entry({ floor: 3 })] }, ['deleted']],
      [{ entries: [first.entry({ floor: 3 })], age: 60, deletedAge: 59 }, ['deleted']],
      [{ entries: [first.entry({ floor: 3 })], age: 60, deletedAge: 60 }, []],
    ]) {
      const { verdict } = (await collect(await follow(t, [w => w.round(head)]), isEither)).at(-1);
      assert.deepEqual(verdict.reasons, expected);
    }
  });

  test('says whether the promise covers its streams', async t => {
    for (const [promised, expected] of [[10, true], [11, false]]) {
      const script = w => w.batches(first.batches).round({ entries: [first.entry()], age: -1, promised });
      assert.equal((await collect(await follow(t, [script]), isEither)).at(-1).appendOnly.coversAll, expected);
    }
  });

  test('posts a cursor of more than 64 streams', async t => {
    const many = Array.from({ length: 65 }, (_, i) => new Stream({ counter: i + 1 }).add('x'));
    const requests = [];
    const script = (w, { unread, request }) => {
      requests.push(`${request.method} ${request.url}`);
      w.batches(many.flatMap(unread)).round({ entries: many.map(stream => stream.entry()) });
    };
    const subscription = await follow(t, [script], { timeoutMs: 120_000 });
    assert.equal((await collect(subscription, isEither)).length, 66);
    assert.deepEqual(words(await collect(subscription, isEither)), ['complete']);
    assert.deepEqual(requests, ['GET /topics/news/proofs', 'POST /proofs/news']);
  });

  test('withholds unexpected publishers, and ends on its signal', async t => {
    const stop = new AbortController();
    const subscription = await follow(t, [honest], { publishers: [keyOf('alice').hex], signal: stop.signal });
    const events = await collect(subscription, event => isComplete(event) && stop.abort());
    assert.deepEqual(words(events), ['a', 'b', 'c', 'd', 'unexpected', 'complete']);
  });

  test('reports a refusal, and follows no redirect', async t => {
    const location = await relay(t, honest);
    const relays = [
      await serve(t, (_, response) => response.writeHead(403).end('{"detail":"Not public."}')),
      await serve(t, (_, response) => response.writeHead(302, { location }).end()),
    ];
    const events = await collect(subscribe(cluster, 'news', { relays }), event => event.relay !== relays[0]);
    assert.deepEqual(words(events), ['relay', 'relay']);
    assert.match(events[0].error.message, /403. Not public/);
  });

  test('refuses bad options at once', () => {
    for (const options of [{}, { relays: ['relay'] }, { relays: ['http://127.0.0.1'], timeoutMs: NaN }]) {
      assert.throws(() => subscribe(cluster, 'news', options), { code: 'settings' });
    }
  });
});
