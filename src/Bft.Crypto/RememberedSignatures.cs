using System.Runtime.CompilerServices;

namespace Bft.Crypto;

/// <summary>The same scheme; a signature that held is not verified again while it is remembered, whoever shows it. From any number of threads.</summary>
/// <remarks>
/// One witness's signature stands under all that a group commit made durable, for a hundred topics perhaps, each of which has a reader of its own. Remembered by the digest of key, signature and statement together:
/// nothing else can pass for them. Bounded: each digest has one place, and the next one there takes it.
/// </remarks>
/// <param name="scheme">Verifies.</param>
/// <param name="capacity">Places, of some 60 bytes each when taken.</param>
internal sealed class RememberedSignatures(ISignatureScheme scheme, int capacity) : ISignatureScheme
{
    private const int CapacityOfProcess = 4096;

    private readonly StrongBox<Digest>?[] _held = new StrongBox<Digest>?[capacity];

    /// <summary>Ed25519 with one memory for the whole process.</summary>
    public static RememberedSignatures Instance { get; } = new(Ed25519.Instance, CapacityOfProcess);

    /// <inheritdoc/>
    public bool Verify(in PublicKey key, ReadOnlySpan<byte> statement, in Signature signature)
    {
        Digest name = NameOf(key, statement, signature);
        ref StrongBox<Digest>? place = ref PlaceOf(name);
        if (place is { } held && held.Value == name)
        {
            return true;
        }

        if (!scheme.Verify(key, statement, signature))
        {
            return false;
        }

        place = new StrongBox<Digest>(name);
        return true;
    }

    /// <inheritdoc/>
    public bool IsAcceptableKey(in PublicKey key) => scheme.IsAcceptableKey(key);

    /// <summary>Returns a signer whose signatures are remembered, so that they are not verified when they come back.</summary>
    public ISigner Remembering(ISigner signer) => new RememberingSigner(this, signer);

    private static Digest NameOf(in PublicKey key, ReadOnlySpan<byte> statement, in Signature signature)
    {
        Span<byte> shown = stackalloc byte[PublicKey.Length + Signature.Length];
        key.CopyTo(shown);
        signature.CopyTo(shown[PublicKey.Length..]);
        return Sha256.Hash(shown, statement);
    }

    private ref StrongBox<Digest>? PlaceOf(Digest name) => ref _held[name.Prefix % (ulong)_held.Length];

    private sealed class RememberingSigner(RememberedSignatures memory, ISigner signer) : ISigner
    {
        public PublicKey PublicKey => signer.PublicKey;

        public Signature Sign(ReadOnlySpan<byte> statement)
        {
            Signature signature = signer.Sign(statement);
            Digest name = NameOf(PublicKey, statement, signature);
            memory.PlaceOf(name) = new StrongBox<Digest>(name);
            return signature;
        }
    }
}
