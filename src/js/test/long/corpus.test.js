import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { subscribe, textOf, verifyReceipt } from 'bft-verifier';
import { filesOf, longLine, makeCorpus } from '../support/corpus.js';
import { compareMutations } from '../support/differential.js';
import { split } from '../support/mutations.js';
import { LiveCluster } from '../support/program.js';
import { collect, verify, words } from '../support/read.js';

const live = new LiveCluster();
const started = new Date();
const news = ['one\n', 'two\n', longLine, longLine, longLine, 'three\n'];
const isRecent = time => time >= started && time <= new Date();
const settles = event => event.kind === 'complete' || event.kind === 'problem';
const follow = (topic, cursor) => subscribe(live.cluster, topic, { relays: [live.url], cursor });

describe('a real cluster', () => {
  let proofs;
  after(() => live.stop());
  before(async () => {
    await live.start();
    proofs = await makeCorpus(live);
    await live.startGateway(...['news', 'purged', 'trimmed'].flatMap(it => ['--public', it]));
  });

  test('exports linked streams of two epochs, complete as of now', async () => {
    const { messages, report } = await verify(live.cluster, proofs.news);
    assert.deepEqual(messages.map(message => textOf(message.payload)), news);
    assert.deepEqual([report.epochs, report.streams.length, report.outsideLinks], [[0, 1], 2, []]);
    const proof = split(proofs.news).records.findLast(record => record.kind === 1).content;
    assert.equal(proof[proof.indexOf('bft.batch') + 104], 2, 'The second stream has a link.');
    assert.ok(isRecent(report.completeness.asOf));
    assert.equal((await verify(live.cluster, proofs.headless)).report.completeness, undefined);
  });

  test('proves its purge, its retention and its promise', async () => {
    const of = async name => (await verify(live.cluster, proofs[name])).report.completeness;
    assert.ok((await of('purged')).purgeCounter > 0n);
    assert.deepEqual((await of('trimmed')).deleted.map(slots => [slots.first, slots.last]), [[0n, 0n]]);
    assert.equal((await of('ledger')).appendOnly.seconds, Infinity);
  });

  test('dates a receipt', async () => {
    const { epoch, timestamp, publisher } = await verifyReceipt(live.cluster, proofs.linked);
    assert.deepEqual([epoch, live.cluster.nameOf(publisher), isRecent(timestamp.existedBy)], [1, 'alice', true]);
  });

  test('feeds a subscriber from its cursor, with purges and deletions', async () => {
    const subscription = follow('news');
    const start = await collect(subscription, () => true);
    const rest = await collect(follow('news', subscription.cursor()), settles);
    assert.deepEqual(words([...start, ...rest]), [...news, 'complete']);
    assert.deepEqual(words(await collect(follow('purged'), settles)), ['purged', 'new\n', 'complete']);
    assert.deepEqual(words(await collect(follow('trimmed'), settles)), ['deleted', 'y'.repeat(200), 'complete']);
  });

  test('makes proofs whose 95,000 mutations both verifiers judge alike', async t => {
    await live.stop();
    await compareMutations(t, live.yaml, filesOf(proofs), 95_000);
  });
});
