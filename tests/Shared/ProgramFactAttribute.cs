using Xunit.v3;

namespace Bft.Testing;

/// <summary>A test that needs these programs on the PATH. It belongs to the tier CI, and never to the quick one.</summary>
/// <remarks>The attributes for other needs, such as root, derive from this one.</remarks>
[AttributeUsage(AttributeTargets.Method)]
public class ProgramFactAttribute : FactAttribute, ITraitAttribute
{
    public ProgramFactAttribute(params string[] names) => Skip = OutsideProgram.SkipReason(names);

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Category", "CI")];
}

/// <inheritdoc cref="ProgramFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
public class ProgramTheoryAttribute : TheoryAttribute, ITraitAttribute
{
    public ProgramTheoryAttribute(params string[] names) => Skip = OutsideProgram.SkipReason(names);

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Category", "CI")];
}
