using Bft.Crypto;

namespace Bft.Sim;

/// <summary>
/// Records what real signers sign, so that checkers can judge a signature without the product's Ed25519 verification.
/// </summary>
internal sealed class RecordedSignatures : ISignatureScheme
{
    private readonly HashSet<(PublicKey Key, ulong Statement, Signature Signature)> _signed = [];

    public bool Verify(in PublicKey key, ReadOnlySpan<byte> statement, in Signature signature) =>
        _signed.Contains((key, FastHash.Of(statement), signature));

    public bool IsAcceptableKey(in PublicKey key) => key != default;

    public ISigner Record(ISigner signer) => new Signer(this, signer);

    private sealed class Signer(RecordedSignatures record, ISigner signer) : ISigner
    {
        public PublicKey PublicKey => signer.PublicKey;

        public Signature Sign(ReadOnlySpan<byte> statement)
        {
            Signature signature = signer.Sign(statement);
            record._signed.Add((PublicKey, FastHash.Of(statement), signature));
            return signature;
        }
    }
}
