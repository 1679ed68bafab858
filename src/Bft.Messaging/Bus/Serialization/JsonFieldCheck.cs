using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Bft.Messaging;

/// <summary>Refuses the types whose public fields System.Text.Json would leave out without a word.</summary>
internal static class JsonFieldCheck
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonTypeInfo> Passed = [];

    /// <exception cref="NotSupportedException">The type, or one that it contains, has such a field.</exception>
    public static JsonTypeInfo<T> Checked<T>(JsonTypeInfo<T> type)
    {
        if (!type.Options.IncludeFields && !Passed.TryGetValue(type, out _))
        {
            Check(type, []);
            Passed.TryAdd(type, type);
        }

        return type;
    }

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A field that was trimmed holds no data.")]
    private static void Check(JsonTypeInfo type, HashSet<Type> seen)
    {
        if (type.Kind == JsonTypeInfoKind.Object
            && type.Type.GetFields(BindingFlags.Public | BindingFlags.Instance).FirstOrDefault(IsLeftOut) is { } field)
        {
            throw new NotSupportedException(
                $"JSON would leave out the public field {type.Type.Name}.{field.Name}. "
                + "Set IncludeFields in the options or the context, or mark the field with JsonIgnore.");
        }

        Type?[] parts =
        [
            type.ElementType ?? Nullable.GetUnderlyingType(type.Type),
            .. type.Properties.Where(member => member is { Get: not null, CustomConverter: null }).Select(member => member.PropertyType),
            .. type.PolymorphismOptions?.DerivedTypes.Select(kind => kind.DerivedType) ?? [],
        ];
        foreach (Type part in parts.OfType<Type>())
        {
            if (seen.Add(part) && type.Options.TryGetTypeInfo(part, out JsonTypeInfo? info))
            {
                Check(info, seen);
            }
        }
    }

    private static bool IsLeftOut(FieldInfo field) =>
        !field.IsDefined(typeof(JsonIgnoreAttribute)) && !field.IsDefined(typeof(JsonIncludeAttribute));
}
