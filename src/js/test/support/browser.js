import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { chromium } from 'playwright-core';
import { packageRoot, readText } from './files.js';
import { serve } from './relay.js';

export function pathOf(program) {
  const path = process.env.PATH.split(delimiter).map(folder => join(folder, program)).find(existsSync);
  assert.ok(path, `These tests need ${program} on the PATH.`);
  return path;
}

export function launch() {
  const executablePath = pathOf('chromium');
  // The browser's own background services must not reach any other host.
  return chromium.launch({ executablePath, args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'] });
}

const application = `<!doctype html><ol></ol><script type="module">
  import * as bft from './bft-verifier.js';
  globalThis.bft = bft;
  globalThis.follow = async ({ yaml, once, ...options }) => {
    const subscription = bft.subscribe(await bft.Cluster.parse(yaml), 'news', options);
    const words = [];
    for await (const event of subscription) {
      words.push(event.batch?.messages.map(it => bft.textOf(it.payload)).join() ?? event.error?.code ?? event.kind);
      const item = document.querySelector('ol').appendChild(document.createElement('li'));
      item.className = event.kind + ' epoch-' + (event.batch ?? event).epoch;
      item.textContent = words.at(-1);
      localStorage.cursor = subscription.cursor();
      if (once && event.kind === 'complete') return words;
    }
  };
</script>`;

/** A page that can follow the topic news. Its origin is not a relay's. */
export async function openApplication(t, browser) {
  const url = await serve(t, (request, response) => {
    const isScript = request.url.endsWith('.js');
    response.setHeader('Content-Type', isScript ? 'text/javascript' : 'text/html');
    response.end(isScript ? readText(packageRoot, 'dist/bft-verifier.js') : application);
  });
  const page = await browser.newPage();
  page.setDefaultTimeout(90_000);
  await page.goto(url);
  return page;
}
