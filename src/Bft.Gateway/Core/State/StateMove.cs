using Bft.Protocol.Model;
using Bft.Storage;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>Moves the state of MQTT and HTTP clients from a data directory to the gateway's own topic, for good.</summary>
internal sealed class StateMove(string folder, ILogger log)
{
    private const string MarkName = "state-in-topic";

    private Dictionary<string, ReadOnlyMemory<byte>> _values = []; // bound: half of the topic's room

    /// <summary>Whether the folder has a state that no other gateway can serve before this one has taken over.</summary>
    public bool IsDue => _values.Count > 0 || Version1Files.AreIn(folder);

    private string FilePath => Path.Combine(folder, StateLog.Name);

    /// <summary>Whether a standby has used the folder. A start without the option must then not begin with an empty state.</summary>
    public bool IsBegun => File.Exists(Path.Combine(folder, MarkName));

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

        if (IsDue)
        {
            log.MovingState(folder, topic.Name);
        }

        if (!IsBegun)
        {
            FileDisk disk = FileDisk.At(folder);
            disk.Create(MarkName).Dispose();
            disk.FlushDirectory();
        }
    }

    /// <summary>The caller must hold the state's lock.</summary>
    public void Import(TopicStore store, NameMap names) => store.Import(_values, names);

    /// <summary>Call it after the first commit.</summary>
    public void Finish()
    {
        _values = [];
        if (File.Exists(FilePath))
        {
            File.Move(FilePath, FilePath + ".old", overwrite: true);
        }
    }
}
