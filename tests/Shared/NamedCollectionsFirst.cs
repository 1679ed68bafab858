using Xunit.Sdk;
using Xunit.v3;

namespace Bft.Testing;

/// <summary>Starts the collections of several classes first, and the single classes by their names.</summary>
/// <remarks>
/// The tests of a collection run one after another. In xUnit's own order, which is random, a long collection may start
/// last and leave the other processors idle.
/// </remarks>
public sealed class NamedCollectionsFirst : ITestCollectionOrderer
{
    public IReadOnlyCollection<T> OrderTestCollections<T>(IReadOnlyCollection<T> testCollections)
        where T : ITestCollection =>
    [
        .. testCollections
            .OrderBy(collection => collection.TestCollectionDisplayName.StartsWith("Test collection for ", StringComparison.Ordinal))
            .ThenBy(collection => collection.TestCollectionDisplayName, StringComparer.Ordinal),
    ];
}
