using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>Knows which stream each open publish call uses, so that a new run can tell a live run from a crashed one (W12).</summary>
/// <remarks>Thread-safe. It only guides the choice of a release, and no grant depends on it.</remarks>
internal sealed class StreamUsers
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PublicKey, List<Call>> _calls = []; // bound: the open calls

    /// <summary>One publish call.</summary>
    internal sealed class Call
    {
        private readonly StreamUsers _all;
        private volatile StreamHeader? _stream;

        public Call(StreamUsers all, PublicKey client)
        {
            (_all, Client) = (all, client);
            lock (all._lock)
            {
                all._calls.TryAdd(client, []);
                all._calls[client].Add(this);
            }
        }

        public PublicKey Client { get; }

        /// <summary>The call claims a stream, or (with null) gives it up.</summary>
        public void Use(StreamHeader? stream) => _stream = stream;

        /// <summary>A batch of a lower incarnation is one that the run only finishes (P7).</summary>
        public void OnBatch(StreamHeader stream)
        {
            if (_stream is not { } used || used.Incarnation < stream.Incarnation || used.Topic != stream.Topic)
            {
                _stream = stream;
            }
        }

        /// <summary>Returns the incarnations that the key's other calls use in a topic.</summary>
        public Incarnation[] UsedByOthers(Topic topic)
        {
            lock (_all._lock)
            {
                return [.. _all._calls.GetValueOrDefault(Client, []).Where(call => call != this).Select(call => call._stream)
                    .Where(stream => stream?.Topic == topic).Select(stream => stream!.Incarnation)];
            }
        }

        public void Close()
        {
            lock (_all._lock)
            {
                if (_all._calls.GetValueOrDefault(Client) is { } calls && calls.Remove(this) && calls.Count == 0)
                {
                    _all._calls.Remove(Client);
                }
            }
        }
    }
}
