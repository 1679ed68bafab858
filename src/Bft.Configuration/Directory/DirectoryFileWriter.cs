using Bft.Protocol.Model;
using static Bft.Configuration.ClusterFileWriter;

namespace Bft.Configuration;

/// <summary>Writes organisations and their entries as YAML, one to a line.</summary>
internal static class DirectoryFileWriter
{
    /// <summary>The key "topics" is quoted, because scripts find the section of that name by searching for its text.</summary>
    public static string TextOf(Organisation one) =>
        $"{{name: {Quoted(one.Name)}, \"topics\": {List(one.Topics)}, admins: {List(one.Admins.Select(key => key.ToString()))}"
        + Field("orderer", one.Orderer is { } orderer ? Quoted(orderer.ToString()) : null)
        + Field("clientsMax", one.ClientsMax == Organisation.EntriesByDefault ? null : Number(one.ClientsMax))
        + Field("topicsMax", one.TopicsMax == Organisation.EntriesByDefault ? null : Number(one.TopicsMax))
        + Field("weight", Number(one.Weight)) + Field("messagesPerSecond", Number(one.MessagesPerSecond))
        + Field("bytesPerSecond", Number(one.BytesPerSecond)) + Field("retainBytes", Number(one.RetainBytes)) + "}";

    /// <summary>Returns a file that <see cref="DirectoryFile"/> reads.</summary>
    public static string Write(ClusterDirectory directory, Organisation organisation)
    {
        DirectoryEntry[] all =
            [.. (directory.EntriesOf(organisation.Name)?.Entries ?? [])
                .OrderBy(entry => entry.Name, StringComparer.Ordinal)];
        return $"organisation: {Quoted(organisation.Name)}\n"
            + Section("clients", all.OfType<DirectoryClient>().Where(client => directory.RegistrationOf(client.Key)?.Client is not null)
                .Select(client => $"- {{{KeyFields(client)}{RatesOf(client)}}}"))
            + Section("topics", all.OfType<DirectoryTopic>().Select(topic =>
                $"{Quoted(topic.Name)}: {{publish: {List(topic.Publishers)}, read: {List(topic.Readers)}{RetentionOf(topic)}"
                + ConsumersOf(directory.EntriesOf(organisation.Name)!, topic) + "}" + PromiseComment(directory, topic)))
            + Section("groups", all.OfType<DirectoryGroup>().Select(group =>
                $"{Quoted(group.Name)}: {{members: {List(group.Members)}{Field("read", group.Readers.Count == 0 ? null : List(group.Readers))}}}"))
            + OrdersOf(
                all.OfType<TopicOrder>().Where(order => directory.OrderOf(order.Name) is not null).Concat(directory.RemovedOrders), directory)
            + Section("ordersFor", all.OfType<OwnerAcceptance>().Where(one => directory.Ownership.Named(one.Owner) is not null)
                .Select(one => $"{Quoted(one.Owner)}: {(one.IsAccepted ? "accept" : "refuse")}"))
            + Section("retiredKeys",
                all.OfType<RetiredKey>().Select(retired => $"- {{{KeyFields(retired)}}}").Order(StringComparer.Ordinal));
    }

    public static string OrdersOf(IEnumerable<TopicOrder> orders, ClusterDirectory directory) => Section("orders", orders.Select(order =>
        $"{Quoted(order.Name)}: \"{TextOf(order)}\" # {order.OrderId.ToString()[..8]}, by "
        + string.Join(", ", order.Orderers.Select(key => directory.ClientOf(key)?.Name ?? key.ToString()[..8]))));

    public static string TextOf(TopicOrder order) => Convert.ToBase64String(DirectoryCodec.Encode(new DirectoryRecord(order, 0)));

    public static string ProofOf(DirectoryEntry entry) =>
        $"{DirectoryNames.OrganisationOf(entry.Name)}:"
        + Convert.ToBase64String(DirectoryCodec.Build(writer => writer.Signature(NameProof.Of(entry)!.Value.Proof)));

    public static string RatesOf(DirectoryClient client) =>
        Field("weight", client.Weight == 1 ? null : Number(client.Weight))
        + Field("messagesPerSecond", Number(client.MessagesPerSecond)) + Field("bytesPerSecond", Number(client.BytesPerSecond));

    public static string RetentionOf(DirectoryTopic topic) =>
        Field("retainBytes", Number(topic.RetainBytes)) + Field("retainAge", Duration(topic.RetainAge))
        + Field("retainHistoryAge", Duration(topic.RetainHistoryAge));

    public static string List(IEnumerable<string> names) => $"[{string.Join(", ", names.Select(Quoted))}]";

    /// <summary>A promise cannot be taken back, so no file makes one.</summary>
    private static string PromiseComment(ClusterDirectory directory, DirectoryTopic topic) =>
        directory.Promises.Made.TryGetValue(new Topic(topic.Name), out AppendOnlyPromise? promise)
            ? $" # append-only {TopicPromise.TermOf(promise)}, which this file does not set"
            : "";

    private static string ConsumersOf(OrganisationEntries entries, DirectoryTopic topic) =>
        entries.Find(EntryKind.Consumers, topic.Name) is TopicConsumers { Consumers: [_, ..] names }
            ? Field("untilDone", List(TopicSubjects.WordsOf(names, entries.SubjectsOf(topic.Name))))
            : "";

    private static string KeyFields(DirectoryEntry entry) =>
        $"name: {Quoted(entry.Name)}, key: \"{NameProof.Of(entry)!.Value.Key}\", proof: \"{ProofOf(entry)}\"";

    private static string Field(string key, string? value) => value is null ? "" : $", {key}: {value}";

    private static string Section(string key, IEnumerable<string> lines) =>
        string.Concat(lines.Select(line => $"  {line}\n")) is { Length: > 0 } text ? $"{key}:\n{text}" : "";
}
