namespace Bft.Crypto.MultiBuffer;

/// <summary>The operations of SHA-256 (FIPS 180-4, section 4.1.2) on a vector with one 32-bit word of each message.</summary>
internal unsafe interface ILanes<TVector>
    where TVector : unmanaged
{
    static abstract TVector Broadcast(uint word);

    static abstract TVector Add(TVector x, TVector y);

    static abstract TVector Choose(TVector x, TVector y, TVector z);

    static abstract TVector Majority(TVector x, TVector y, TVector z);

    static abstract TVector BigSigma0(TVector x);

    static abstract TVector BigSigma1(TVector x);

    static abstract TVector SmallSigma0(TVector x);

    static abstract TVector SmallSigma1(TVector x);

    /// <summary>Reads four big-endian words at an offset of each lane's block, and writes them as four vectors.</summary>
    static abstract void LoadFourWords(byte** blocks, int offset, TVector* words);
}
