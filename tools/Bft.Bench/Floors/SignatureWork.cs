using System.Security.Cryptography;
using Bft.Crypto;

namespace Bft.Bench.Floors;

/// <summary>Makes and verifies real signatures over a statement of the usual length.</summary>
internal sealed class SignatureWork : IDisposable
{
    private readonly Ed25519Signer _signer = new(RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength));
    private readonly byte[] _statement = RandomNumberGenerator.GetBytes(4 * Digest.Length);
    private readonly Signature _signature;

    public SignatureWork() => _signature = _signer.Sign(_statement);

    /// <summary>Signs, and returns a piece as long as an ack.</summary>
    public Piece Sign()
    {
        _signer.Sign(_statement);
        return new Piece(_statement);
    }

    public void Verify(int count)
    {
        for (int i = 0; i < count; i++)
        {
            Ed25519.Instance.Verify(_signer.PublicKey, _statement, _signature);
        }
    }

    public void Dispose() => _signer.Dispose();
}
