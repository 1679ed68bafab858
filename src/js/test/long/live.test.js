import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { subscribe } from 'bft-verifier';
import { launch, openApplication } from '../support/browser.js';
import { newFolder } from '../support/files.js';
import { LiveCluster } from '../support/program.js';
import { collect, verify, words } from '../support/read.js';

async function start(t) {
  const live = new LiveCluster();
  t.after(() => live.stop());
  await live.start();
  return live;
}

test('a page follows a topic across a restart of the gateway, a change of committee and a purge', async t => {
  const live = await start(t);
  const browser = await launch();
  t.after(() => browser.close());
  const page = await openApplication(t, browser);
  const options = { yaml: live.yaml, relays: [live.url] };
  const completeAfter = (text, epoch) => page.waitForSelector(`.batch:text-is("${text}") ~ .complete.epoch-${epoch}`);

  await live.publish('news', 'one');
  await live.startGateway('--public', 'news');
  await page.evaluate(it => void globalThis.follow(it), options);
  await completeAfter('one', 0);
  await live.stopGateway();
  await live.publish('news', 'two');
  await page.waitForSelector('.problem');
  await live.startGateway('--public', 'news', '--topic', 'news', '--allow-origin', new URL(page.url()).origin);
  await completeAfter('two', 0);
  await live.rotate(3);
  await page.evaluate(async ({ yaml, relays: [gateway] }) => {
    const { publish, Cluster } = globalThis.bft;
    await publish(await Cluster.parse(yaml), 'news', 'three', { gateway });
  }, options);
  await completeAfter('three', 1);
  await live.bft('topic', 'purge', 'news', '--yes');
  await page.waitForSelector('.purged');
  await live.publish('news', 'four');
  await completeAfter('four', 1);
  assert.deepEqual(await page.locator('.batch').allTextContents(), ['one', 'two', 'three', 'four']);
  assert.deepEqual(new Set(await page.locator('.problem').allTextContents()), new Set(['relay']));

  await page.reload();
  await live.publish('news', 'five');
  await page.evaluate(it => void globalThis.follow({ ...it, cursor: globalThis.localStorage.cursor }), options);
  await completeAfter('five', 1);
  assert.deepEqual(await page.locator('li:not(.complete)').allTextContents(), ['five']);
});

test('a slow reader gets a long backlog of 66 streams without a problem, and resumes after it', async t => {
  const live = await start(t);
  await live.publish('news', ('x'.repeat(199) + '\n').repeat(200_000));
  for (let i = 0; i < 65; i++) await live.publish('news', 'x', '--data', newFolder());
  await live.startGateway('--public', 'news');
  const subscription = subscribe(live.cluster, 'news', { relays: [live.url] });
  const streams = new Set();
  let messages = 0;
  for await (const event of subscription) {
    assert.ifError(event.error);
    if (event.kind === 'complete') break;
    if (event.kind !== 'batch') continue;
    streams.add(event.batch.stream);
    messages += event.batch.messages.length;
    await sleep(event.batch.messages.length / 10);
  }
  assert.deepEqual([messages, streams.size], [200_065, 66]);
  assert.deepEqual(words(await collect(subscription, () => true)), ['complete']);
});

test("the program's encrypted and large messages are not taken for plain ones", async t => {
  const live = await start(t);
  await live.bft('encryption-key', '-i', 'bob');
  await live.publish('news', 'secret', '--encrypt-to', 'bob');
  await live.bft('publish', 'news', '-i', 'alice', '--file', live.path, '--chunked');
  const { messages } = await verify(live.cluster, await live.export('news'));
  assert.deepEqual(messages.map(message => message.kind), ['encrypted', 'large', 'large']);
});
