using System.Globalization;
using System.Text;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>Collects the parts of large messages on disk until their manifests come. One task uses it at a time.</summary>
/// <remarks>A cursor's spool is durable, because the cursor moves past parts. Any other spool ends with its reader.</remarks>
internal sealed class Spool : IDisposable
{
    /// <summary>Each part counts at least this much, which bounds the number of files.</summary>
    private const int PartCostMin = 256 * 1024;

    private const string TemporaryPrefix = "temporary-";

    private static readonly TimeSpan OrphanLife = TimeSpan.FromDays(7);

    private readonly Dictionary<(string Sender, string Id), SpooledMessage> _messages = []; // bound: SpoolBytesPerSenderMax for each client
    private readonly MessageBus _bus;
    private readonly Topic _topic;
    private readonly BusOptions _options;
    private readonly string _folder;
    private readonly DirectoryLock? _temporary;

    /// <param name="bus">The bus.</param>
    /// <param name="topic">The topic that is read.</param>
    /// <param name="folder">The folder of a cursor's spool, or null.</param>
    public Spool(MessageBus bus, Topic topic, string? folder)
    {
        (_bus, _topic, _options) = (bus, topic, bus.Options);
        _folder = folder ?? TemporaryFolder(bus.Client.DataDirectory);
        _temporary = folder is null ? DirectoryLock.TryTake(_folder) : null;
        foreach (DirectoryInfo found in Directory.Exists(folder) ? new DirectoryInfo(folder).GetDirectories("*-*") : [])
        {
            string[] name = found.Name.Split('-');
            _messages[(name[0], name[1])] = new SpooledMessage(found.FullName, new DateTimeOffset(found.LastWriteTimeUtc),
                found.GetFiles().Sum(file => CostOf(file.Length)))
            {
                Counter = ulong.TryParse(name.ElementAtOrDefault(2), CultureInfo.InvariantCulture, out ulong counter)
                    ? counter
                    : 0,
            };
        }

        DeleteOrphans();
    }

    public static void TryDelete(string folder)
    {
        try
        {
            Directory.Delete(folder, recursive: true);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // It is gone already, or the next reader tries again.
        }
    }

    /// <summary>Stores a part. Without room, the sender's oldest unfinished messages go, and at last this one.</summary>
    public SpooledMessage? Add(PublicKey sender, string transfer, int part, ReadOnlyMemory<byte> bytes, ulong counter)
    {
        DeleteOrphans();
        (string Sender, string Id) name = NameOf(sender, transfer);
        if (!_messages.TryGetValue(name, out SpooledMessage? message))
        {
            string folder = Path.Combine(_folder, FormattableString.Invariant($"{name.Sender}-{name.Id}-{counter}"));
            _messages.Add(name, message = new SpooledMessage(folder, default, 0) { Counter = counter });
        }

        message.ChangedAt = _options.Time.GetUtcNow();
        if (message.Manifest is not null || message.Has(part))
        {
            return message;
        }

        message.Bytes += CostOf(bytes.Length);
        List<SpooledMessage> own = [.. _messages.Where(other => string.Equals(other.Key.Sender, name.Sender, StringComparison.Ordinal)).Select(other => other.Value)];
        while (!message.IsDeleted && own.Where(other => !other.IsDeleted).Sum(other => other.Bytes) > _options.SpoolBytesPerSenderMax)
        {
            own.Where(other => other is { IsDeleted: false, Manifest: null }).MinBy(other => (other == message, other.ChangedAt))!.Delete();
            ReportAbandoned(name.Sender, $"its sender's parts exceed the limit of {_options.SpoolBytesPerSenderMax} bytes");
        }

        if (message.IsDeleted)
        {
            return null;
        }

        message.Write(part, bytes, flush: _temporary is null);
        return message;
    }

    /// <summary>Verifies the parts against a manifest. Returns the parts that there are, even if they do not match.</summary>
    public SpooledMessage Complete(PublicKey sender, string transfer, Manifest? manifest, out bool isWhole)
    {
        (string Sender, string Id) name = NameOf(sender, transfer);
        SpooledMessage message = _messages.GetValueOrDefault(name) is { IsDeleted: false } known
            ? known
            : new SpooledMessage(Path.Combine(_folder, $"{name.Sender}-{name.Id}"), default, 0);
        isWhole = manifest is not null && Enumerable.Range(0, manifest.Parts).All(message.Has) && Matches(message, manifest);
        message.Manifest ??= isWhole ? manifest : null;
        return message;
    }

    /// <summary>
    /// Deletes the messages that began in a purged stream, except those that the application has been given.
    /// </summary>
    public void Purge(ulong counter)
    {
        _messages.Values.Where(message => message.Manifest is null && message.Counter <= counter).ToList()
            .ForEach(message => message.Delete());
        DeleteOrphans();
    }

    public void Dispose()
    {
        if (_temporary is not null)
        {
            _temporary.Dispose();
            TryDelete(_folder);
        }
    }

    private static bool Matches(SpooledMessage message, Manifest manifest)
    {
        try
        {
            using Stream content = message.OpenRead(manifest);
            return manifest.Matches(content);
        }
        catch (Exception error) when (error is EndOfStreamException or ObjectDisposedException or FileNotFoundException or DirectoryNotFoundException)
        {
            // A part is too short, or an earlier copy of the message was acknowledged meanwhile.
            return false;
        }
    }

    private static long CostOf(long bytes) => Math.Max(bytes, PartCostMin);

    /// <summary>The id is the sender's choice, so only its hash becomes a file name.</summary>
    private static (string Sender, string Id) NameOf(PublicKey sender, string transfer) =>
        (sender.ToString()[..32], Sha256.Hash(Encoding.UTF8.GetBytes(transfer)).ToString()[..32]);

    private static string TemporaryFolder(string? data)
    {
        if (data is null)
        {
            return Directory.CreateTempSubdirectory("bft-spool-").FullName;
        }

        // The folder of a reader that was killed is no longer locked.
        string spools = Path.Combine(data, "spool");
        foreach (string other in Directory.Exists(spools) ? Directory.GetDirectories(spools, $"{TemporaryPrefix}*") : [])
        {
            using DirectoryLock? abandoned = DateTime.UtcNow - Directory.GetCreationTimeUtc(other) > TimeSpan.FromMinutes(1) ? DirectoryLock.TryTake(other) : null;
            if (abandoned is not null)
            {
                TryDelete(other);
            }
        }

        return Path.Combine(spools, $"{TemporaryPrefix}{Guid.NewGuid():n}");
    }

    /// <summary>Age is measured from the newest part, so a reader that was away for long keeps the message that it was reading.</summary>
    private void DeleteOrphans()
    {
        DateTimeOffset newest = _messages.Values.Select(message => message.ChangedAt).DefaultIfEmpty().Max();
        foreach (((string Sender, string Id) name, SpooledMessage message) in _messages.Where(one => one.Value.IsDeleted || newest - one.Value.ChangedAt > OrphanLife).ToArray())
        {
            if (message is { IsDeleted: false, Manifest: null })
            {
                ReportAbandoned(name.Sender, $"no part has come for {OrphanLife.Days} days");
            }

            message.Delete();
            _messages.Remove(name);
        }
    }

    private void ReportAbandoned(string sender, FormattableString reason) => _bus.Report(
        BusNoticeKind.Abandoned, _topic, null,
        $"An unfinished large message from the key {sender}… was deleted because {FormattableString.Invariant(reason)}.");
}
