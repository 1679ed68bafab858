import { readText } from './files.js';

const folder = process.env.BFT_VECTORS;
export const needsVectors = { skip: !folder && 'BFT_VECTORS does not name the folder of the Ed25519 vectors' };

/** Each vector's key, message and signature in hexadecimal, with libsodium's verdict. */
export function vectors() {
  const speccheck = JSON.parse(readText(folder, 'ed25519-speccheck.json'))
    .map(({ pub_key: key, message, signature }, i) => ({ key, message, signature, valid: i === 3 }));
  const wycheproof = JSON.parse(readText(folder, 'ed25519-wycheproof.json')).testGroups.flatMap(group => group.tests
    .map(it => ({ key: group.publicKey.pk, message: it.msg, signature: it.sig, valid: it.result === 'valid' })));
  return [...speccheck, ...wycheproof];
}
