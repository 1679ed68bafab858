import assert from 'node:assert/strict';
import { test } from 'node:test';
import { publish, subscribe, verifyReceipt } from 'bft-verifier';
import { LiveCluster } from './support/program.js';
import { collect, verify, words } from './support/read.js';

const topic = 'größe/a b';
const started = new Date();
const isRecent = time => time >= started && time <= new Date();

test('a message through a real gateway has a receipt, and is in the feed and in an export', async t => {
  const live = new LiveCluster();
  t.after(() => live.stop());
  await live.start();
  await live.startGateway('--topic', topic, '--public', topic);
  const options = { gateway: live.url, subject: 'fx/é & ü', contentType: 'text/plain' };
  const { receipt } = await publish(live.cluster, topic, 'hello', options);
  assert.equal(live.cluster.nameOf(receipt.publisher), 'bob');
  const subscription = subscribe(live.cluster, topic, { relays: [live.url] });
  const events = await collect(subscription, event => event.kind !== 'complete');
  assert.equal(events.at(-1).batch?.digest, receipt.digest, events.at(-1).error);
  assert.deepEqual(words(await collect(subscription, () => true)), ['complete']);

  const { batches, report } = await verify(live.cluster, await live.export(topic));
  assert.deepEqual(batches.map(batch => batch.digest), [receipt.digest]);
  assert.ok(isRecent(report.completeness.asOf));
  const route = `${encodeURIComponent(topic)}/receipts/${receipt.stream}:${receipt.sequence}:0?timestamp`;
  const { timestamp } = await verifyReceipt(live.cluster, (await fetch(`${live.url}/topics/${route}`)).body);
  assert.ok(isRecent(timestamp.existedBy));
  await assert.rejects(publish(live.cluster, 'unserved', '', options), { code: 'relay' });
});
