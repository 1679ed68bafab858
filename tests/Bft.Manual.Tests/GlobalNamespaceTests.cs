using System.Reflection;

namespace Bft.Manual.Tests;

public sealed class GlobalNamespaceTests
{
    [Fact]
    public void No_shipped_assembly_exports_a_type_in_the_global_namespace()
    {
        string[] names =
        [
            .. Directory.GetFiles(AppContext.BaseDirectory, "*.dll").Select(path => Path.GetFileNameWithoutExtension(path))
                .Where(name => name.StartsWith("bft", StringComparison.OrdinalIgnoreCase))
                .Except(["Bft.Sim", "Bft.Manual.Tests"]),
        ];

        Assert.Contains("Bft.Node", names);
        Assert.Contains("Bft.Testing", names);
        Assert.All(names, name => Assert.DoesNotContain(Assembly.Load(name).GetExportedTypes(), type => type.Namespace is null));
    }
}
