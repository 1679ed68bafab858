namespace Bft.Storage.Tests;

[Trait("Platform", "Linux")]
[Trait("Category", "CI")]
public sealed class PortableStorageTests
{
    [Fact]
    public Task The_tests_that_use_real_files_pass_on_the_portable_implementation() => PortableRun.AssertPassesAsync(
        typeof(FileDiskTests),
        typeof(DirectoryLockTests),
        typeof(KeyFileTests),
        typeof(PlatformTests),
        typeof(SegmentWriterTests),
        typeof(JournalConcurrencyTests));
}
