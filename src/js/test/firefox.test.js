import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import puppeteer from 'puppeteer-core';
import { pathOf } from './support/browser.js';
import { packageRoot } from './support/files.js';
import { entries, first } from './support/relay.js';
import { receipt, Writer, yaml } from './support/signer.js';

// Playwright drives only its own build of Firefox.
test('the offline page gives its verdicts in Firefox', { timeout: 300_000 }, async t => {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'bft-firefox-'));
  const browser = await puppeteer.launch({
    browser: 'firefox', executablePath: pathOf('firefox-esr'), timeout: 120_000,
    extraPrefsFirefox: { 'network.dns.disabled': true, 'network.proxy.type': 0 },
  });
  t.after(() => browser.close().finally(folder.remove));
  const page = await browser.newPage();
  const [settings, proof] = ['cluster.yaml', 'proof'].map(name => join(folder.path, name));
  const exportWith = head => new Writer().batches(first.batches).round(head).finish();
  const genuine = receipt(first.batches[0]);
  writeFileSync(settings, yaml);

  for (const [bytes, expected] of [
    [genuine, 'valid'],
    [genuine.with(-1, genuine.at(-1) ^ 1), 'invalid'],
    [exportWith({ entries: [first.entry()] }), 'whole'],
    [exportWith({ entries }), 'invalid'],
  ]) {
    writeFileSync(proof, bytes);
    await page.goto(pathToFileURL(join(packageRoot, 'dist/bft-verify.html')).href);
    await (await page.$('#files')).uploadFile(settings, proof);
    const verdict = await page.waitForSelector('#verdict[class]:not(.busy, .waiting)', { timeout: 90_000 });
    assert.equal(await verdict.evaluate(it => it.className), expected);
  }
});
