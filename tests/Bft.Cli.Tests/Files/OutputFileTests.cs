using System.Runtime.Versioning;
using System.Text;
using Bft.Cli.Files;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Files;

public sealed class OutputFileTests : IDisposable
{
    private readonly TemporaryDirectory _folder = new();

    private string Out => _folder["out"];

    private string[] Names => [.. Directory.GetFiles(_folder.Root).Select(path => Path.GetFileName(path)).Order(StringComparer.Ordinal)];

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void The_earlier_content_is_untouched_until_the_first_write_and_kept_until_the_end()
    {
        _folder.Write("out", "old"u8);
        _folder.Write("out.previous", "the user's"u8);
        using ReplacedFile file = new(Out, "the file", flushesEachWrite: true);
        Assert.Equal("old", File.ReadAllText(Out));

        file.Write("one"u8);
        file.Write("two"u8);
        Assert.Equal(("onetwo", "old"), (File.ReadAllText(Out), File.ReadAllText(file.Previous!)));

        file.Complete();
        Assert.Equal(["out", "out.previous"], Names);
        Assert.Equal("the user's", File.ReadAllText(_folder["out.previous"]));
    }

    [Fact]
    public void A_restore_loses_neither_content()
    {
        _folder.Write("out", "old"u8);
        using ReplacedFile file = new(Out, "the file", flushesEachWrite: false);
        file.Write("new"u8);

        string partial = file.Restore()!;

        Assert.Equal(("old", "new"), (File.ReadAllText(Out), File.ReadAllText(partial)));
        Assert.Equal(["out", "out.partial"], Names);
    }

    [Fact]
    [Trait("Platform", "Linux")]
    [SupportedOSPlatform("linux")]
    public void Replacing_keeps_links_and_permissions_and_works_with_the_longest_name()
    {
        const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupWrite;
        string target = _folder.Write(new string('n', 255), "old"u8);
        File.SetUnixFileMode(target, Mode);
        File.CreateSymbolicLink(Out, target);

        ReplacedFile.WriteAll(Out, "the file", "new"u8);

        Assert.Equal(("new", Mode, target), (File.ReadAllText(target), File.GetUnixFileMode(target), new FileInfo(Out).LinkTarget));
        Assert.Equal(2, Names.Length);
    }

    [Theory]
    [InlineData("whole\n", "whole\n")]
    [InlineData("whole\nfirst\n", "whole\n")] // It ends at a line feed, but inside the message.
    [InlineData("whole\nfirst\nsec", "whole\n")]
    [InlineData("whole\nfirst\nsecond\n", "whole\nfirst\nsecond\n")]
    [InlineData("a rotated file", "a rotated file")]
    public void Only_the_write_that_a_crash_cut_short_is_removed(string found, string kept)
    {
        using (AppendMarker marker = new(_folder[".out.bft-append"]))
        {
            marker.Begin(6, 13, "first\nsecond\n"u8);
        }

        Assert.Equal(kept + "next", AppendTo(found, hasLines: false));
        Assert.Equal(["out"], Names);
    }

    [Theory]
    [InlineData("{\"event\":\"a\"}\n{\"event\":\"message\",\"pay", "{\"event\":\"a\"}\n")]
    [InlineData("{\"ev", "")]
    [InlineData("{\"event\":\"a\"}", "{\"event\":\"a\"}\n")]
    [InlineData("a heading", "a heading\n")]
    public void A_line_is_never_joined_to_an_unended_one(string found, string kept) =>
        Assert.Equal(kept + "next", AppendTo(found, hasLines: true));

    [Fact]
    public void Two_runs_cannot_append_to_one_file()
    {
        using AppendedFile first = new(Out, hasLines: true);

        Assert.Contains("in use", Assert.Throws<CommandException>(() => new AppendedFile(Out, hasLines: true)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [Trait("Platform", "Linux")]
    [InlineData("missing/out", "does not exist")]
    [InlineData(".", "it is a directory")]
    [InlineData("file/out", "is a file, not a directory")]
    [InlineData("LONG", "the name is too long")]
    public void A_wrong_path_is_explained(string name, string cause)
    {
        _folder.Write("file", "x"u8);
        string path = _folder[name == "LONG" ? new string('n', 300) : name];

        Assert.All(
            new Func<IDisposable>[]
            {
                () => new ReplacedFile(path, "the file", flushesEachWrite: true),
                () => new AppendedFile(path, hasLines: true),
                () => InputFile.Open(path, "the file", ExitCode.Usage),
            },
            open => Assert.Contains(cause, Assert.Throws<CommandException>(open).Message, StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Platform", "Linux")]
    public void Devices_are_written_in_place()
    {
        ReplacedFile.WriteAll("/dev/null", "the file", "x"u8);

        CommandException full = Assert.Throws<CommandException>(() => ReplacedFile.WriteAll("/dev/full", "the file", "x"u8));

        Assert.StartsWith("cannot write the file /dev/full: no space is left", full.Message, StringComparison.Ordinal);
    }

    private string AppendTo(string content, bool hasLines)
    {
        _folder.Write("out", Encoding.UTF8.GetBytes(content));
        using (AppendedFile file = new(Out, hasLines))
        {
            file.Write("next"u8);
        }

        return File.ReadAllText(Out);
    }
}
