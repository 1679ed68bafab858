using Bft.Storage;

namespace Bft.Messaging.Tests;

public sealed class KeyRingChangeTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-key-ring-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void A_key_that_is_replaced_with_the_same_size_and_time_is_read_again()
    {
        KeyRing ring = new(_folder, KeyPermissions.Strict);
        byte[] before = ring.Newest(makeNew: true);
        string path = Directory.GetFiles(_folder).Single();
        File.SetLastWriteTimeUtc(path, DateTime.UnixEpoch);
        Assert.Equal(before, ring.Newest(makeNew: false));

        File.WriteAllText(path, $"bft-x25519-key-v1 {new string('a', 64)}\n");
        File.SetLastWriteTimeUtc(path, DateTime.UnixEpoch);

        Assert.NotEqual(before, ring.Newest(makeNew: false));
    }
}
