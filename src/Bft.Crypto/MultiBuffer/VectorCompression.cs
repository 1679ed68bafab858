using System.Runtime.CompilerServices;

namespace Bft.Crypto.MultiBuffer;

/// <summary>The compression function with the vector instructions of .NET.</summary>
[SkipLocalsInit]
internal readonly unsafe struct VectorCompression<TVector, TLanes> : ICompression
    where TVector : unmanaged
    where TLanes : struct, ILanes<TVector>
{
    private const int Rounds = ICompression.Rounds;

    public static int Lanes => sizeof(TVector) / sizeof(uint);

    public static void Compress(uint* state, uint* words, byte** blocks) => Compress((TVector*)state, (TVector*)words, blocks);

    [MethodImpl(MethodImplOptions.AggressiveOptimization | MethodImplOptions.NoInlining)]
    private static void Schedule(TVector* words, byte** blocks)
    {
        unchecked
        {
            for (int t = 0; t < 16; t += 4)
            {
                TLanes.LoadFourWords(blocks, t * sizeof(uint), words + t);
            }

            for (int t = 0; t < Rounds; t++)
            {
                TVector* w = words + t;
                if (t < Rounds - 16)
                {
                    w[16] = TLanes.Add(TLanes.Add(w[0], TLanes.SmallSigma0(w[1])), TLanes.Add(w[9], TLanes.SmallSigma1(w[14])));
                }

                // No later word needs this one, so it can take its round's constant.
                w[0] = TLanes.Add(w[0], TLanes.Broadcast(ICompression.RoundConstants[t]));
            }
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization | MethodImplOptions.NoInlining)]
    private static void Compress(TVector* state, TVector* words, byte** blocks)
    {
        Schedule(words, blocks);
        TVector a = state[0], b = state[1], c = state[2], d = state[3], e = state[4], f = state[5], g = state[6], h = state[7];
        for (int t = 0; t < Rounds; t += 8)
        {
            Round(a, b, c, ref d, e, f, g, ref h, words[t]);
            Round(h, a, b, ref c, d, e, f, ref g, words[t + 1]);
            Round(g, h, a, ref b, c, d, e, ref f, words[t + 2]);
            Round(f, g, h, ref a, b, c, d, ref e, words[t + 3]);
            Round(e, f, g, ref h, a, b, c, ref d, words[t + 4]);
            Round(d, e, f, ref g, h, a, b, ref c, words[t + 5]);
            Round(c, d, e, ref f, g, h, a, ref b, words[t + 6]);
            Round(b, c, d, ref e, f, g, h, ref a, words[t + 7]);
        }

        state[0] = TLanes.Add(state[0], a);
        state[1] = TLanes.Add(state[1], b);
        state[2] = TLanes.Add(state[2], c);
        state[3] = TLanes.Add(state[3], d);
        state[4] = TLanes.Add(state[4], e);
        state[5] = TLanes.Add(state[5], f);
        state[6] = TLanes.Add(state[6], g);
        state[7] = TLanes.Add(state[7], h);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Round(TVector a, TVector b, TVector c, ref TVector d, TVector e, TVector f, TVector g, ref TVector h, TVector word)
    {
        TVector sum = TLanes.Add(TLanes.Add(TLanes.Add(h, word), TLanes.Choose(e, f, g)), TLanes.BigSigma1(e));
        d = TLanes.Add(d, sum);
        h = TLanes.Add(sum, TLanes.Add(TLanes.BigSigma0(a), TLanes.Majority(a, b, c)));
    }
}
