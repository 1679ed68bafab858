// Writes test/recorded.json. A real cluster takes too long to make these proofs in each run of the short tests.
import { writeFileSync } from 'node:fs';
import { filesOf, makeCorpus } from '../test/support/corpus.js';
import { LiveCluster } from '../test/support/program.js';

const live = new LiveCluster();
try {
  await live.start();
  const files = filesOf(await makeCorpus(live)).map(({ name, bytes }) => ({ name, base64: bytes.toString('base64') }));
  const text = JSON.stringify({ yaml: live.yaml, files }, undefined, 2);
  writeFileSync(new URL('../test/recorded.json', import.meta.url), text + '\n');
} finally {
  await live.stop();
}
