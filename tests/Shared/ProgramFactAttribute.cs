using Xunit.Abstractions;
using Xunit.Sdk;

namespace Bft.Testing;

/// <summary>A test that needs these programs on the PATH. It belongs to the tier CI, and never to the quick one.</summary>
/// <remarks>The attributes for other needs, such as root, derive from this one.</remarks>
[AttributeUsage(AttributeTargets.Method)]
[TraitDiscoverer("Bft.Testing.CiTraitDiscoverer", "Bft.Tests.Shared")]
public class ProgramFactAttribute : FactAttribute, ITraitAttribute
{
    public ProgramFactAttribute(params string[] names) => base.Skip = OutsideProgram.SkipReason(names);
}

/// <inheritdoc cref="ProgramFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
[TraitDiscoverer("Bft.Testing.CiTraitDiscoverer", "Bft.Tests.Shared")]
public class ProgramTheoryAttribute : TheoryAttribute, ITraitAttribute
{
    public ProgramTheoryAttribute(params string[] names) => base.Skip = OutsideProgram.SkipReason(names);
}

public sealed class CiTraitDiscoverer : ITraitDiscoverer
{
    public IEnumerable<KeyValuePair<string, string>> GetTraits(IAttributeInfo traitAttribute) => [new("Category", "CI")];
}
