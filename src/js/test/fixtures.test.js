import assert from 'node:assert/strict';
import { createReadStream } from 'node:fs';
import { test } from 'node:test';
import { Cluster, readExport, readNames, textOf, verify as verdictOn } from 'bft-verifier';
import { fixtureRoot, fixtures, readText } from './support/files.js';
import { program, run } from './support/program.js';
import { collect, verify } from './support/read.js';

const all = fixtures();

for (const { name, path, folder, bytes } of all) {
  test(`${name} has the messages that bft verify shows`, async () => {
    const { batches } = await verify(await Cluster.parse(readText(folder, 'cluster.yaml')), bytes);
    const { stdout } = await run(program(),
      ['verify', path, '--cluster', folder, '--show', '--json', '--allow-partial']);
    const theirs = stdout.trim().split('\n').map(line => JSON.parse(line)).filter(line => line.event === 'message')
      .map(it => [it.publisher, it.stream, BigInt(it.sequence), it.position, it.subject ?? '', it.contentType ?? '',
        it.payloadBase64 ?? Buffer.from(it.payload).toString('base64')]);
    const ours = batches.flatMap(({ publisher, stream, sequence, messages, neighbours = [] }) =>
      [...messages, ...neighbours].sort((one, other) => one.position - other.position)
        .map(it => [publisher, stream, sequence, it.position, it.subject, it.contentType,
          Buffer.from(it.payload ?? it.raw).toString('base64')]));
    assert.ok(ours.length > 0);
    assert.deepEqual(ours, theirs);
  });
}

test('an export of three epochs streams in small pieces, with keys and repeated headers', async () => {
  const { folder, path } = all.find(fixture => fixture.name === '1b4969d/changed/orders.export');
  const cluster = await Cluster.parse(readText(folder, 'cluster.yaml'), readText(folder, 'committee.bft'));
  const events = await collect(readExport(cluster, createReadStream(path, { highWaterMark: 37 })));
  assert.deepEqual(events.at(-1).report.epochs, [0, 1, 2]);
  assert.deepEqual([events[0].batch.oldEpoch, events.at(-2).batch.oldEpoch], [true, false]);
  const [{ key, headers }] = events.at(-2).batch.messages;
  assert.deepEqual([...key], [255, 0, 35]);
  assert.deepEqual(headers.map(({ name, value }) => [name, textOf(value)]), [['source', 'desk'], ['source', '\0']]);
});

test('D4: the directory of a release gives the names that bft verify shows', async () => {
  const of = name => all.find(fixture => fixture.name === `f67510c2/promises/${name}`);
  const { folder, path, bytes } = of('directory.export');
  const cluster = await Cluster.parse(readText(folder, 'cluster.yaml'));
  const directory = await readNames(cluster, bytes);
  const { keys } = directory;
  const { stdout } = await run(program(),
    ['verify', of('bids.export').path, '--cluster', folder, '--directory', path, '--json', '--allow-partial']);
  const named = JSON.parse(stdout).streams.filter(stream => !cluster.nameOf(stream.publisher));
  assert.ok(named.length > 0);
  for (const { publisher, names, keyRetired } of named) {
    assert.deepEqual(keys.get(publisher), { names, retired: keyRetired });
  }
  const { report } = await verdictOn(cluster, of('bids.export').bytes, { directory });
  assert.deepEqual(directory.orders.get('acme/bids'), [report.order.id]);
  directory.orders.set('acme/bids', ['0'.repeat(64)]);
  assert.match((await verdictOn(cluster, of('bids.export').bytes, { directory })).summary, /has never named/);
  const withoutAdmins = readText(folder, 'cluster.yaml').replace('organisations:', 'skipped:');
  assert.equal((await readNames(await Cluster.parse(withoutAdmins), bytes)).keys.size, 0);
  await assert.rejects(readNames(cluster, of('ledger.export').bytes), { code: 'unexpected' });
});

test('the cluster files of earlier releases keep their ids', async () => {
  for (const release of ['94b9a2b', '1b4969d', 'c5e46e61']) {
    for (const name of ['annotated', 'init']) {
      const read = suffix => readText(fixtureRoot, release, 'configuration', name + suffix);
      const cluster = await Cluster.parse(read('.yaml'));
      assert.equal(`cluster ${cluster.name} ${cluster.id}`, read('.settings.txt').split('\n')[0]);
    }
  }
});
