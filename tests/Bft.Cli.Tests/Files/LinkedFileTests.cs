using Bft.Cli.Files;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Files;

public sealed class LinkedFileTests
{
    [Fact]
    public void Output_replaces_the_file_behind_a_relative_link_in_a_linked_folder_and_no_other()
    {
        using TemporaryDirectory directory = new();
        Directory.CreateDirectory(directory["deep/live"]);
        Directory.CreateSymbolicLink(directory["live"], "deep/live");
        File.CreateSymbolicLink(directory["live/out"], "../target");
        string target = directory.Write("deep/target", "old"u8);
        string other = directory.Write("target", "other"u8);

        using (PendingFile file = new(directory["live/out"]))
        {
            file.Stream.Write("new"u8);
            file.Complete();
        }

        Assert.Equal("other", File.ReadAllText(other));
        Assert.Equal("new", File.ReadAllText(target));
    }
}
