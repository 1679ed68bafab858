import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, whichCameFirst } from 'bft-verifier';
import { newFile } from './support/files.js';
import { exportOf, Order, orderedReceipt, ownedYaml } from './support/orders.js';
import { program, run } from './support/program.js';
import { first, linked, other } from './support/relay.js';
import { cat, keyOf, message, receipt, sha, Stream } from './support/signer.js';

const cluster = await Cluster.parse(ownedYaml);
const yamlPath = newFile('cluster.yaml', ownedYaml);
const [a, b, c] = first.batches;
const [d] = linked.batches;
const [e] = other.batches;
const pair = new Stream({ counter: 50 }).addChunks([message('one'), message('two')]);
const sport = new Stream({ topic: 'sports' }).add('goal').batches[0];
const heads = { entries: [first.entry(), other.entry()] };
const cut = (options, batches = [e, a, b, c]) => new Order(options).cut(batches);
const placed = (batch, ...rest) => orderedReceipt(batch, cut(...rest));
const ordered = fields => exportOf([cut(), e, a, b, c], fields);
const plain = exportOf([a, b, c, e, d]);
const nameOf = ({ stream, sequence }, digits = 64) => `${stream.id.toString('hex').slice(0, digits)}:${sequence}:0`;
const order = new Order().id.toString('hex');

/** The answer or its reason, the files, the messages' names, and the expected order. */
const cases = {
  'positions in an export': ['before', [ordered(heads)], ['0:0', '3:0']],
  'positions as verify --show prints them': ['after', [ordered(heads)], ['alice order 1:0', 'order 0:0']],
  "a key's first digits": ['before', [ordered(heads)], [`${keyOf('bob').hex.slice(0, 8)} 0:0`, 'alice 3:0']],
  'places in streams': ['after', [ordered(heads)], [nameOf(a), nameOf(e, 8)]],
  'a line that fits a position and a sequence': ['ambiguous', [ordered(heads)], ['alice 1:0', '0:0']],
  'an export without heads': ['before', [ordered()], ['0:0', '1:0']],
  'heads that state another order': ['other-orders', [ordered({ ...heads, order: sha('other') })], ['0:0', '1:0']],
  'such heads and the expected order': ['before', [ordered({ ...heads, order: sha('other') })], ['0:0', '1:0'], order],
  'a position beyond the file': ['not-found', [ordered(heads)], ['0:0', '4:0']],
  'an index beyond the batch': ['not-found', [ordered(heads)], ['0:1', '1:0']],
  'two names of one message': ['same-message', [ordered(heads)], ['0:0', nameOf(e)]],
  'an export and no names': ['ambiguous', [ordered(heads)]],
  'a truncated export': ['invalid', [ordered(heads).subarray(0, -1)], ['0:0', '1:0']],
  'one stream without an order': ['after', [plain], ['alice 2:0', 'alice 1:0']],
  'a stream that continues another': ['before', [plain], [nameOf(c), nameOf(d)]],
  'two streams without an order': ['no-position', [plain], [nameOf(a), nameOf(e)]],
  'a sequence that several streams have': ['ambiguous', [plain], ['0:0', '2:0']],
  'a position in a file without an order': ['not-found', [plain], ['order 1:0', '2:0']],
  'two receipts': ['after', [placed(a), placed(e)]],
  'two receipts in one file': ['before', [cat(placed(e), placed(a))]],
  'a receipt without a position': ['no-position', [placed(a), receipt(e)]],
  'a receipt without a position, and an export with it': ['before', [receipt(e), ordered(heads)], [nameOf(e), '1:0']],
  'two receipts of one stream': ['before', [receipt(a), receipt(c)]],
  'two messages of one batch': ['after', [receipt(pair, { positions: [1] }), receipt(pair, { positions: [0] })]],
  "a receipt's neighbour": ['before', [receipt(pair, { positions: [1] })], ['0:0', '0:1']],
  'the same receipt twice': ['not-found', [receipt(a), receipt(a)]],
  'two topics': ['different-topics', [placed(a), receipt(sport)]],
  'two orders': ['different-orders', [placed(a), placed(e, { admin: 'deputy' })]],
  "a stranger's order": ['invalid', [placed(a, { admin: 'stranger' }), placed(e, { admin: 'stranger' })]],
  'two batches at one position': ['conflict', [placed(a, {}, [a]), placed(e)]],
  'two batches in one slot': ['conflict', [receipt(a), receipt(new Stream().add('forged').batches[0])]],
};

function bftVerify(files, ...args) {
  const paths = files.map(bytes => newFile('proof', bytes));
  return run(program(), ['verify', ...paths, '-c', yamlPath, ...args]).catch(error => error);
}

test('O15: both verifiers say which message came first for', { concurrency: 2 }, async t => {
  await Promise.all(Object.entries(cases).map(([name, [expected, files, messages, order]]) => t.test(name, async () => {
    const ours = await whichCameFirst(cluster, files, { messages, order });
    assert.equal(ours.reason ?? ours.kind, expected, ours.summary);
    const options = [...order ? ['--order', order] : [], '--json', '--which-first', ...messages ?? []];
    const { code = 0, stdout } = await bftVerify(files, ...options);
    const theirs = JSON.parse(stdout.split('\n')[0]);
    assert.deepEqual([theirs.answer, theirs.reason], [ours.kind, ours.reason ?? null]);
    assert.deepEqual(theirs.messages.map(it => it.stream), ours.messages.map(it => it.stream));
    assert.equal(code, { before: 0, after: 0, invalid: 10 }[expected] ?? 11);
    if (expected !== 'invalid') assert.equal(theirs.summary, ours.summary);
  })));
});

test('O15: the answer names both messages, the earlier first, and whose word it is', async () => {
  const { stdout } = await bftVerify([placed(a), placed(e)], '--which-first');
  assert.match(stdout, /message order 0:0 of \w{16} came before order 1:0 of "alice" in the topic "news"\. That order/);
  assert.match(stdout, /The topic's owner could sign for other orders too/);
  assert.ok(stdout.includes(`Earlier: ${nameOf(e)} in `));
  const { summary } = await whichCameFirst(cluster, [ordered(heads)], { messages: ['0:0', '1:0'] });
  assert.match(summary, /That order rests on (\w{16}, ){3}\w{16}\.$/);
});

test('a question that cannot be read is refused', async () => {
  for (const messages of [['0:0'], ['0:0', 'first'], ['0:0', '-1:0']]) {
    await assert.rejects(whichCameFirst(cluster, [plain], { messages }), { code: 'settings' });
    assert.equal((await bftVerify([plain], '--which-first', ...messages)).code, 1);
  }
  await assert.rejects(whichCameFirst(cluster, plain), { code: 'settings' });
  assert.equal((await bftVerify([plain, plain])).code, 1);
  assert.equal((await bftVerify([plain], '--show', '--which-first')).code, 1);
  assert.equal((await bftVerify([placed(a), placed(e)], '--require-heads', '--which-first')).code, 10);
});
