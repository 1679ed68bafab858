using System.Reflection;
using Bft.Cli.Tests.Support;
using Bft.Compatibility.Tests;
using Bft.Manual.Tests.Support;

namespace Bft.Manual.Tests;

/// <summary>Compiles the service of docs/service.md, and runs the test that the guide shows.</summary>
public sealed class ServiceGuideTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    [Fact]
    [Trait("Category", "CI")]
    public async Task The_test_of_the_guide_passes()
    {
        string[] program = await CSharpCompiler.CompileAsync(_directory["shop"], new Page("docs/service.md").Programs[0]);
        Type tests = Assembly.LoadFrom(program[^1]).GetType("ShopTests", throwOnError: true)!;
        MethodInfo test = Assert.Single(tests.GetMethods(), method => method.IsDefined(typeof(FactAttribute)));

        await (Task)test.Invoke(Activator.CreateInstance(tests), null)!;
    }

    public void Dispose() => _directory.Dispose();
}
