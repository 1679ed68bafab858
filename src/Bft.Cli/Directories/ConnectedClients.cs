using Bft.Cli.Clusters;
using Bft.Cli.Monitoring;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Crypto;
using Bft.Wire.Frames;

namespace Bft.Cli.Directories;

/// <summary>`bft client connections`: shows what each witness says about the clients that are connected to it.</summary>
internal static class ConnectedClients
{
    public static async Task<ExitCode> ShowAsync(Session session)
    {
        await using Connection connection = Connection.OpenToAsk(session);
        WitnessHealth[] answers = await connection.Client.GetStatusAsync(session.Interrupted);
        Dictionary<PublicKey, int>?[] counts =
            [.. answers.Select(answer => answer.Status?.Clients.DistinctBy(one => one.Key).ToDictionary(one => one.Key, one => one.Connections))];
        PublicKey[] keys = [.. counts.SelectMany(one => one?.Keys.AsEnumerable() ?? []).Distinct()];
        _ = connection.MayBeTrue(cluster => Array.TrueForAll(keys, key => cluster.NameOf(key) is not null));

        TextTable table = new(["Client", .. answers.Select(answer => FormattableString.Invariant($">Witness {answer.Witness.Value}"))]);
        foreach ((PublicKey key, string? name) in keys.Select(key => (key, connection.Cluster.NameOf(key))).OrderBy(one => one.Item2, StringComparer.Ordinal))
        {
            int?[] connections = [.. counts.Select(one => one?.GetValueOrDefault(key))];
            session.Event(new ConnectionsEvent(name, key.ToString(), answers.Zip(connections, (answer, count) => new WitnessConnectionsJson(answer.Witness.Value, count))));
            table.Add([name ?? key.ToString()[..16], .. connections.Select(count => count is { } known ? Amounts.Number(known) : "–")]);
        }

        table.Show(session, "No witness has named a client.");
        if (counts.Any(one => one?.Count == StatusFrame.ClientsMax))
        {
            session.Note($"Each witness names only the {Amounts.Number(StatusFrame.ClientsMax)} clients with the most connections.");
        }

        return new StatusView(connection.Cluster, answers, session.Now).Code;
    }
}

internal sealed record ConnectionsEvent(string? Name, string Key, IEnumerable<WitnessConnectionsJson> Witnesses) : JsonEvent("connections");

/// <summary>The count is null for a witness that has not answered.</summary>
internal sealed record WitnessConnectionsJson(int Witness, int? Connections);
