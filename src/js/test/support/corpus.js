import { readExport } from 'bft-verifier';
import { newFolder } from './files.js';
import { until } from './program.js';
import { collect } from './read.js';

export const longLine = 'compress me '.repeat(1500) + '\n';

async function news(live, proofs) {
  proofs.plain = await live.publish('news', 'one\ntwo\n', '--subject', 'a/b');
  proofs.compressed = await live.publish('news', longLine.repeat(3), '--compress', '--timestamp');
  proofs.early = await live.export('news');
}

async function purged(live, proofs) {
  await live.publish('purged', 'gone\n');
  await live.bft('topic', 'purge', 'purged', '--yes');
  await live.publish('purged', 'new\n');
  proofs.purged = await live.export('purged');
}

async function trimmed(live, proofs) {
  for (const letter of 'xy') await live.publish('trimmed', letter.repeat(200));
  await until(async () => {
    proofs.trimmed = await live.export('trimmed');
    return (await collect(readExport(live.cluster, proofs.trimmed))).at(-1).report.completeness.deleted.length > 0;
  }, 'retention');
}

async function appendOnly(live, proofs) {
  await live.bft('topic', 'add', 'ledger', '--append-only', '--publish', '*', '--read', '*');
  await live.publish('ledger', 'kept\n');
  proofs.ledger = await live.export('ledger');
}

/** Makes real proofs with links, compression, two epochs, heads, a purge, retention, a promise and timestamps. */
export async function makeCorpus(live) {
  const proofs = {};
  await Promise.all([news, purged, trimmed].map(make => make(live, proofs)));
  await appendOnly(live, proofs);
  await live.rotate(3);
  // A publisher that has lost its journal begins a new stream, which links to its last one.
  proofs.linked = await live.publish('news', 'three\n', '--data', newFolder(), '--timestamp');
  proofs.several = Buffer.concat([proofs.plain, proofs.linked, proofs.compressed]);
  proofs.news = await live.export('news');
  proofs.headless = await live.export('news', '--no-heads');
  return proofs;
}

export const filesOf = proofs => Object.keys(proofs).sort().map(name => ({ name, bytes: proofs[name] }));
