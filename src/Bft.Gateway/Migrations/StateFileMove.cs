using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;
using Bft.Storage;
using Bft.Wire.Dialing;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway.Migrations;

/// <summary>Moves the state that an earlier release kept in the gateway's folder to its topic, before the gateway starts.</summary>
/// <remarks>
/// The move is a run of its own, which writes one snapshot and stops. A snapshot counts only when it is whole, so a
/// crash before its end changes nothing. It has the hash of the files, so that neither a later crash nor a copy of the
/// folder brings them back. Two states are never mixed, because each fits only its own positions in the topics.
/// </remarks>
internal sealed class StateFileMove
{
    public const string MovedFileName = "state-in-topic";

    /// <summary>Two processes that both have a state to move must not displace each other for ever, so these pauses differ widely.</summary>
    private static readonly Backoff AfterDisplacement = new(FirstMs: 5_000, MaxMs: 20_000);

    private static readonly string[] KindsOfClients = [MqttSession.Kind.Name, NamedCursors.Kind.Name, RetainedStore.Kind.Name];

    private readonly BftClient _client;
    private readonly GatewayOptions _options;
    private readonly Monitoring _monitoring;
    private readonly long _place;
    private readonly string _folder;
    private readonly Topic _topic;
    private readonly Dictionary<string, byte[]> _values; // under their keys in the topic; bound: the files
    private readonly string _movedKey;
    private readonly bool _wasMoved;

    private StateFileMove(MessageBus bus, GatewayOptions options, Monitoring monitoring, long place, string folder)
    {
        _client = bus.Client;
        _options = options;
        _monitoring = monitoring;
        _place = place;
        _folder = folder;
        _topic = StateTopic.TopicOf(_client, BuiltInTopics.Gateway);
        _wasMoved = File.Exists(Path.Combine(folder, MovedFileName));
        string path = Path.Combine(folder, StateLog.Name);
        Dictionary<string, byte[]> values = !_wasMoved && File.Exists(path) ? StateLog.Read(path, Log) : new(StringComparer.Ordinal);
        _movedKey = $"{TopicStore.JsonPrefix}moved/{HashOf(values)}";

        // Beside a newer state, the files of sessions and cursors are only left over from a crash during an upgrade.
        Version1Files older = new(folder, values, Log);
        if (!_wasMoved && values.Count == 0)
        {
            older.AddClients();
        }

        older.AddTopics(new NameMap(options.Topics, options.Root));
        DecryptedMessages.Encrypt(values, bus, Log);
        _values = values.ToDictionary(pair => TopicStore.JsonPrefix + pair.Key, pair => pair.Value, StringComparer.Ordinal);
    }

    private ILogger Log => _monitoring.Log;

    /// <summary>Returns when the folder has no state any more, or the token is cancelled.</summary>
    /// <exception cref="GatewayException">The topic holds another state that clients rely on, or a damaged one.</exception>
    public static async Task RunAsync(
        MessageBus bus, GatewayOptions options, Monitoring monitoring, long place, string folder, CancellationToken cancellationToken)
    {
        string[] files = [.. Directory.GetFiles(folder, StateLog.Name), .. Version1Files.In(folder)];
        if (files.Length == 0 || options.IsOnlyPublic)
        {
            return;
        }

        StateFileMove move = new(bus, options, monitoring, place, folder);
        Retry retry = new(AfterDisplacement, options.Time) { When = error => error is RunEndedException or IOException };
        try
        {
            await retry.RunAsync(move.MoveIfDueAsync, cancellationToken);
        }
        catch (Exception error) when (error.IsEndBy(cancellationToken) || error is RunEndedException)
        {
            return;
        }

        move.SetAside(files);
    }

    private static string KindOf(string key) => key[TopicStore.JsonPrefix.Length..].Split('/', 2)[0];

    private static bool HasClients(Dictionary<string, byte[]> values) =>
        values.Keys.Any(key => TopicStore.IsJson(key) && KindsOfClients.Contains(KindOf(key), StringComparer.Ordinal));

    private async Task MoveIfDueAsync(CancellationToken cancellationToken)
    {
        if (await IsDueAsync(cancellationToken))
        {
            await WriteAsync(cancellationToken);
        }
    }

    /// <summary>Looks without a claim, so that a gateway which has nothing to move or cannot start leaves the active one alone.</summary>
    private async Task<bool> IsDueAsync(CancellationToken cancellationToken)
    {
        Dictionary<string, byte[]> saved;
        try
        {
            StateHistory history = await StateTopic.RetryFor(_topic, _monitoring, _options.Time)
                .RunAsync(token => new StateReader(_client, _topic).LoadAsync(Task.CompletedTask, token), cancellationToken);
            saved = history.Restore();
        }
        catch (FormatException error)
        {
            throw StateTopic.Unusable(_topic, error);
        }

        return ChangesTo(saved).Count > 0;
    }

    /// <exception cref="RunEndedException">Another process or a restore has ended the run.</exception>
    /// <exception cref="IOException">The same has happened during the commit.</exception>
    private async Task WriteAsync(CancellationToken cancellationToken)
    {
        Log.MovingState(_folder, _topic.Name);
        await using StateTopic topic = new(_client, _monitoring, _options.Time, _place, isStandby: false, lastRun: null);
        await topic.TakeOverAsync(cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        await topic.StateLock.Locked(() => Commit(topic)).WaitAsync(cancellationToken);
        await topic.StopAsync();
    }

    private Task Commit(StateTopic topic)
    {
        Dictionary<string, byte[]?> changes = ChangesTo(topic.Store.Values);
        if (changes.ContainsKey(_movedKey) && HasClients(topic.Store.Values))
        {
            Log.StateReplaced(_topic.Name);
        }

        foreach ((string key, byte[]? value) in changes)
        {
            topic.Store.Put(key, value);
        }

        topic.Role.Activate();
        return Task.WhenAny(topic.Store.SaveAsync(), topic.WatchAsync(CancellationToken.None)).Unwrap();
    }

    /// <summary>Returns what the files change in the topic's values. Null deletes a key.</summary>
    private Dictionary<string, byte[]?> ChangesTo(Dictionary<string, byte[]> saved)
    {
        Dictionary<string, byte[]?> changes = new(StringComparer.Ordinal);
        if (_wasMoved)
        {
            // The state was moved before, but for the topics that the gateway did not serve then.
            foreach ((string key, byte[] value) in _values.Where(pair => !saved.ContainsKey(PositionKeyOf(pair.Key))))
            {
                changes[key] = value;
            }

            return changes;
        }

        if (saved.ContainsKey(_movedKey) || (!HasClients(_values) && saved.Keys.Any(TopicStore.IsJson)))
        {
            return changes;
        }

        if (HasClients(saved) && !_options.ReplacesState)
        {
            throw new GatewayException(
                $"{_folder} holds sessions, cursors or retained messages of an earlier release, and the topic '{_topic}' "
                + "holds others. To keep the folder's, start once with --replace-state. To keep the topic's, move the "
                + "folder away. Gateways that serve side by side need a key each.");
        }

        foreach (string key in saved.Keys.Where(key => TopicStore.IsJson(key) && KindOf(key) != "moved"))
        {
            changes[key] = null;
        }

        foreach ((string key, byte[] value) in _values)
        {
            changes[key] = value;
        }

        changes[_movedKey] = [.. "true"u8];
        return changes;

        static string PositionKeyOf(string key) => $"{TopicStore.JsonPrefix}{TopicFeed.Kind}/{key.Split('/', 2)[1].Split('\n')[0]}";
    }

    private string HashOf(Dictionary<string, byte[]> values)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach ((string name, byte[] json) in values.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            hash.AppendData(Encoding.UTF8.GetBytes(name));
            hash.AppendData(json);
        }

        foreach (string path in Version1Files.In(_folder).Order(StringComparer.Ordinal))
        {
            hash.AppendData(File.ReadAllBytes(path));
        }

        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }

    /// <summary>The empty file comes first, because a part of the files would have another hash.</summary>
    private void SetAside(string[] files)
    {
        FileDisk disk = FileDisk.At(_folder);
        if (!_wasMoved)
        {
            disk.Create(MovedFileName).Dispose();
            disk.FlushDirectory();
        }

        foreach (string path in files)
        {
            File.Move(path, path + ".old", overwrite: true);
        }
    }
}
