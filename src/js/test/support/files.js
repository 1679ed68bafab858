import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliDecompressSync } from 'node:zlib';

export const packageRoot = fileURLToPath(new URL('../..', import.meta.url));
export const fixtureRoot = join(packageRoot, '../../tests/Bft.Compatibility.Tests/Fixtures');

const scratch = mkdtempSync(join(tmpdir(), 'bft-verifier-'));
process.on('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 }));

export const newFolder = () => mkdtempSync(join(scratch, 'folder-'));
export const readText = (...path) => readFileSync(join(...path), 'utf8');

export function newFile(name, content) {
  const path = join(newFolder(), name);
  writeFileSync(path, content);
  return path;
}

function find(folder, pattern) {
  return readdirSync(folder, { recursive: true }).filter(name => pattern.test(name)).sort().map(n => join(folder, n));
}

/** Every receipt and export that earlier releases have left, with the folder of its cluster.yaml. */
export function fixtures() {
  const proofsIn = (root, prefix, folder) => find(root, /\.(receipt|export)$/)
    .map(path => ({ name: `${prefix}/${basename(path)}`, path, folder, bytes: readFileSync(path) }));
  const all = [];
  for (const { name } of readdirSync(fixtureRoot, { withFileTypes: true }).filter(entry => entry.isDirectory())) {
    const release = join(fixtureRoot, name);
    all.push(...proofsIn(release, name, join(release, 'cluster')));
    for (const archive of find(release, /\.tar\.br$/)) {
      const folder = newFolder();
      execFileSync('tar', ['-xif', '-', '-C', folder], { input: brotliDecompressSync(readFileSync(archive)) });
      all.push(...proofsIn(folder, `${name}/${basename(archive, '.tar.br')}`, folder));
    }
  }
  return all;
}
