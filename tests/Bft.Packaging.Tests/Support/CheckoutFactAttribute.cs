using Bft.Style.Tests;

namespace Bft.Packaging.Tests.Support;

/// <summary>A test that clones the repository. Without a git checkout it is skipped, except in CI.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class CheckoutFactAttribute : ProgramFactAttribute
{
    public CheckoutFactAttribute() =>
        Skip = Path.Exists(Path.Combine(Repository.Root, ".git")) || Environment.GetEnvironmentVariable("CI") == "true"
            ? null
            : "The source tree is not a git checkout.";
}
