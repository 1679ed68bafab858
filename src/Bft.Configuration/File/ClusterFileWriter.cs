using System.Globalization;
using System.Text;
using Bft.Crypto;

namespace Bft.Configuration;

/// <summary>Writes cluster.yaml as a person would: with what each part is for.</summary>
internal static class ClusterFileWriter
{
    public static string Write(ClusterFile file)
    {
        StringBuilder text = new();
        text.Append(CultureInfo.InvariantCulture, $"""
            # A Bft cluster. Every witness and client needs a copy of this file. It contains no secrets.
            # Cluster id: {file.Genesis.Cluster}
            # Changing the name, the nonce, the limits or a witness key changes the id and makes a different cluster.
            cluster: {Quoted(file.Genesis.Name)}
            nonce: "{file.Nonce}"

            # Size limits, in bytes. messageCountMax counts messages per batch, and windowSlots counts batches.
            limits:
              batchBytesMax: {file.Limits.BatchBytesMax}
              messageBytesMax: {file.Limits.MessageBytesMax}
              messageCountMax: {file.Limits.MessageCountMax}
              tableBytesMax: {file.Limits.TableBytesMax}
              windowSlots: {file.Limits.WindowSlots}
              windowBytes: {file.Limits.WindowBytes}

            # The witnesses, in index order from 0. 'key' is the Ed25519 public key that verifies a witness's signatures.
            # 'pin' is the SHA-256 hash of its TLS public key. You can add 'nextPin', a second pin for a key rotation,
            # and 'unix', the path of a Unix socket for processes on the witness's host.
            witnesses:

            """);
        foreach (WitnessEntry witness in file.FirstWitnesses)
        {
            text.Append("  - ").Append(Fields(witness));
        }

        if (file.Followers.Count > 0)
        {
            text.Append("\n# Witnesses that copy the data before they join the committee.\nfollowers:\n");
            text.AppendJoin("", file.Followers.Select(FollowerText));
        }

        if (file.Ownership.Organisations is { Count: > 0 } organisations)
        {
            text.Append(
                "\n# Who manages which topics with `bft client`, `bft topic` and `bft group`, and with which keys.\norganisations:\n");
            text.AppendJoin("", organisations.Select(one => $"  - {DirectoryFileWriter.TextOf(one)}\n"));
            text.Append(file.Blocked.Count == 0 ? "" : $"blocked: {DirectoryFileWriter.List(file.Blocked)}\n");
        }

        text.Append("""

            # The clients that may connect, with their public keys. `bft identity NAME` creates another one.
            # You can add 'weight', a publisher's relative share under load (default 1), and the rate limits
            # 'messagesPerSecond' and 'bytesPerSecond'.
            clients:
            """);
        text.Append(file.Clients.Count == 0 ? " []\n" : "\n");
        foreach (ClientEntry client in file.Clients)
        {
            text.Append(CultureInfo.InvariantCulture, $"  - name: {Quoted(client.Name)}\n    key: \"{client.Key}\"\n");
            text.Append(Line("weight", client.Weight == 1 ? null : Number(client.Weight)));
            text.Append(Line("messagesPerSecond", Number(client.MessagesPerSecond)));
            text.Append(Line("bytesPerSecond", Number(client.BytesPerSecond)));
        }

        text.Append("""

            # Who may publish to and read each topic. An entry is a topic name, or a prefix followed by *. An exact name
            # wins, then the longest prefix. In a list, "*" means all clients. Witnesses keep everything unless an entry
            # sets 'retainBytes' or 'retainAge' (such as 30d); 'retainHistoryAge' also expires the certificates.
            topics:
            """);
        text.Append(file.Topics.Count == 0 ? " {}\n" : "\n");
        foreach (TopicPolicy topic in file.Topics)
        {
            (string publish, string read) =
                (Names(file, topic.Publishers, topic.PublisherNames), Names(file, topic.Readers, topic.ReaderNames));
            text.Append(CultureInfo.InvariantCulture, $"  {Quoted(topic.Pattern)}:\n    publish: {publish}\n    read: {read}\n");
            text.Append(Line("retainBytes", Number(topic.RetainBytes)));
            text.Append(Line("retainAge", Duration(topic.RetainAge)));
            text.Append(Line("retainHistoryAge", Duration(topic.RetainHistoryAge)));
        }

        if (file.Sharing != new SharingPolicy())
        {
            text.Append("\n# How a witness divides its capacity between publishers, and rate limits for all of them together.\nsharing:\n  by: ");
            text.Append(file.Sharing.By == ShareBy.Messages ? "messages\n" : "bytes\n");
            text.Append(Line("messagesPerSecond", Number(file.Sharing.MessagesPerSecond), "  "));
            text.Append(Line("bytesPerSecond", Number(file.Sharing.BytesPerSecond), "  "));
        }

        if (file.Edge != new EdgePolicy())
        {
            text.Append("\n# Each witness's connection limits. A change takes effect when the witness restarts.\nedge:\n");
            text.Append(Line("connectionsMax", Number(file.Edge.ConnectionsMax), "  "));
            text.Append(Line("connectionsPerAddressMax", Number(file.Edge.ConnectionsPerAddressMax), "  "));
            text.Append(Line("strangersMax", Number(file.Edge.StrangersMax), "  "));
            text.Append(Line("perKeyMax", Number(file.Edge.PerKeyMax), "  "));
            text.Append(Line("unreadBytesMax", Number(file.Edge.UnreadBytesMax), "  "));
        }

        return text.ToString();
    }

    /// <summary>Returns an item of the list under <c>followers</c>.</summary>
    public static string FollowerText(WitnessEntry follower) => $"  - index: {follower.Index}\n    {Fields(follower)}";

    private static string Fields(WitnessEntry witness) =>
        $"address: {witness.Address.GetLeftPart(UriPartial.Authority)}\n    key: \"{witness.Key}\"\n    pin: \"{witness.Pin}\"\n"
        + Line("operator", witness.Operator is { } name ? Quoted(name) : null)
        + Line("unix", witness.Socket is { } socket ? Quoted(socket) : null)
        + Line("nextPin", witness.NextPin is { } next ? $"\"{next}\"" : null);

    private static string Line(string key, string? value, string indent = "    ") => value is null ? "" : $"{indent}{key}: {value}\n";

    public static string? Number(long? value) => value?.ToString(CultureInfo.InvariantCulture);

    public static string? Duration(TimeSpan? duration) => duration is not { } value ? null
        : value.Ticks % TimeSpan.TicksPerDay == 0 ? string.Create(CultureInfo.InvariantCulture, $"{value.TotalDays}d")
        : string.Create(CultureInfo.InvariantCulture, $"{value.TotalSeconds}s");

    private static string Names(ClusterFile file, IReadOnlySet<PublicKey> keys, IReadOnlyList<string>? written) =>
        DirectoryFileWriter.List(
        (file.Directory.IsUsed ? written : null)
            ?? file.Clients.Where(client => keys.Contains(client.Key)).Select(client => client.Name));

    /// <summary>In double quotes; what a reader would take for a break, or not see, as its number.</summary>
    public static string Quoted(string text)
    {
        StringBuilder quoted = new("\"");
        foreach (char character in text)
        {
            bool isPlain = character == ' ' || char.IsLetterOrDigit(character) || char.IsPunctuation(character) || char.IsSymbol(character) || char.IsSurrogate(character);
            isPlain &= character != '\uFFFD'; // a reader takes it for a byte that is no UTF-8
            _ = character is '"' or '\\' ? quoted.Append('\\').Append(character)
                : isPlain ? quoted.Append(character)
                : quoted.Append(CultureInfo.InvariantCulture, $"\\u{(int)character:x4}");
        }

        return quoted.Append('"').ToString();
    }
}
