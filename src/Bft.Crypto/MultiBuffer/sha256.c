// The compression function of SHA-256 (FIPS 180-4, section 6.2.2) for 8 and 16 messages side by side.
// LinkedKernels.cs says why it exists. Lengths and padding stay in C#: this code reads 64 bytes of each lane.
#include <immintrin.h>
#include <stdint.h>

#define AVX2 __attribute__((target("avx2")))
#define AVX512 __attribute__((target("avx512f,avx512bw")))

typedef uint32_t words8 __attribute__((vector_size(32)));
typedef uint32_t words16 __attribute__((vector_size(64)));

// The compiler's test includes whether the operating system saves the wide registers.
int bft_sha256_lanes(void)
{
    return !__builtin_cpu_supports("avx2") ? 0 : __builtin_cpu_supports("avx512bw") ? 16 : 8;
}

#define PART(lane) _mm_loadu_si128((const __m128i *)(blocks[lane] + offset))
#define BYTE_ORDER_SWAP _mm_set_epi64x(0x0C0D0E0F08090A0B, 0x0405060700010203)

// These two read 16 bytes of every fourth block, and reverse the bytes of each word.
static inline AVX2 __m256i load256(const uint8_t *const *blocks, int offset)
{
    return _mm256_shuffle_epi8(_mm256_set_m128i(PART(4), PART(0)), _mm256_broadcastsi128_si256(BYTE_ORDER_SWAP));
}

static inline AVX512 __m512i load512(const uint8_t *const *blocks, int offset)
{
    __m512i bytes = _mm512_inserti32x4(_mm512_castsi128_si512(PART(0)), PART(4), 1);
    bytes = _mm512_inserti32x4(_mm512_inserti32x4(bytes, PART(8), 2), PART(12), 3);
    return _mm512_shuffle_epi8(bytes, _mm512_broadcast_i32x4(BYTE_ORDER_SWAP));
}

#define ROTATE(x, bits) ((x) >> (bits) | (x) << (32 - (bits)))

// The first loop transposes the blocks, so that w[t] has word t of every lane. The second runs the rounds.
#define COMPRESS(words, bits)                                                                                        \
    words w[16];                                                                                                     \
    _Pragma("GCC unroll 4") for (int t = 0; t < 16; t += 4) {                                                        \
        __m##bits##i p = load##bits(blocks, 4 * t), q = load##bits(blocks + 1, 4 * t);                               \
        __m##bits##i r = load##bits(blocks + 2, 4 * t), s = load##bits(blocks + 3, 4 * t);                           \
        __m##bits##i low_pq = _mm##bits##_unpacklo_epi32(p, q), high_pq = _mm##bits##_unpackhi_epi32(p, q);          \
        __m##bits##i low_rs = _mm##bits##_unpacklo_epi32(r, s), high_rs = _mm##bits##_unpackhi_epi32(r, s);          \
        w[t] = (words)_mm##bits##_unpacklo_epi64(low_pq, low_rs);                                                    \
        w[t + 1] = (words)_mm##bits##_unpackhi_epi64(low_pq, low_rs);                                                \
        w[t + 2] = (words)_mm##bits##_unpacklo_epi64(high_pq, high_rs);                                              \
        w[t + 3] = (words)_mm##bits##_unpackhi_epi64(high_pq, high_rs);                                              \
    }                                                                                                                \
    words a = state[0], b = state[1], c = state[2], d = state[3];                                                    \
    words e = state[4], f = state[5], g = state[6], h = state[7];                                                    \
    _Pragma("GCC unroll 64") for (int t = 0; t < 64; t++) {                                                          \
        if (t >= 16) {                                                                                               \
            words x = w[(t - 15) % 16], y = w[(t - 2) % 16];                                                         \
            w[t % 16] += (ROTATE(x, 7) ^ ROTATE(x, 18) ^ x >> 3) + w[(t - 7) % 16]                                   \
                + (ROTATE(y, 17) ^ ROTATE(y, 19) ^ y >> 10);                                                         \
        }                                                                                                            \
        words t1 = h + w[t % 16] + constants[t] + (g ^ (e & (f ^ g)))                                                \
            + (ROTATE(e, 6) ^ ROTATE(e, 11) ^ ROTATE(e, 25));                                                        \
        words t2 = (ROTATE(a, 2) ^ ROTATE(a, 13) ^ ROTATE(a, 22)) + ((a & b) | (c & (a | b)));                       \
        h = g, g = f, f = e, e = d + t1, d = c, c = b, b = a, a = t1 + t2;                                           \
    }                                                                                                                \
    state[0] += a, state[1] += b, state[2] += c, state[3] += d;                                                      \
    state[4] += e, state[5] += f, state[6] += g, state[7] += h

AVX2 void bft_sha256_x8(words8 *state, const uint8_t *const *blocks, const uint32_t *constants)
{
    COMPRESS(words8, 256);
}

AVX512 void bft_sha256_x16(words16 *state, const uint8_t *const *blocks, const uint32_t *constants)
{
    COMPRESS(words16, 512);
}
