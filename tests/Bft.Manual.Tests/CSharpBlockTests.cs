using Bft.Cli.Tests.Support;
using Bft.Compatibility.Tests;
using Bft.Manual.Tests.Support;

namespace Bft.Manual.Tests;

/// <summary>The manual's C# blocks compile in a new console project, with only the using directives that they show.</summary>
public sealed class CSharpBlockTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public static TheoryData<string> Pages =>
        [.. Page.All.Concat(Page.Released).Where(page => page.Programs.Count > 0).Select(page => page.Name)];

    [Theory]
    [MemberData(nameof(Pages))]
    [Trait("Category", "CI")]
    public async Task The_programs_of_a_page_compile_without_a_warning(string page)
    {
        foreach ((int index, string program) in new Page(page).Programs.Index())
        {
            // The SDK also turns off 1701 and 1702, which are about the versions of referenced assemblies.
            await CSharpCompiler.CompileAsync(_directory[$"{index}"], program, "-warnaserror", "-nowarn:1701,1702");
        }
    }

    public void Dispose() => _directory.Dispose();
}
