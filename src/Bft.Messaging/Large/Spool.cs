using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>Collects the parts of large messages on disk until their manifests come. One task uses it at a time.</summary>
/// <remarks>
/// A cursor's spool is durable, because the cursor moves past parts. Any other spool ends with its reader. A message's
/// folder is named KEY-ID-COUNTER-SHARE. Earlier releases wrote no share, so such a folder counts for its key.
/// </remarks>
internal sealed class Spool : IDisposable
{
    /// <summary>Each part counts at least this much, which bounds the number of files.</summary>
    private const int PartCostMin = 256 * 1024;

    private const string TemporaryPrefix = "temporary-";

    private static readonly TimeSpan OrphanLife = TimeSpan.FromDays(7);
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMinutes(1);

    private readonly Dictionary<(string Sender, string Id), Entry> _messages = []; // bound: the limit of each share
    private readonly Dictionary<string, Share> _shares = new(StringComparer.Ordinal); // bound: the senders
    private readonly ConcurrentQueue<Entry> _deleted = new(); // bound: the messages
    private readonly MessageBus _bus;
    private readonly Topic _topic;
    private readonly BusOptions _options;
    private readonly string _folder;
    private readonly DirectoryLock? _temporary;
    private DateTimeOffset _newest;
    private DateTimeOffset _sweptAt;

    /// <param name="bus">The bus.</param>
    /// <param name="topic">The topic that is read.</param>
    /// <param name="folder">The folder of a cursor's spool, or null.</param>
    public Spool(MessageBus bus, Topic topic, string? folder)
    {
        (_bus, _topic, _options) = (bus, topic, bus.Options);
        _folder = folder ?? TemporaryFolder(bus.Client.DataDirectory);
        _temporary = folder is null ? DirectoryLock.TryTake(_folder) : null;
        DirectoryInfo[] folders = Directory.Exists(folder) ? new DirectoryInfo(folder).GetDirectories("*-*") : [];
        foreach (DirectoryInfo found in folders.OrderBy(one => one.LastWriteTimeUtc))
        {
            string[] name = found.Name.Split('-');
            SpooledMessage message = new(found.FullName, new DateTimeOffset(found.LastWriteTimeUtc),
                found.GetFiles().Sum(file => CostOf(file.Length)))
            {
                Counter = ulong.TryParse(name.ElementAtOrDefault(2), CultureInfo.InvariantCulture, out ulong counter)
                    ? counter
                    : 0,
            };
            Keep((name[0], name[1]), name.ElementAtOrDefault(3) ?? name[0], message);
            _newest = message.ChangedAt;
        }

        DeleteOrphans();
    }

    /// <summary>Returns what a whole message counts towards its sender's limit.</summary>
    public static long CostOf(Manifest manifest) => Enumerable.Range(0, manifest.Parts).Sum(part => CostOf(manifest.LengthOf(part)));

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
        if ((_newest - _sweptAt).Duration() > SweepInterval)
        {
            DeleteOrphans();
        }

        ForgetDeleted();
        (string Sender, string Id) name = NameOf(sender, transfer);
        if (!_messages.TryGetValue(name, out Entry? entry) || entry.Message.IsDeleted)
        {
            string share = HashOf(_bus.Client.SenderOf(sender))[..16];
            string folder = Path.Combine(_folder, FormattableString.Invariant($"{name.Sender}-{name.Id}-{counter}-{share}"));
            entry = Keep(name, share, new SpooledMessage(folder, default, 0) { Counter = counter });
        }

        SpooledMessage message = entry.Message;
        _newest = message.ChangedAt = _options.Time.GetUtcNow();
        if (message.Manifest is not null || message.Has(part))
        {
            return message;
        }

        message.Bytes += CostOf(bytes.Length);
        entry.Share.Bytes += CostOf(bytes.Length);
        entry.Unlist();
        entry.Place = entry.Share.Unfinished.AddLast(entry);
        long limit = _options.SpoolBytesPerSenderMax;
        while (!message.IsDeleted && entry.Share.Bytes > limit)
        {
            Entry oldest = entry.Share.Unfinished.First!.Value;
            oldest.Message.Delete();
            ForgetDeleted();
            string charged = _bus.Client.ForeignSenderOf(sender) ?? "its sender";
            ReportAbandoned(oldest.Name.Sender, $"the parts of {charged} exceed SpoolBytesPerSenderMax ({limit} bytes, --spool-bytes in a command)");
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
        Entry? entry = _messages.GetValueOrDefault(name);
        SpooledMessage message = entry?.Message is { IsDeleted: false } known
            ? known
            : new SpooledMessage(Path.Combine(_folder, $"{name.Sender}-{name.Id}"), default, 0);
        isWhole = manifest is not null && Enumerable.Range(0, manifest.Parts).All(message.Has) && Matches(message, manifest);
        if (isWhole)
        {
            message.Manifest ??= manifest;
            entry?.Unlist();
        }

        return message;
    }

    /// <summary>
    /// Deletes the messages that began in a purged stream, except those that the application has been given.
    /// </summary>
    public void Purge(ulong counter)
    {
        foreach (Entry entry in _messages.Values.Where(one => one.Message.Manifest is null && one.Message.Counter <= counter))
        {
            entry.Message.Delete();
        }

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
        (sender.ToString()[..32], HashOf(transfer)[..32]);

    private static string HashOf(string text) => Sha256.Hash(Encoding.UTF8.GetBytes(text)).ToString();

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
            TimeSpan age = TimeProvider.System.GetUtcNow().UtcDateTime - Directory.GetCreationTimeUtc(other);
            using DirectoryLock? abandoned = age > TimeSpan.FromMinutes(1) ? DirectoryLock.TryTake(other) : null;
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
        _sweptAt = _newest;
        foreach (Entry entry in _messages.Values.Where(one => _newest - one.Message.ChangedAt > OrphanLife))
        {
            if (entry.Message is { IsDeleted: false, Manifest: null })
            {
                ReportAbandoned(entry.Name.Sender, $"no part has come for {OrphanLife.Days} days");
            }

            entry.Message.Delete();
        }

        ForgetDeleted();
    }

    private Entry Keep((string Sender, string Id) name, string shareName, SpooledMessage message)
    {
        if (!_shares.TryGetValue(shareName, out Share? share))
        {
            share = _shares[shareName] = new Share();
        }

        Entry entry = _messages[name] = new Entry(name, message, share);
        entry.Place = share.Unfinished.AddLast(entry);
        share.Bytes += message.Bytes;
        message.OnDeleted = () => _deleted.Enqueue(entry);
        return entry;
    }

    /// <summary>Gives back the room of deleted messages. One may be deleted twice, and its name may have a new use.</summary>
    private void ForgetDeleted()
    {
        while (_deleted.TryDequeue(out Entry? entry))
        {
            entry.Unlist();
            entry.Share.Bytes -= entry.Message.Bytes;
            entry.Message.Bytes = 0;
            if (_messages.GetValueOrDefault(entry.Name) == entry)
            {
                _messages.Remove(entry.Name);
            }
        }
    }

    private void ReportAbandoned(string sender, FormattableString reason) => _bus.Report(
        BusNoticeKind.Abandoned, _topic, null,
        $"An unfinished large message from the key {sender}… was deleted because {FormattableString.Invariant(reason)}.");

    private sealed class Share
    {
        public long Bytes { get; set; }

        /// <summary>The messages that can be pushed out, by the time of their last part.</summary>
        public LinkedList<Entry> Unfinished { get; } = [];
    }

    private sealed class Entry((string Sender, string Id) name, SpooledMessage message, Share share)
    {
        public (string Sender, string Id) Name => name;

        public SpooledMessage Message => message;

        public Share Share => share;

        public LinkedListNode<Entry>? Place { get; set; }

        public void Unlist() => Place?.List?.Remove(Place);
    }
}
