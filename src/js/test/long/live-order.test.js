import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { publish, subscribe, textOf, whichCameFirst } from 'bft-verifier';
import { LiveCluster, until } from '../support/program.js';
import { collect, verify, words } from '../support/read.js';

const live = new LiveCluster();
const topics = ['bids', 'late', 'short', 'busy'];
const startGateway = () => live.startGateway('--topic', 'busy', ...topics.flatMap(topic => ['--public', topic]));
const follow = (topic, options) => subscribe(live.cluster, topic, { relays: [live.url], ...options });
const addTopic = (topic, ...args) => live.bft('topic', 'add', topic, '--publish', '*', '--read', '*', ...args);
const send = (topic, name, text, ...args) => live.bft('publish', topic, text, '-i', name, ...args);
const isProblem = event => event.kind === 'problem';
const placedIn = batches => batches.flatMap(({ messages, orderPosition }) =>
  messages.map(it => `${textOf(it.payload)}@${orderPosition ?? ''}`));
const placed = events => placedIn(events.flatMap(event => event.batch ?? []));
let stopOrderer;

/** Reads in the background, so that a test can change the cluster under an open connection. */
function watch(t, topic, options) {
  const stop = new AbortController();
  const events = [];
  const subscription = follow(topic, { signal: stop.signal, ...options });
  const reading = collect(subscription, event => !events.push(event));
  t.after(() => stop.abort() ?? reading);
  const wait = (what, condition) => until(condition, what, 60_000).catch(error => {
    throw new Error(`${error.message} ${words(events)} ${events.findLast(isProblem)?.error}\n${live.gateway.log}`);
  });
  return {
    events,
    cursor: () => subscription.cursor(),
    has: word => wait(word, () => words(events).includes(word)),
    completeAfter: word => wait(`complete after ${word}`, () => words(events).join(' ').match(`${word} .*complete`)),
  };
}

async function readAll(topic, options) {
  const events = await collect(follow(topic, options), event => event.kind === 'complete' || isProblem(event));
  assert.equal(events.at(-1).kind, 'complete', events.at(-1).error);
  return events;
}

describe('O14: the feed of a real gateway', { timeout: 900_000 }, () => {
  before(async () => {
    await live.start();
    stopOrderer = await live.startOrderer('o1');
    await addTopic('bids', '--orderers', 'o1');
    await addTopic('late');
    await addTopic('short', '--orderers', 'o1', '--retain-bytes', '100');
    await addTopic('busy', '--orderers', 'o1');
    await startGateway();
  });
  after(() => live.stop());

  test('has the positions of an export, through a restart, a stall and a change of orderers', async t => {
    await send('bids', 'bob', 'one', '--ordered');
    const reader = watch(t, 'bids');
    await reader.completeAfter('one');
    await send('bids', 'alice', 'two', '--ordered');
    await reader.completeAfter('two');
    assert.deepEqual(reader.events.filter(isProblem), []);

    await live.stopGateway();
    await send('bids', 'bob', 'three', '--ordered');
    await startGateway();
    await reader.completeAfter('three');

    await stopOrderer();
    await send('bids', 'alice', 'four');
    await reader.has('order-stalled');
    assert.deepEqual(placed(await readAll('bids', { ignoreOrder: true, cursor: reader.cursor() })), ['four@']);
    stopOrderer = await live.runOrderer('o1');
    await reader.completeAfter('four');

    await live.startOrderer('o2');
    await live.bft('topic', 'edit', 'bids', '--orderers', 'o2');
    await until(() => live.bft('order', 'finish', 'bids').then(() => true, () => false), 'the new orderer');
    await send('bids', 'bob', 'five', '--ordered');
    await reader.completeAfter('five');
    assert.equal(reader.events.findLast(event => event.batch).batch.order.replacements, 1);

    const file = await live.export('bids');
    assert.deepEqual(placed(reader.events), ['one@0', 'two@1', 'three@2', 'four@3', 'five@4']);
    assert.deepEqual(placed(reader.events), placedIn((await verify(live.cluster, file)).batches));
    assert.equal(reader.events.findLast(event => event.verdict).verdict.kind, 'whole');
    assert.equal((await whichCameFirst(live.cluster, [file], { messages: ['3:0', 'bob order 2:0'] })).kind, 'after');
  });

  test('follows a topic that gets an order, loses it, and gets another after a purge', async t => {
    await send('late', 'alice', 'plain');
    const reader = watch(t, 'late');
    await reader.completeAfter('plain');
    await live.bft('topic', 'edit', 'late', '--orderers', 'o1');
    await send('late', 'bob', 'placed', '--ordered');
    await reader.completeAfter('placed');
    assert.deepEqual(placed(reader.events), ['plain@', 'placed@1']);
    assert.deepEqual(reader.events.filter(isProblem), []);
    assert.deepEqual(placed(await readAll('late')), ['plain@0', 'placed@1']);

    await live.bft('topic', 'edit', 'late', '--orderers', 'none', '--yes');
    await send('late', 'bob', 'unplaced');
    await reader.has('no-order');

    await live.bft('topic', 'purge', 'late', '--yes');
    await live.bft('topic', 'edit', 'late', '--orderers', 'o1');
    await send('late', 'alice', 'anew', '--ordered');
    await reader.completeAfter('anew');
    assert.deepEqual(placed(reader.events), ['plain@', 'placed@1', 'anew@0']);
  });

  test('skips the positions that retention and a purge have deleted', async t => {
    for (const name of ['alice', 'bob', 'alice', 'bob']) await send('short', name, name.repeat(20), '--ordered');
    const stored = async () => words(await readAll('short', { ignoreOrder: true }));
    await until(async () => !(await stored()).includes('alice'.repeat(20)), 'retention');
    await send('short', 'alice', 'kept', '--ordered');
    const subscription = follow('short');
    const events = await collect(subscription, event => event.kind === 'complete');
    assert.equal(events.find(event => event.kind === 'skipped').first, 0);
    assert.equal(placed(events).at(-1), 'kept@4');

    await send('short', 'bob', 'unread', '--ordered');
    await live.bft('topic', 'purge', 'short', '--yes');
    await send('short', 'bob', 'new', '--ordered');
    const reader = watch(t, 'short', { cursor: subscription.cursor() });
    await reader.completeAfter('new');
    assert.deepEqual(words(reader.events).slice(0, 3), ['purged', 'skipped', 'new']);
    assert.deepEqual(placed(reader.events), ['new@6']);
  });

  test('becomes complete while messages keep coming, and continues a cursor that has ignored the order', async t => {
    let count = 0;
    let isOver = false;
    const publishing = (async () => {
      while (!isOver) await publish(live.cluster, 'busy', `m${count++}`, { gateway: live.url });
    })();
    try {
      await until(() => count > 20, 'a backlog');
      const plain = follow('busy', { ignoreOrder: true });
      const early = await collect(plain, event => event.batch?.sequence === 9n);
      const reader = watch(t, 'busy', { cursor: plain.cursor() });
      await reader.completeAfter(`m${count + 20}`);
      isOver = true;
      await publishing;
      await reader.completeAfter(`m${count - 1}`);
      assert.deepEqual(placed([...early, ...reader.events]),
        Array.from({ length: count }, (_, i) => `m${i}@${i < 10 ? '' : i}`));
      assert.deepEqual(reader.events.filter(isProblem), []);
    } finally {
      isOver = true;
      await publishing;
    }
  });
});
