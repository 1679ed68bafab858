namespace Bft.Messaging.Tests;

public sealed class HpkeTests
{
    /// <summary>The values are those of RFC 9180, appendix A.2.1, for sequence number 0.</summary>
    [Fact]
    public void The_vector_of_the_RFC_is_reproduced()
    {
        byte[] info = Convert.FromHexString("4f6465206f6e2061204772656369616e2055726e");
        byte[] ephemeral = Convert.FromHexString("f4ec9b33b792c372c1d2c2063507b684ef925b8c75a42dbcbf57d63ccd381600");
        byte[] publicKey = Convert.FromHexString("4310ee97d88cc1f088a5576c77ab0cf5c3ac797f3d95139c6c84b5429c59662a");
        byte[] privateKey = Convert.FromHexString("8057991eef8f1f1af18f4a9491d16a1ce333f695d4db8e38da75975c4478e0fb");
        byte[] plain = "Beauty is truth, truth beauty"u8.ToArray();
        byte[] expected = Convert.FromHexString(
            "1afa08d3dec047a643885163f1180476fa7ddb54c6a8029ea33f95796bf2ac4a"
            + "1c5250d8034ec2b784ba2cfd69dbdb8af406cfe3ff938e131f0def8c8b60b4db21993c62ce81883d2dd1b51a28");

        Assert.Equal(publicKey, Hpke.PublicKeyOf(privateKey));
        Assert.Equal(expected, Hpke.Seal(publicKey, ephemeral, info, "Count-0"u8, plain));
        Assert.Equal(plain, Hpke.Open(privateKey, info, "Count-0"u8, expected));
        Assert.Null(Hpke.Open(privateKey, info, "Count-1"u8, expected));
    }

    [Fact]
    public void A_key_of_low_order_is_not_usable() => Assert.False(ContentKey.IsUsable(new byte[32]));

    [Fact]
    public void A_wrap_of_another_secret_than_the_committed_one_does_not_open()
    {
        byte[] privateKey = [.. Enumerable.Repeat((byte)7, 32)];
        byte[] publicKey = Hpke.PublicKeyOf(privateKey);
        Dictionary<ulong, byte[]> keys = new() { [ContentKey.IdOf(publicKey)] = privateKey };
        (byte[] one, byte[] other) = (ContentKey.Create([publicKey], []).Header, ContentKey.Create([publicKey], []).Header);

        Assert.NotNull(ContentKey.TryOpen(one, [], keys, out _));
        Assert.Null(ContentKey.TryOpen([.. one[..32], .. other[32..]], [], keys, out _));
    }
}
