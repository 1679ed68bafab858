// WebCrypto accepts signatures that the witnesses refuse, and all parties must judge alike. So the checks that
// libsodium makes on the key, R and S come first.
import { fromHex } from './bytes.js';
import { BftError } from './errors.js';

const prime = 2n ** 255n - 19n;
const order = 2n ** 252n + 27742317777372353535851937790883648493n;
const yOfOrder8 = 0x05fc536d880238b13933c6d305acdfd5f098eff289f4c345b027b2c28f95e826n;
const ysOfSmallOrder = [0n, 1n, prime - 1n, yOfOrder8, prime - yOfOrder8];
const rememberedMax = 1024;

function littleEndian(bytes: Uint8Array): bigint {
  return BigInt('0x' + bytes.toReversed().toHex());
}

/** Whether a point's encoding is canonical and its order is not small. */
export function isStrictPoint(point: Uint8Array): boolean {
  const y = BigInt.asUintN(255, littleEndian(point));
  return y < prime && !ysOfSmallOrder.includes(y);
}

async function importKey(key: Uint8Array): Promise<CryptoKey | undefined> {
  if (key.length !== 32 || !isStrictPoint(key)) return undefined;
  try {
    return await crypto.subtle.importKey('raw', key as BufferSource, 'Ed25519', false, ['verify']);
  } catch (cause) {
    if (cause instanceof DOMException && cause.name === 'DataError') return undefined;
    throw new BftError('unsupported', 'This browser cannot check Ed25519 signatures. Use a newer one.', { cause });
  }
}

function remember<T>(cache: Map<string, T>, name: string, make: () => T): T {
  if (!cache.has(name)) {
    if (cache.size === rememberedMax) cache.clear();
    cache.set(name, make());
  }
  return cache.get(name)!;
}

const keys = new Map<string, Promise<CryptoKey | undefined>>();
const verdicts = new Map<string, Promise<boolean>>();

/** Many certificates share a signed root, so verdicts are remembered by key, signature and whole statement. */
export function isSigned(key: string, statement: Uint8Array, signature: Uint8Array): Promise<boolean> {
  return remember(verdicts, `${key} ${signature.toHex()} ${statement.toHex()}`, async () => {
    if (signature.length !== 64 || !isStrictPoint(signature.subarray(0, 32))) return false;
    if (littleEndian(signature.subarray(32)) >= order) return false;
    const imported = await remember(keys, key, () => importKey(fromHex(key)));
    if (!imported) return false;
    return crypto.subtle.verify('Ed25519', imported, signature as BufferSource, statement as BufferSource);
  });
}
