using Bft.Crypto;

namespace Bft.Sim.Orders;

/// <summary>A signature is the signer's key and the message's hash. Faulty orderers could forge that, and do not.</summary>
internal sealed class NamedSignatures(int number) : ISigner, ISignatureScheme
{
    public static NamedSignatures Scheme { get; } = new(0);

    public PublicKey PublicKey { get; } = new([(byte)number, .. new byte[PublicKey.Length - 1]]);

    public Signature Sign(ReadOnlySpan<byte> statement) => Of(PublicKey, statement);

    public bool Verify(in PublicKey key, ReadOnlySpan<byte> statement, in Signature signature) => Of(key, statement) == signature;

    public bool IsAcceptableKey(in PublicKey key) => true;

    public override string ToString() => $"orderer {number}";

    private static Signature Of(PublicKey key, ReadOnlySpan<byte> message)
    {
        Span<byte> bytes = stackalloc byte[Signature.Length];
        key.CopyTo(bytes);
        Sha256.Hash(message).CopyTo(bytes[PublicKey.Length..]);
        return new Signature(bytes);
    }
}
