namespace Bft.Configuration;

/// <summary>D7: estimates the bytes that a record takes in the memory of a witness or client.</summary>
internal static class RecordMemory
{
    /// <summary>The objects of a record, and its places in the tables of its admin and of its organisation.</summary>
    private const int RecordBytes = 320;

    private const int KeyBytes = 256;
    private const int ListBytes = 96;

    /// <summary>An empty string, and its place in a list.</summary>
    private const int NameBytes = 40;

    public static long Of(DirectoryEntry? entry) => entry is null ? 0 : RecordBytes + Of(entry.Name) + entry switch
    {
        DirectoryClient or RetiredKey => KeyBytes,
        DirectoryTopic topic => Of(topic.Publishers) + Of(topic.Readers),
        DirectoryGroup group => Of(group.Members) + Of(group.Readers),
        TopicConsumers held => Of(held.Consumers),
        TopicSubjects taken => ListBytes + taken.Subjects.Sum(one => NameBytes + Of(one.Consumer) + Of(one.Pattern)),
        TopicPromise => RecordBytes,
        TopicOrder order => (2 * RecordBytes) + (2 * Of(order.Genesis.Topic.Name)) + (2 * (order.Genesis.Length + (order.Keys.Count() * NameBytes))),
        _ => 0,
    };

    private static int Of(string name) => NameBytes + (sizeof(char) * name.Length);

    private static int Of(IReadOnlyList<string> names) => ListBytes + names.Sum(name => Of(name));
}
