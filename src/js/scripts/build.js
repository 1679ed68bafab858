// Writes dist/: the library with its types, the same as one module for browsers, and the offline page.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));

// Browsers turn CRLF into LF before they hash a script or a style.
const read = path => readFileSync(path, 'utf8').replaceAll('\r\n', '\n');
const hash = text => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;

async function bundle(entry, format) {
  const notice = `/* bft-verifier, Apache-2.0. It includes js-yaml:\n${read('node_modules/js-yaml/LICENSE')}*/\n`;
  const options = { entryPoints: [entry], format, bundle: true, minify: true, target: 'es2025', write: false };
  const result = await build(options);
  return notice + result.outputFiles[0].text;
}

rmSync('dist', { recursive: true, force: true });
const compiler = 'node_modules/@typescript/native/bin/tsc';
execFileSync(process.execPath, [compiler, '-p', 'tsconfig.build.json'], { stdio: 'inherit' });
copyFileSync('../../LICENSE', 'dist/LICENSE');
writeFileSync('dist/bft-verifier.js', await bundle('lib/index.ts', 'esm'));

const script = await bundle('page/page.ts', 'iife');
const style = read('page/page.css');
const policy = `default-src 'none'; script-src ${hash(script)}; style-src ${hash(style)}; base-uri 'none'; `
  + "form-action 'none'; require-trusted-types-for 'script'";
const parts = { script, style, policy };
writeFileSync('dist/bft-verify.html', read('page/page.html').replace(/\{\{(\w+)\}\}/g, (_, name) => parts[name]));
