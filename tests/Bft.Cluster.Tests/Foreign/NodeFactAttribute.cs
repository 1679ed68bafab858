namespace Bft.Cluster.Tests.Foreign;

/// <summary>Needs Node.js with npm, which fetches grpc-js.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class NodeFactAttribute : ProgramFactAttribute
{
    public NodeFactAttribute() => Skip = NodeScripts.WhyMissing;
}

/// <inheritdoc cref="NodeFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
public sealed class NodeTheoryAttribute : ProgramTheoryAttribute
{
    public NodeTheoryAttribute() => Skip = NodeScripts.WhyMissing;
}
