// Writes test/ordered.json: real proofs of an ordered topic, from before and after a replacement of orderers.
import { writeFileSync } from 'node:fs';
import { filesOf } from '../test/support/corpus.js';
import { LiveCluster, until } from '../test/support/program.js';

const live = new LiveCluster();
try {
  await live.start();
  for (const name of ['o1', 'o2', 'o3', 'o4', 'o5']) await live.startOrderer(name);
  await live.bft('topic', 'add', 'bids', '--orderers', 'o1,o2,o3,o4', '--publish', '*', '--read', '*');
  const proofs = { before: await live.publish('bids', 'one\ntwo\n', '--ordered') };
  await live.bft('publish', 'bids', 'three', '-i', 'bob', '--ordered');
  await live.bft('topic', 'edit', 'bids', '--orderers', 'o5,o2,o3,o4');
  await until(() => live.bft('order', 'finish', 'bids').then(() => true, () => false), 'the new orderers');
  proofs.after = await live.publish('bids', 'four\n', '--ordered', '--timestamp');
  await live.bft('publish', 'bids', 'five', '-i', 'bob', '--ordered');
  proofs.whole = await live.export('bids');
  proofs.headless = await live.export('bids', '--no-heads', '--ordered');
  const files = filesOf(proofs).map(({ name, bytes }) => ({ name, base64: bytes.toString('base64') }));
  const text = JSON.stringify({ yaml: live.yaml, files }, undefined, 2);
  writeFileSync(new URL('../test/ordered.json', import.meta.url), text + '\n');
} finally {
  await live.stop();
}
