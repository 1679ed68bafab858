import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { launch, openApplication } from './support/browser.js';
import { fixtures, packageRoot, readText } from './support/files.js';
import { recorded } from './support/orders.js';
import { entries, faults, first, honest, relay, serve } from './support/relay.js';
import { cat, chain, committeeFile, message, receipt, Stream, Writer, yaml } from './support/signer.js';
import { needsVectors, vectors } from './support/vectors.js';

const pagePath = join(packageRoot, 'dist/bft-verify.html');
const browser = await launch();
const page = await browser.newPage();
const [a, b, c] = first.batches;
after(() => browser.close());

async function result() {
  const state = await page.locator('#verdict[class]:not(.busy)').getAttribute('class');
  return `${state}: ${await page.innerText('#verdict')}\n${await page.innerText('#details')}`;
}

async function pick(files) {
  const list = Object.entries(files).map(([name, content]) => ({ name, mimeType: '', buffer: Buffer.from(content) }));
  await page.setInputFiles('#files', list);
  return result();
}

async function open(proof) {
  await page.goto(pathToFileURL(pagePath).href);
  return pick({ 'cluster.yaml': yaml, proof });
}

test('the offline page is small, and its policy lets it reach no server', async t => {
  assert.ok(statSync(pagePath).size < 125_000);
  assert.match(await open(receipt(a)), /^valid: .*1 message in the topic "news".*no timestamp.*witness 0 \(Acme\)/s);
  const url = await serve(t, (_, response) => response.end());
  await assert.rejects(page.evaluate(address => fetch(address, { mode: 'no-cors' }), url), /Failed to fetch/);
});

test("a message's text stays text, and what is no text is not shown", async () => {
  const markup = '<img src=x onerror=alert(1)><script>alert(1)</script>';
  const chunks = [message(markup), message('a\u202eb'), message('secret', { 'bft-seal': '1' }),
    message('secret', { 'bft-transfer': '1' }), message([255]), cat('secret')];
  const text = await open(receipt(new Stream({ topic: markup }).addChunks(chunks, { subject: markup })));
  assert.deepEqual(await page.locator('pre').allTextContents(), [markup, 'a⟨U+202E⟩b']);
  const joined = ['\u{1f469}\u200d\u{1f4bb}', '\u0645\u06cc\u200c\u0631\u0648\u0645'];
  const hiding = 'pay\u200dme';
  await open(receipt(new Stream().addChunks([...joined, hiding].map(payload => message(payload)))));
  assert.deepEqual(await page.locator('pre').allTextContents(), [...joined, 'pay⟨U+200D⟩me']);
  await open(receipt(new Stream({ topic: markup }).addChunks(chunks, { subject: markup })));
  assert.equal(await page.locator('main img, main script').count(), 0);
  assert.match(text, /is encrypted.*piece of a large message.*not text.*cannot be read/s);
});

test('the page says what an export proves and what it does not', async () => {
  const time = Date.UTC(2027, 0, 2);
  const of = (batches, head) => pick({ proof: new Writer().batches(batches).round({ time, ...head }).finish() });
  assert.match(await open(new Writer().batches([b]).finish()), /^partial: .*do not confirm.*lacks earlier/s);
  assert.match(await pick({ proof: new Writer().finish() }), /^partial: .*do not confirm/s);
  assert.match(await of([a, b, c], { entries: [first.entry()], age: -1 }),
    /^whole: .*whole topic "news" as of 2027-01-02 00:00:00.000 UTC.*append-only: .* for ever/s);
  const disputed = new Writer().round([{}, {}, { entries }]).finish();
  assert.match(await pick({ proof: disputed }), /^partial: .*a witness claims.*claimed by witness 2/s);
  assert.match(await of([c], { entries: [first.entry({ floor: 2 })], purge: 5, age: 86_400, promised: 11 }),
    /^partial: .*has purged.*for 1 day.*owner purged.*deleted: batches 0 to 1.*came before.*cover batch 2/s);
  assert.match(await pick({ 'committee.bft': committeeFile(chain(1)) }), /older than the last.*epoch 0 prove nothing/s);
  const unconfirmed = await of([a, b, c], { epoch: 1, entries: [first.entry({ end: 2 })] });
  assert.match(unconfirmed, /^partial: .*may never get.*Too few witnesses confirm batches 0 to 2/s);
  assert.doesNotMatch(unconfirmed, /whole|existed by/);
  assert.match(await of([a, b, c], { entries }), /^invalid: Invalid.*left out/s);
  assert.equal(await page.locator('pre').count(), 0);
});

test('the page names each restore, and calls a file whole only since then', async () => {
  const once = { epoch: 1, restores: [1] };
  const warning = /restored from backups in epoch 1, so messages from before that may be missing/;
  for (const [end, expected] of [[3, /^whole: .*"news" since the cluster's restore/s], [2, /^partial: /]]) {
    const writer = new Writer().record(5, chain(1, once)).batches([a, b, c]);
    const text = await open(writer.round({ ...once, entries: [first.entry({ end })] }).finish());
    assert.match(text, expected);
    assert.match(text, warning);
    assert.doesNotMatch(text, /retired committee|has changed/i);
  }
  assert.match(await open(receipt(a, { epochs: 3, restores: [1, 3] })),
    /^valid: .*from backups in epoch 1 and in epoch 3.*epoch 0 prove nothing/s);
  assert.doesNotMatch(await open(new Writer().round({}).finish()), /restored/);
  const pinned = await pick({ 'committee.bft': committeeFile(chain(1, once)) });
  assert.match(pinned, warning);
  assert.doesNotMatch(pinned, /complete|whole/i);
});

test('O10: the page shows the order, and takes the id of the expected one', async () => {
  await open(receipt(a));
  const text = await pick({ 'cluster.yaml': recorded.yaml, proof: recorded.whole });
  const [, id] = /^whole: .*batches from 0 to 3 in the order (\w{64}).*Position 0:1 of the order/s.exec(text);
  assert.equal(text.match(/These orderers have signed/g).length, 2);
  assert.doesNotMatch(text, /no proven order/);
  const withoutOwner = recorded.yaml.replace('organisations:', 'skipped:');
  assert.match(await pick({ 'cluster.yaml': withoutOwner }), /^whole: /);
  assert.match(await pick({ proof: recorded.headless }), /^invalid: Invalid.*no admin of the topic's owner/s);
  const expect = order => page.fill('#order', order).then(result);
  assert.match(await expect(id), /^partial: .*id that you entered/s);
  assert.match(await expect('0'.repeat(64)), /^invalid: Invalid.*and not in 0000/s);
  assert.match(await expect('12'), /^failed: Nothing was verified.*64 hex digits/s);
});

test('the page takes the expected topic, and a directory for the names', async () => {
  const of = name => fixtures().find(fixture => fixture.name === `f67510c2/promises/${name}`);
  const [bids, directory] = ['bids.export', 'directory.export'].map(of);
  await open(receipt(a));
  const unnamed = await pick({ 'cluster.yaml': readText(bids.folder, 'cluster.yaml'), proof: bids.bytes });
  assert.match(unnamed, /unnamed key/);
  const named = await pick({ names: directory.bytes });
  assert.match(named, /from "\w+@acme".*names are those of the directory as of/s);
  assert.doesNotMatch(named, /unnamed key/);
  assert.match(await page.fill('#topic', 'acme/bid').then(result), /^invalid: .*"acme\/bids", and not/s);
  assert.match(await pick({ names: directory.bytes.subarray(0, -1) }), /^failed: .*directory cannot be used/s);
});

test('the page takes dropped files, and explains wrong ones', async () => {
  assert.match(await open(yaml), /^invalid: Invalid/);
  const dataTransfer = await page.evaluateHandle(bytes => {
    const transfer = new globalThis.DataTransfer();
    transfer.items.add(new File([new Uint8Array(bytes)], 'a.receipt'));
    return transfer;
  }, [...receipt(a, { epoch: 1, heads: Array(2).fill({ entries, epoch: 1, time: 0 }) })]);
  await page.dispatchEvent('#drop', 'drop', { dataTransfer });
  assert.match(await result(), /^valid: .*existed by 1970.*known only from this file/s);
  assert.match(await pick({ proof: receipt(a, { epochs: 1, heads: [{ entries }, { entries }] }) }),
    /retired committee signed a timestamp.*epoch 0 prove nothing/s);
  assert.match(await pick({ 'cluster.yaml': yaml.replace('test', 'other') }), /^failed: .*different clusters/s);
  assert.match(await pick({ 'cluster.yaml': 'text' }), /^failed: Nothing was verified.*cluster.yaml is invalid/s);
  assert.match(await pick({ one: receipt(a), two: receipt(b) }), /Choose one/);
  await page.click('#clear');
  assert.match(await result(), /^waiting: Add cluster.yaml/);
});

test('a page leaves a relay that', { concurrency: true, timeout: 300_000 }, async t => {
  const application = await openApplication(t, browser);
  await Promise.all(Object.entries(faults).map(([fault, [code, script]]) => t.test(fault, async () => {
    const relays = [await relay(t, script), await relay(t, honest)];
    const words = await application.evaluate(it => globalThis.follow(it), { yaml, relays, once: true });
    assert.equal(words.find(word => word.length > 1), code);
    assert.equal(words.filter(word => word.length === 1).join(''), 'abcde');
  })));
});

test("Ed25519 is as strict as libsodium with the browser's WebCrypto too", needsVectors, async () => {
  const stdin = { contents: 'export * from "./ed25519.js"; export * from "./bytes.js";', resolveDir: 'dist/lib' };
  const { outputFiles } = await build({
    stdin, absWorkingDir: packageRoot, bundle: true, write: false, globalName: 'library',
  });
  await page.goto(pathToFileURL(pagePath).href);
  await page.evaluate(`${outputFiles[0].text}; globalThis.library = library`);
  const verdicts = await page.evaluate(all => {
    const { isSigned, fromHex } = globalThis.library;
    return Promise.all(all.map(it => isSigned(it.key, fromHex(it.message), fromHex(it.signature))));
  }, vectors());
  assert.deepEqual(verdicts, vectors().map(vector => vector.valid));
});
