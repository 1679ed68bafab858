using Xunit.Abstractions;

namespace Bft.Testing;

/// <summary>Starts the collections of several classes first, and the single classes by their names.</summary>
/// <remarks>
/// The tests of a collection run one after another. In xUnit's own order, which is random, a long collection may start
/// last and leave the other processors idle.
/// </remarks>
public sealed class NamedCollectionsFirst : ITestCollectionOrderer
{
    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections
            .OrderBy(collection => collection.DisplayName.StartsWith("Test collection for ", StringComparison.Ordinal))
            .ThenBy(collection => collection.DisplayName, StringComparer.Ordinal);
}
