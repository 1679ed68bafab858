import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, publish } from 'bft-verifier';
import { serve } from './support/relay.js';
import { chain, committeeFile, keyOf, message, receipt, Stream, yaml } from './support/signer.js';

const cluster = await Cluster.parse(yaml);

async function publishThrough(t, lie, known = cluster) {
  const gateway = await serve(t, (request, response) => {
    const { payload = 'hi', subject = 'a/b', id = (lie.user ?? '') + request.headers['idempotency-key'] } = lie;
    const batch = new Stream(lie).addChunks([message(payload, { 'bft-id': id })], { subject });
    response.end(lie.answer ?? JSON.stringify({ receipt: receipt(batch, lie).toString('base64') }));
  });
  return publish(known, 'news', 'hi', { gateway, subject: 'a/b', publishers: [keyOf('alice').hex] });
}

test('publish accepts only the receipt of its own message', async t => {
  assert.equal((await publishThrough(t, {})).receipt.topic, 'news');
  assert.equal((await publishThrough(t, { user: 'ann:' })).receipt.topic, 'news');
  for (const field of ['topic', 'payload', 'subject', 'id', 'publisher']) {
    await assert.rejects(publishThrough(t, { [field]: 'other' }), { code: 'unexpected' }, field);
  }
  await assert.rejects(publishThrough(t, { signers: [0, 1] }), { code: 'altered' });
  await assert.rejects(publishThrough(t, {}, await Cluster.parse(yaml, committeeFile(chain(1)))), { code: 'stale' });
  for (const answer of ['', 'null', '{"receipt":1}', '{"receipt":"?"}']) {
    await assert.rejects(publishThrough(t, { answer }), { code: 'malformed' });
  }
});

test('publish gives up on a gateway that does not finish its answer', async t => {
  const gateway = await serve(t, (_, response) => response.write('{'));
  await assert.rejects(publish(cluster, 'news', 'hi', { gateway, timeoutMs: 100 }), { code: 'stalled' });
});
