import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BftError, Cluster } from 'bft-verifier';
import { newFile } from './support/files.js';
import { exportOf, Order, orderedReceipt, ownedYaml, recorded } from './support/orders.js';
import { program, run } from './support/program.js';
import { verify } from './support/read.js';
import { first, other } from './support/relay.js';
import { cat, keyOf, receipt, sha, Stream } from './support/signer.js';

const real = await Cluster.parse(recorded.yaml);
const owned = await Cluster.parse(ownedYaml);
const [a, b, c] = first.batches;
const [e] = other.batches;

function bftVerify(yaml, bytes, ...args) {
  return run(program(),
    ['verify', newFile('proof', bytes), '-c', newFile('cluster.yaml', yaml), '--json', '--allow-partial', ...args]);
}

function verdict(cluster, bytes, options) {
  return verify(cluster, bytes, options).then(() => 'valid', error => error instanceof BftError ? error.code : error);
}

for (const { name, bytes } of recorded.files) {
  test(`O10: the recorded proof "${name}" has the order and the positions that bft verify shows`, async () => {
    const { batches, report } = await verify(real, bytes);
    const { stdout } = await bftVerify(recorded.yaml, bytes, '--show');
    const lines = stdout.trim().split('\n').map(line => JSON.parse(line));
    const [{ order: id, topic, ...theirs }] = lines.at(-1).orders;
    const [{ order, orderPosition }] = batches;
    const ours = report?.order
      ?? { ...order, charters: [order.orderers], firstBatch: orderPosition, lastBatch: orderPosition,
        missingBatches: 0 };
    assert.deepEqual(ours, { id, ...theirs });
    assert.deepEqual([topic, ours.replacements], ['bids', name === 'before' ? 0 : 1]);
    const positions = batches.flatMap(batch => batch.messages.map(it => `${batch.orderPosition}:${it.position}`));
    assert.deepEqual(positions,
      { before: ['0:0', '0:1'], after: ['2:0'] }[name] ?? ['0:0', '0:1', '1:0', '2:0', '3:0']);
    assert.equal(await verdict(real, bytes, { order: id.toUpperCase() }), 'valid');
  });
}

test('O10: no bit of the proof in a recorded receipt can be flipped', async () => {
  const bytes = recorded.after;
  for (let at = bytes.indexOf('bft.order\0'); at < bytes.length; at++) {
    const flipped = Buffer.from(bytes);
    flipped[at] ^= 1 << at % 8;
    assert.match(await verdict(real, flipped), /^(altered|malformed|wrong-cluster)$/, `byte ${at}`);
  }
});

const of = (order, options) => orderedReceipt(a, order.cut([a], options));
const twoCuts = (options, order = new Order()) => exportOf([order.cut([a]), a, order.cut([b], options), b]);
const replaced = options => new Order().replace([...'tuvw'], options);
const idOf = options => new Order(options).id.toString('hex');
const purgedGap = () => exportOf([new Order().cut([a, new Stream({ counter: 1 }).add('x').batches[0], b, c]), a, b, c],
  { entries: [first.entry()], purge: 5 });
const inbox = new Stream({ topic: 'inbox/bob@globex' }).add('x').batches[0];
const inInbox = admin => orderedReceipt(inbox, new Order({ admin, topic: 'inbox/bob@globex' }).cut([inbox]));

function withDamagedRepeat() {
  const order = replaced();
  const parts = [order.cut([a]), a, order.cut([b]), b];
  parts[2][order.genesis.length - 1] ^= 1;
  return exportOf(parts);
}

/** The verdict, the file, and the id of the expected order. */
const cases = {
  'a quorum': ['valid', of(new Order())],
  'a single orderer': ['valid', of(new Order({ orderers: ['p'] }), { signers: [0] })],
  'too few signatures': ['altered', of(new Order(), { signers: [0, 1] })],
  'three of five orderers': ['altered', of(new Order({ orderers: [...'pqrst'] }))],
  'one signature three times': ['malformed', of(new Order(), { signers: [0, 0, 0] })],
  'one orderer three times': ['malformed', of(new Order({ orderers: [...'ppps'] }))],
  'a bad signature beside a quorum': ['altered', of(new Order(), { signers: [0, 1, 2, 3], keys: [...'pqrx'] })],
  'a signer beyond the charter': ['altered', of(new Order(), { signers: [0, 1, 4], keys: [...'pqrst'] })],
  'a vote with an anchor': ['altered', of(new Order(), { anchor: sha('anchor') })],
  'a position that JavaScript cannot hold': ['malformed', of(new Order(), { first: 2 ** 53 - 1 })],
  'another topic': ['altered', of(new Order({ topic: 'newer' }))],
  'another cluster': ['wrong-cluster', of(new Order({ cluster: sha('other') }))],
  'a cut without the batch': ['order', orderedReceipt(a, new Order().cut([b, e]))],
  'an unsigned genesis': ['altered', of(new Order({ signer: 'stranger' })), idOf()],
  'an unknown admin': ['unexpected', of(new Order({ admin: 'stranger' }))],
  'an unknown admin in an export': ['unexpected', twoCuts({}, new Order({ admin: 'stranger' }))],
  "another organisation's admin": ['unexpected', of(new Order({ admin: 'rival' }))],
  'the admin of the organisation that an inbox names': ['valid', inInbox('rival')],
  "the admin whose pattern covers another's inbox": ['unexpected', inInbox('admin')],
  'an unknown admin and the expected id': ['valid', of(new Order({ admin: 'stranger' })), idOf({ admin: 'stranger' })],
  'another order than the expected one': ['unexpected', of(new Order()), idOf({ admin: 'deputy' })],
  'an expected id and a receipt without a position': ['unexpected', cat(of(new Order()), receipt(b)), idOf()],
  'an expected id and an export without positions': ['unexpected', exportOf([a]), idOf()],
  'an expected id and no batch at all': ['unexpected', exportOf([], {}), idOf()],
  'two receipts for one position': ['fork', cat(of(new Order()), orderedReceipt(e, new Order().cut([e])))],
  'new orderers': ['valid', of(replaced())],
  'former orderers': ['altered', of(replaced(), { keys: [...'pqrs'] })],
  'a replacement by too few': ['altered', of(replaced({ signers: [0, 1] }))],
  'a cut that is not above the replacement': ['altered', of(replaced({ height: 5 }), { height: 5 })],
  'two cuts': ['valid', twoCuts()],
  'a cut that skips heights': ['valid', twoCuts({ height: 3, previous: sha('unseen') })],
  'a cut after another one': ['order', twoCuts({ previous: sha('other') })],
  'two cuts at one height': ['order', twoCuts({ height: 1 })],
  'swapped batches': ['order', exportOf([new Order().cut([a, e]), e, a])],
  'a batch before the first cut': ['order', exportOf([a, new Order().cut([a, b]), b])],
  'a batch after the last cut': ['order', exportOf([new Order().cut([a]), a, b])],
  'a missing batch without heads': ['gap', exportOf([new Order().cut([a, e, b]), a, b])],
  'a purged batch with heads': ['valid', purgedGap()],
  'mixed orders': ['order',
    exportOf([new Order().cut([a]), a, new Order({ admin: 'deputy' }).cut([b], { height: 3, first: 1 }), b])],
  'a return to former orderers': ['order',
    exportOf([replaced().cut([a]), a, new Order().cut([b], { height: 9, first: 1 }), b])],
  'two different replacements': ['order',
    exportOf([replaced().cut([a]), a, new Order().replace([...'wxyz']).cut([b], { height: 9, first: 1 }), b])],
  'a damaged copy of a signature that is already verified': ['valid', withDamagedRepeat()],
  'bytes after the proof': ['malformed', exportOf([cat(new Order().cut([a]), [0]), a])],
};

test('O10: both verifiers judge a file with', { concurrency: 2 }, async t => {
  await Promise.all(Object.entries(cases).map(([name, [expected, bytes, order]]) => t.test(name, async () => {
    assert.equal(await verdict(owned, bytes, { order }), expected);
    const { code = 0 } = await bftVerify(ownedYaml, bytes, ...order ? ['--order', order] : []).catch(error => error);
    assert.equal(code, expected === 'valid' ? 0 : 10);
  })));
});

test('O10: an export counts the positions that it lacks', async () => {
  assert.deepEqual((await verify(owned, purgedGap())).report.order, {
    id: idOf(), admin: keyOf('admin').hex, orderers: [...'pqrs'].map(name => keyOf(name).hex), replacements: 0,
    charters: [[...'pqrs'].map(name => keyOf(name).hex)], firstBatch: 0, lastBatch: 3, missingBatches: 1,
  });
});

test('an expected order that is no id is refused, and not ignored', async () => {
  for (const order of ['', 'bids', null]) assert.equal(await verdict(owned, receipt(a), { order }), 'settings');
});
