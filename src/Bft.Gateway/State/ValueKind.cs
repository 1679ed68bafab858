using System.Text.Json.Serialization.Metadata;

namespace Bft.Gateway;

/// <summary>One kind of value in the saved state.</summary>
/// <param name="Name">Begins the keys of its values. It is stored, so it never changes.</param>
/// <param name="Format">Comes from a generated context, because a native program cannot serialize by reflection.</param>
internal sealed record ValueKind<T>(string Name, JsonTypeInfo<T> Format)
{
    public override string ToString() => Name;
}
