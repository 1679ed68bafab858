namespace Bft.Configuration;

/// <summary>The names of organisations and their clients. They are ASCII, so that no name can pass for another.</summary>
internal static class DirectoryNames
{
    public const string PartAdvice =
        "Use 1 to 64 of the letters a to z and A to Z, digits, '.', '_' and '-', and begin with a letter or digit.";

    public static bool IsPart(ReadOnlySpan<char> part)
    {
        foreach (char character in part)
        {
            if (!char.IsAsciiLetterOrDigit(character) && character is not ('.' or '_' or '-'))
            {
                return false;
            }
        }

        return part.Length is > 0 and <= 64 && char.IsAsciiLetterOrDigit(part[0]);
    }

    /// <summary>Returns what follows the last <c>@</c>, or null if there is none.</summary>
    public static string? OrganisationOf(string name) => name.LastIndexOf('@') is >= 0 and int at ? name[(at + 1)..] : null;

    public static string ShortOf(string name) => name.LastIndexOf('@') is >= 0 and int at ? name[..at] : name;

    public static string FullOf(string name, string organisation) =>
        OrganisationOf(name) is null ? $"{name}@{organisation}" : name;

    public static bool IsAdmin(string name) =>
        name.StartsWith("admin", StringComparison.OrdinalIgnoreCase) && ShortOf(name)[5..].All(char.IsAsciiDigit);

    public static string? WhyNoClient(string name) =>
        OrganisationOf(name) is not { } organisation ? $"The name '{name}' lacks its organisation, as in alice@acme."
        : !IsPart(ShortOf(name)) || !IsPart(organisation) ? $"'{name}' cannot be the name of a client. {PartAdvice}"
        : IsAdmin(name) ? $"The name '{name}' is kept for an admin. Admins are listed under organisations in cluster.yaml."
        : null;

    /// <summary>Returns the items of a list that stand for clients which another list does not admit.</summary>
    public static IEnumerable<string> Beyond(IEnumerable<string> list, IReadOnlyList<string> other) => list.Where(item =>
        !other.Any(wider => wider == item || wider == EntryReader.AllClients || wider == $"*@{OrganisationOf(item)}"));

    /// <summary>Tells whether an item of a list of clients stands for this client.</summary>
    public static bool Means(string item, ClientEntry client) =>
        item == client.Name || item == EntryReader.AllClients
        || (client.Organisation is { } own && item.StartsWith("*@", StringComparison.Ordinal)
            && item.AsSpan(2).SequenceEqual(own));
}
