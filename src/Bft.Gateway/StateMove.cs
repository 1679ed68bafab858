using System.Security.Cryptography;
using System.Text;
using Bft.Protocol.Model;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Moves the state of MQTT and HTTP clients from a data directory to the gateway's own topic, for good.</summary>
/// <remarks>
/// Another standby may have served first. Two states are never mixed, because each fits only its own positions in the topics. The
/// file replaces a state that no client relies on. Otherwise the folder stays as it is, and the operator decides. The topic
/// notes the hash of what was moved, so that neither a copy of the folder nor a crash during the move brings it back later.
/// </remarks>
/// <param name="folder">The gateway's folder in the data directory.</param>
/// <param name="mayReplace">Whether the operator has decided for the file.</param>
/// <param name="log">Is told what happens to the file.</param>
internal sealed class StateMove(string folder, bool mayReplace, ILogger log)
{
    private const string MarkName = "state-in-topic";
    private const string MovedKind = "moved";

    private static readonly string[] KindsOfClients = [MqttSession.Kind, NamedCursors.Kind, RetainedStore.Kind];

    private Dictionary<string, ReadOnlyMemory<byte>> _values = []; // bound: half of the topic's room
    private string _hash = "";
    private bool _isRefused;

    /// <summary>Whether clients rely on the folder's state, which no other gateway can serve until this one has taken over.</summary>
    public bool IsDue { get; private set; }

    /// <summary>Whether the folder's state is in the topic. A start without the option must then not begin with an empty state.</summary>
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

        IsDue = !IsMarked && (HasClients(_values.Keys) || Version1Files.In(folder).Length > 0);
        if (IsDue)
        {
            _hash = HashOfState();
            log.MovingState(folder, topic.Name);
        }
        else
        {
            Mark();
        }
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void Import(TopicStore store, Topic topic)
    {
        bool isNews = IsDue && !store.JsonNames.Contains($"{MovedKind}/{_hash}", StringComparer.Ordinal);
        if (store.HasLoaded && !isNews)
        {
            return;
        }

        if (HasClients(store.JsonNames))
        {
            if (!mayReplace)
            {
                log.StateFileUnused(folder, topic.Name);
                _isRefused = true;
                _values = [];
                IsDue = false;
                return;
            }

            log.StateReplaced(topic.Name);
        }

        store.Replace(_values);
        if (IsDue)
        {
            store.Put(MovedKind, _hash, true);
        }
    }

    /// <summary>Call it after the first commit.</summary>
    public void Finish(Version1Files oldFiles)
    {
        if (_isRefused)
        {
            return;
        }

        IsDue = false;
        _values = [];
        Mark();
        oldFiles.Delete();
        if (File.Exists(FilePath))
        {
            File.Move(FilePath, FilePath + ".old", overwrite: true);
        }
    }

    private static bool HasClients(IEnumerable<string> names) => names.Any(name => KindsOfClients.Contains(name.Split('/', 2)[0]));

    private string HashOfState()
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach ((string name, ReadOnlyMemory<byte> json) in _values.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            hash.AppendData(Encoding.UTF8.GetBytes(name));
            hash.AppendData(json.Span);
        }

        foreach (string path in Version1Files.In(folder).Order(StringComparer.Ordinal))
        {
            hash.AppendData(File.ReadAllBytes(path));
        }

        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }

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
