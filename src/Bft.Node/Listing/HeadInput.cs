using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>H1: a request for a head. The core only copies the list, so that it is of one moment, and the caller signs it.</summary>
internal sealed class HeadInput(QueryFrame query, BatchStore store, Catalog catalog, Func<ClusterFile> cluster, Func<long> clockMs) : CoreInput
{
    private readonly TaskCompletionSource _copied = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private (SignedHead Head, ISigner Key)? _unsigned;
    private HeadEntry[] _entries = [];

    public Task Copied => _copied.Task;

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
        Topic topic = query.Topic!.Value;
        if (role.HeadSigner is var (witness, key) && store.StreamCountOf(topic) <= SignedHead.StreamsMax)
        {
            AppendOnlyPromise? promise = cluster().RulesOf(topic).ConfirmedPromise;
            SignedHead head = new(role.Committee.Cluster, role.Committee.Epoch, witness, clockMs(), query.HeadNonce!.Value)
            {
                Topic = topic,
                PurgedUpTo = store.PurgedUpTo(topic),
                PromisedCounter = promise?.FirstCounter ?? 0,
                PromisedSeconds = promise?.Seconds ?? 0,
                Order = cluster().Directory.OrderHistory.StatementOf(topic.Name),
            };
#if PLANTED
            head = Planted.Is("second-order-counts") ? head with { Order = cluster().OrderOf(topic) ?? SignedHead.NoOrder } : head;
#endif
            _unsigned = (head, key);
            _entries = [.. store.StoredIn(topic).Select(log => new HeadEntry(log.Header, log.WholeFrom, log.End, log.Tip!.Value.Digest))];
        }

        _copied.SetResult();
    }

    /// <summary>Returns the frames of the answer, which has no head if the witness cannot sign one.</summary>
    public IEnumerable<ListingFrame> Sign()
    {
        ListingFrame last = new([], [], IsLast: true);
        if (_unsigned is not var (unsigned, key))
        {
            return [last];
        }

        Array.Sort(_entries, static (left, right) => left.Id.CompareTo(right.Id));

        // The times may have to be read from the disk, and only a promise with an age has a use for them.
        bool hasAge = unsigned.PromisedSeconds is not (0 or ulong.MaxValue);
        SignedHead head = (unsigned with { DeletedSeconds = hasAge ? catalog.DeletedSecondsOf(_entries) : 0 }).Sign(_entries, key);
        if (query.HeadStream is null)
        {
            return _entries.Chunk(HeadEntry.PartMax)
                .Select(part => new ListingFrame([], [], IsLast: false) { HeadEntries = HeadEntry.Encode(part) })
                .Append(last with { Head = head.Encode() });
        }

        int index = Array.FindIndex(_entries, entry => entry.Id == query.HeadStream);
        if (index < 0)
        {
            return [last];
        }

        Digest[] path = new MerkleTree(HeadEntry.LeavesOf(_entries)).PathOf(index);
        return [last with { Head = new StreamHead(head, _entries[index], (uint)index, path).Encode() }];
    }
}
