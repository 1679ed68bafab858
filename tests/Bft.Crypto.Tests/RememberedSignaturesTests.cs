namespace Bft.Crypto.Tests;

public sealed class RememberedSignaturesTests : IDisposable
{
    private readonly Ed25519Signer _signer = new(new byte[Ed25519Signer.SeedLength]);
    private readonly CountedSignatures _verified = new(Ed25519.Instance);

    public void Dispose() => _signer.Dispose();

    [Fact]
    public void A_remembered_signer_vouches_only_for_what_it_signed()
    {
        using Ed25519Signer key = new(new byte[Ed25519Signer.SeedLength]);
        CountedSignatures counted = new(Ed25519.Instance);
        RememberedSignatures memory = new(counted, 16);

        Signature signature = memory.Remembering(key).Sign("mine"u8);

        Assert.True(memory.Verify(key.PublicKey, "mine"u8, signature));
        Assert.Equal(0, counted.Take());
        Assert.False(memory.Verify(key.PublicKey, "other"u8, signature));
    }

    [Fact]
    public void What_held_is_not_verified_again_and_what_did_not_is()
    {
        RememberedSignatures remembered = new(_verified, capacity: 64);
        Signature signature = _signer.Sign("yes"u8);

        Assert.All(Enumerable.Range(0, 3), _ => Assert.True(remembered.Verify(_signer.PublicKey, "yes"u8, signature)));
        Assert.Equal(1, _verified.Take());
        Assert.All(Enumerable.Range(0, 3), _ => Assert.False(remembered.Verify(_signer.PublicKey, "no"u8, signature)));
        Assert.Equal(3, _verified.Take());
    }

    [Fact]
    public void Nothing_passes_for_what_is_remembered_that_differs_in_a_bit()
    {
        RememberedSignatures remembered = new(_verified, capacity: 1);
        byte[] statement = [.. "statement"u8];
        byte[] signature = new byte[Signature.Length];
        byte[] key = new byte[PublicKey.Length];
        _signer.Sign(statement).CopyTo(signature);
        _signer.PublicKey.CopyTo(key);
        Assert.True(Verify());

        foreach (byte[] part in (byte[][])[statement, signature, key])
        {
            for (int bit = 0; bit < 8 * part.Length; bit++)
            {
                part[bit / 8] ^= (byte)(1 << (bit % 8));
                Assert.False(Verify());
                part[bit / 8] ^= (byte)(1 << (bit % 8));
            }
        }

        Assert.True(Verify());

        bool Verify() => remembered.Verify(new PublicKey(key), statement, new Signature(signature));
    }

    [Fact]
    public void One_that_lost_its_place_is_verified_again()
    {
        RememberedSignatures remembered = new(_verified, capacity: 1);
        foreach (string statement in (string[])["a", "b", "a"])
        {
            byte[] bytes = System.Text.Encoding.UTF8.GetBytes(statement);
            Assert.True(remembered.Verify(_signer.PublicKey, bytes, _signer.Sign(bytes)));
        }

        Assert.Equal(3, _verified.Take());
    }

    [Fact]
    public void A_key_is_acceptable_that_its_scheme_accepts()
    {
        RememberedSignatures remembered = new(_verified, capacity: 1);

        Assert.True(remembered.IsAcceptableKey(_signer.PublicKey));
        Assert.False(remembered.IsAcceptableKey(default)); // of small order
    }
}
