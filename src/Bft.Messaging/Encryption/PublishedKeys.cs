using System.Text;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Chooses each client's present encryption key among those that it has published. Thread-safe.</summary>
/// <remarks>
/// A key counts where it was first published, so publishing it again cannot undo a rotation. A new key names those that it
/// replaces, so a rotation holds whatever stream it is in. No clock takes part, and the order of reading does not matter.
/// A client that exceeds its organisation's share has no key from then on, because a part of its history could bring a
/// replaced key back.
/// </remarks>
internal sealed class PublishedKeys(OrganisationShares? shares = null)
{
    private const string ReplacesHeader = "bft-replaces";
    private const int ReplacesMax = 64;
    private const int KeysMax = 4096;

    private readonly Lock _gate = new();
    private readonly Dictionary<PublicKey, History> _clients = []; // bound: the clients

    /// <summary>Returns the header with which a key replaces others, of which the most important come first.</summary>
    public static MessageHeader[] Replacing(IEnumerable<ulong> ids) =>
        string.Join(',', ids.Distinct().Take(ReplacesMax).Select(id => Convert.ToHexStringLower(BitConverter.GetBytes(id)))) is { Length: > 0 } list
            ? [new MessageHeader(ReplacesHeader, Encoding.ASCII.GetBytes(list))]
            : [];

    public void Add(in Write write, ReadOnlySpan<byte> key, IReadOnlyList<MessageHeader> headers)
    {
        ulong id = ContentKey.IdOf(key);
        Known added = new(id, key.Length == Hpke.KeyBytes ? key.ToArray() : [], (write.Incarnation, write.Sequence, write.Index));
        string list = Encoding.ASCII.GetString(headers.FirstOrDefault(header => header.Name is ReplacesHeader).Value.Span);
        lock (_gate)
        {
            if (!_clients.TryGetValue(write.Publisher, out History? history))
            {
                history = _clients[write.Publisher] = new History { Share = shares?.Of(write.Publisher) };
            }

            history.Counter = Math.Max(history.Counter, write.Incarnation.Counter);
            if (history.IsDropped)
            {
                return;
            }

            long bytesBefore = history.Bytes;
            if (!history.Keys.TryGetValue(id, out Known? before) || added.First.CompareTo(before.First) < 0)
            {
                history.Keys[id] = added;
            }

            history.Replaced.UnionWith(list.Split(',', ReplacesMax + 1).Take(ReplacesMax).Select(IdIn).OfType<ulong>().Where(other => other != id));
            history.Trim();
            history.Present = null;
            history.Share?.Bytes += history.Bytes - bytesBefore;
            if (history.Share is { FreeBytes: < 0 } share)
            {
                share.Bytes -= history.Bytes;
                _clients[write.Publisher] = new History { Share = share, Counter = history.Counter, IsDropped = true };
            }
        }
    }

    /// <summary>Forgets the clients that have published no key since a purge.</summary>
    public void Purge(ulong counter)
    {
        lock (_gate)
        {
            foreach ((PublicKey client, History history) in _clients.Where(one => one.Value.Counter <= counter).ToArray())
            {
                history.Share?.Bytes -= history.Bytes;
                _clients.Remove(client);
            }
        }
    }

    /// <summary>Names the limit for which a client's keys were dropped, or returns null.</summary>
    public string? LimitExceededBy(PublicKey client)
    {
        lock (_gate)
        {
            return _clients.GetValueOrDefault(client) is { IsDropped: true } history ? history.Share!.Limit : null;
        }
    }

    /// <summary>Returns a client's present key, which may be unusable, or null if it has published none.</summary>
    public byte[]? PresentOf(PublicKey client)
    {
        lock (_gate)
        {
            return _clients.GetValueOrDefault(client) is { } history
                ? history.Present ??= history.Keys.Values.MaxBy(history.RankOf)?.Key ?? []
                : null;
        }
    }

    /// <summary>Tells whether a client has published or replaced this key.</summary>
    public bool Knows(PublicKey client, ulong id)
    {
        lock (_gate)
        {
            return _clients.GetValueOrDefault(client) is { } history && (history.Keys.ContainsKey(id) || history.Replaced.Contains(id));
        }
    }

    /// <summary>Returns the ids of a client's keys, beginning with the present one.</summary>
    public ulong[] IdsOf(PublicKey client)
    {
        lock (_gate)
        {
            return _clients.GetValueOrDefault(client) is { } history ? [.. history.Keys.Values.OrderByDescending(history.RankOf).Select(key => key.Id)] : [];
        }
    }

    private static ulong? IdIn(string text) =>
        text.Length == 16 && text.All(char.IsAsciiHexDigit) ? BitConverter.ToUInt64(Convert.FromHexString(text)) : null;

    private sealed record Known(ulong Id, byte[] Key, (Incarnation, Sequence, int) First);

    private sealed class History
    {
        public Dictionary<ulong, Known> Keys { get; } = []; // bound: twice KeysMax

        public HashSet<ulong> Replaced { get; } = []; // bound: four times KeysMax

        public OrganisationShares.Share? Share { get; init; }

        public bool IsDropped { get; init; }

        /// <summary>Its memory. The collections keep their capacity when they are trimmed.</summary>
        public long Bytes => (120L * Keys.Count) + (28L * Keys.Capacity) + (20L * Replaced.Capacity);

        public ulong Counter { get; set; }

        public byte[]? Present { get; set; }

        public (bool, (Incarnation, Sequence, int)) RankOf(Known key) => (!Replaced.Contains(key.Id), key.First);

        /// <summary>Forgets many at once, so that a flood of keys does not cost a search for each.</summary>
        public void Trim()
        {
            if (Keys.Count > 2 * KeysMax)
            {
                Array.ForEach([.. Keys.Values.OrderByDescending(RankOf).Skip(KeysMax)], oldest => Keys.Remove(oldest.Id));
            }

            if (Replaced.Count > 4 * KeysMax)
            {
                Replaced.RemoveWhere(id => !Keys.ContainsKey(id));
            }
        }
    }
}
