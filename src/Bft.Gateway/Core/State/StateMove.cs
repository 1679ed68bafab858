using Bft.Protocol.Model;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Moves the state of MQTT and HTTP clients from a data directory to the gateway's own topic, for good.</summary>
/// <remarks>
/// Another standby may have served first. Two states are never mixed, because each fits only its own positions in the topics. The
/// file replaces a state that no client relies on. Otherwise the file stays where it is, and the operator decides.
/// </remarks>
/// <param name="folder">The gateway's folder in the data directory.</param>
/// <param name="mayReplace">Whether the operator has decided for the file.</param>
/// <param name="log">Is told what happens to the file.</param>
internal sealed class StateMove(string folder, bool mayReplace, ILogger log)
{
    private const string MarkName = "state-in-topic";

    private static readonly string[] KindsOfClients = [MqttSession.Kind, NamedCursors.Kind, RetainedStore.Kind];

    private Dictionary<string, ReadOnlyMemory<byte>> _values = []; // bound: half of the topic's room
    private bool _isImported;

    /// <summary>Whether clients rely on the folder's state, which no other gateway can serve until this one has taken over.</summary>
    public bool IsDue { get; private set; }

    /// <summary>Whether a standby has used the folder. A start without the option must then not begin with an empty state.</summary>
    public bool IsMarked => File.Exists(Path.Combine(folder, MarkName));

    private string FilePath => Path.Combine(folder, StateLog.Name);

    /// <summary>Call it before the claim, so that a gateway which cannot start leaves the active one alone.</summary>
    /// <exception cref="GatewayException">The file holds more than the topic may.</exception>
    public void Begin(Topic topic, long bytesMax)
    {
        using (StateLog file = new(folder))
        {
            _values = file.ReadAndRepair(log);
        }

        long bytes = _values.Sum(pair => (long)pair.Key.Length + pair.Value.Length);
        if (bytes > bytesMax / 2)
        {
            throw new GatewayException(
                $"--standby moves the state in {FilePath} to the topic '{topic}', which is too small. "
                + FormattableString.Invariant($"Give that topic a retention of at least {(8 * bytes / 1_000_000) + 1}MB."));
        }

        bool hasClients = HasClients(_values.Keys) || Version1Files.AreIn(folder, includesTopics: !IsMarked);
        IsDue = hasClients && (mayReplace || !IsMarked);
        if (IsDue)
        {
            log.MovingState(folder, topic.Name);
            return;
        }

        Mark();
        if (hasClients)
        {
            log.StateFileUnused(folder, topic.Name);
        }
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void Import(TopicStore store, Topic topic)
    {
        _isImported = !store.HasLoaded || (IsDue && (mayReplace || !HasClients(store.JsonNames)));
        if (_isImported)
        {
            store.Replace(_values);
        }
        else if (IsDue)
        {
            log.StateFileUnused(folder, topic.Name);
        }
    }

    /// <summary>Call it after the first commit.</summary>
    public void Finish(Version1Files oldFiles)
    {
        IsDue = false;
        _values = [];
        Mark();
        if (_isImported)
        {
            oldFiles.Delete();
            if (File.Exists(FilePath))
            {
                File.Move(FilePath, FilePath + ".old", overwrite: true);
            }
        }
    }

    private static bool HasClients(IEnumerable<string> names) => names.Any(name => KindsOfClients.Contains(name.Split('/', 2)[0]));

    private void Mark()
    {
        if (!IsMarked)
        {
            FileDisk disk = FileDisk.At(folder);
            disk.Create(MarkName).Dispose();
            disk.FlushDirectory();
        }
    }
}
