namespace Bft.Configuration;

/// <summary>O11: says whether an organisation's orderers work for another organisation's topics.</summary>
/// <param name="Name">Both organisations, as <c>OWNER@ORGANISATION</c>.</param>
/// <param name="IsAccepted">False also stops the orders that they have begun.</param>
internal sealed record OwnerAcceptance(string Name, bool IsAccepted) : DirectoryEntry(Name)
{
    public string Owner => DirectoryNames.ShortOf(Name);

    internal override EntryId Id => new(EntryKind.Acceptance, Name);

    public static string NameOf(string owner, string organisation) => $"{owner}@{organisation}";

    public override string Describe() =>
        $"Let the orderers of {DirectoryNames.OrganisationOf(Name)} order {(IsAccepted ? "the topics" : "no topic")} of {Owner}";
}
