using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Bft.Messaging;

/// <summary>Finds the payloads that System.Text.Json reads without complaint, but with defaults in place of their data.</summary>
/// <param name="options">The options with which the payload was deserialized.</param>
/// <param name="requireAllMembers">See <see cref="BusOptions.RequireAllMembers"/>.</param>
internal sealed class JsonMemberCheck(JsonSerializerOptions options, bool requireAllMembers)
{
    /// <exception cref="JsonException">An object in the payload does not fit its type.</exception>
    public void Run(ReadOnlyMemory<byte> payload, JsonTypeInfo declared)
    {
        JsonTypeInfo type = Nullable.GetUnderlyingType(declared.Type) is { } inner ? InfoOf(inner) : declared;
        if (type.Kind == JsonTypeInfoKind.None)
        {
            return;
        }

        using JsonDocument json = JsonDocument.Parse(payload, new JsonDocumentOptions
        {
            AllowTrailingCommas = options.AllowTrailingCommas,
            CommentHandling = options.ReadCommentHandling,
            MaxDepth = options.MaxDepth,
        });
        Check(json.RootElement, type, isMember: false);
    }

    private JsonTypeInfo InfoOf(Type type) => options.GetTypeInfo(Nullable.GetUnderlyingType(type) ?? type);

    /// <summary>The depth of the recursion is limited by the options' <c>MaxDepth</c>.</summary>
    private void Check(JsonElement json, JsonTypeInfo type, bool isMember)
    {
        switch (type.Kind, json.ValueKind)
        {
            case (JsonTypeInfoKind.Object, JsonValueKind.Object) when !IsReference(json):
                CheckObject(json, type, isMember);
                break;
            case (JsonTypeInfoKind.Enumerable, JsonValueKind.Array) when InfoOf(type.ElementType!) is { Kind: not JsonTypeInfoKind.None } item:
                foreach (JsonElement element in json.EnumerateArray())
                {
                    Check(element, item, isMember);
                }

                break;
            case (JsonTypeInfoKind.Dictionary, JsonValueKind.Object) when InfoOf(type.ElementType!) is { Kind: not JsonTypeInfoKind.None } item:
                foreach (JsonProperty entry in json.EnumerateObject())
                {
                    Check(entry.Value, item, isMember);
                }

                break;
            default:
                break;
        }
    }

    private void CheckObject(JsonElement json, JsonTypeInfo declared, bool isMember)
    {
        JsonTypeInfo? named = NamedTypeIn(json, declared);
        JsonTypeInfo type = named ?? declared;
        IList<JsonPropertyInfo> members = type.Properties;
        bool[] isPresent = new bool[members.Count];
        List<string>? unknown = null;
        foreach (JsonProperty field in json.EnumerateObject())
        {
            int index = IndexOf(field, type);
            if (index < 0)
            {
                (unknown ??= []).Add(field.Name);
                continue;
            }

            isPresent[index] = true;
            CheckValue(field.Value, members[index], type);
        }

        bool isRecognized = named is not null;
        for (int index = 0; index < members.Count; index++)
        {
            isRecognized |= isPresent[index] || (members[index].IsExtensionData && unknown is not null);
            if (!isPresent[index] && IsRead(members[index], type))
            {
                CheckMissing(members[index], type, unknown);
            }
        }

        // An empty object inside a message asks for the defaults. A type without members to read is known by how it is written.
        if (!isRecognized && !(isMember && unknown is null) && !IsWrittenAs(json, declared))
        {
            string[] names = [.. members.Where(member => IsRead(member, type)).Select(member => member.Name)];
            throw new JsonException(names.Length > 0
                ? $"The object has none of the members of {type.Type.Name}: {string.Join(", ", names)}."
                : $"The object has data, but {type.Type.Name} has no member that can be set.");
        }
    }

    private void CheckValue(JsonElement value, JsonPropertyInfo member, JsonTypeInfo type)
    {
        if (requireAllMembers && value.ValueKind == JsonValueKind.Null && !AllowsNull(member))
        {
            throw new JsonException($"The member '{member.Name}' of {type.Type.Name} is null.");
        }

        if (member.CustomConverter is null && value.ValueKind is JsonValueKind.Object or JsonValueKind.Array)
        {
            Check(value, InfoOf(member.PropertyType), isMember: true);
        }
    }

    private void CheckMissing(JsonPropertyInfo member, JsonTypeInfo type, List<string>? unknown)
    {
        string? wanted = unknown is null ? null : Bare(member.Name);
        if (unknown?.Find(name => string.Equals(Bare(name), wanted, StringComparison.OrdinalIgnoreCase)) is { } other)
        {
            throw new JsonException(
                $"The object has '{other}' where {type.Type.Name} has '{member.Name}'. "
                + "Give the serializer the sender's naming policy, or the member a JsonPropertyName.");
        }

        if (requireAllMembers && !MayBeLeftOut(member))
        {
            throw new JsonException($"The member '{member.Name}' of {type.Type.Name} is missing.");
        }

        // A leading underscore marks another name, such as "_id" beside "id".
        static string Bare(string name) => name.StartsWith('_')
            ? name
            : name.Replace("_", "", StringComparison.Ordinal).Replace("-", "", StringComparison.Ordinal);
    }

    private int IndexOf(JsonProperty field, JsonTypeInfo type)
    {
        string name = field.Name;
        StringComparison comparison = options.PropertyNameCaseInsensitive ? StringComparison.OrdinalIgnoreCase : StringComparison.Ordinal;
        for (int index = 0; index < type.Properties.Count; index++)
        {
            if (string.Equals(type.Properties[index].Name, name, comparison) && IsRead(type.Properties[index], type))
            {
                return index;
            }
        }

        return -1;
    }

    /// <summary>Returns the derived type that the object's discriminator names, if there is one.</summary>
    private JsonTypeInfo? NamedTypeIn(JsonElement json, JsonTypeInfo type)
    {
        if (type.PolymorphismOptions is not { } kinds || !json.TryGetProperty(kinds.TypeDiscriminatorPropertyName, out JsonElement name))
        {
            return null;
        }

        return kinds.DerivedTypes.FirstOrDefault(kind => kind.TypeDiscriminator switch
        {
            string text => name.ValueKind == JsonValueKind.String && name.ValueEquals(text),
            int number => name.ValueKind == JsonValueKind.Number && name.TryGetInt32(out int given) && given == number,
            _ => false,
        }).DerivedType is { } derived ? InfoOf(derived) : null;
    }

    private bool IsReference(JsonElement json) => options.ReferenceHandler is not null && json.TryGetProperty("$ref", out _);

    private bool IsRead(JsonPropertyInfo member, JsonTypeInfo type) => !member.IsExtensionData
        && (member.Set is not null || (member.Get is not null && (member.AssociatedParameter is not null
            || (member.ObjectCreationHandling ?? type.PreferredPropertyObjectCreationHandling ?? options.PreferredObjectCreationHandling)
                == JsonObjectCreationHandling.Populate)));

    /// <summary>A sender with the same type and options may omit such a member.</summary>
    private bool MayBeLeftOut(JsonPropertyInfo member) => member.ShouldSerialize is not null || member.Get is null
        || options.DefaultIgnoreCondition == JsonIgnoreCondition.WhenWritingDefault
        || (options.DefaultIgnoreCondition == JsonIgnoreCondition.WhenWritingNull && AllowsNull(member));

    private static bool AllowsNull(JsonPropertyInfo member) => member.AssociatedParameter?.IsNullable ?? member.IsSetNullable;

    private static bool IsWrittenAs(JsonElement json, JsonTypeInfo type) =>
        JsonElement.DeepEquals(json, JsonSerializer.SerializeToElement(json.Deserialize(type), type));
}
