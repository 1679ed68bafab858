import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { newFolder, packageRoot, readText } from './support/files.js';
import { run } from './support/program.js';
import { Stream, Writer, yaml } from './support/signer.js';

test("the packed package installs outside the checkout, and runs the README's first example", async () => {
  const cwd = newFolder();
  const write = (name, content) => writeFileSync(join(cwd, name), content);
  // Other tests are reading dist/, so packing must not build it again.
  await run('npm', ['pack', '--ignore-scripts', '--pack-destination', cwd], { cwd: packageRoot });
  const { version } = JSON.parse(readText(packageRoot, 'package.json'));
  write('package.json', '{"type": "module"}');
  await run('npm', ['install', '--prefix', cwd, '--prefer-offline', '--no-audit', `./bft-verifier-${version}.tgz`],
    { cwd });
  write('cluster.yaml', yaml);
  const stream = new Stream().add('hello');
  write('news.bft', new Writer().batches(stream.batches).round({ entries: [stream.entry()] }).finish());
  write('example.js', /```js\n(.*?)```/s.exec(readText(packageRoot, 'README.md'))[1]);
  assert.match((await run(process.execPath, ['example.js'], { cwd })).stdout, /^The file is the whole topic "news"/);
  for (const file of ['lib/index.d.ts', 'bft-verifier.js', 'bft-verify.html']) {
    assert.equal(readText(cwd, 'node_modules/bft-verifier/dist', file), readText(packageRoot, 'dist', file));
  }
});

test('the lock file names no registry', () => {
  assert.doesNotMatch(readText(packageRoot, 'package-lock.json'), /"resolved"/);
});
