using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// E6: one peer's inventory makes a member keep no more bodies than that peer's share. A member settles for an original
/// only when a peer cannot give the body or has used up its own share, so one peer's padding costs no other its share.
/// </summary>
internal sealed class InventoryShares : Checker
{
    private readonly HashSet<BatchRef> _recorded = [];
    private readonly Dictionary<Share, List<BatchRef>> _introduced = [];
    private readonly Dictionary<Share, int> _given = [];
    private readonly Dictionary<int, int> _runs = [];
    private (int Member, int Peer, BatchRef Batch, bool HasBody) _taken;

    public override string Name => "bounded";

    public override void OnStarted(int party) => _runs[party] = _runs.GetValueOrDefault(party) + 1;

    public override void OnTaken(int party, int witness, ChannelKind channel, IFrame frame) =>
        _taken = channel == ChannelKind.Fetch && frame is BatchFrame { Batch: var batch } && Facts.Sightings.Statement(batch.Statement.Span) is { } seen
            ? (party, witness, seen.Batch, !batch.Body.IsEmpty)
            : default;

    public override void OnRecord(int witness, WitnessRecord record)
    {
        VerifiedStatement? original = (record as BatchRecord)?.Batch.Statement ?? (record as ReservedRecord)?.Original;
        bool isNew = original is not null && _recorded.Add(original.Reference);
        if (original is null || Facts.EpochOf(witness) == 0 || (_taken.Member, _taken.Batch) != (witness, original.Reference))
        {
            return;
        }

        // A key that no cluster.yaml lists has no party.
        PublicKey key = original.Statement.Header.Publisher;
        int publisher = Facts.PartyOf(key);
        bool isListed = publisher >= 0 && Facts.Access.MayPublish(witness, publisher, original.Statement.Header.Topic)
            && !Facts.Changes.Refuses(witness, original.Statement.Header);
        Share share = new(witness, _runs.GetValueOrDefault(witness), Facts.EpochOf(witness), _taken.Peer, isListed ? publisher : -1);
        int most = Facts.Plan.UncertifiedSlotsMax * (isListed ? Facts.MembersOf(share.Epoch - 1)!.Count : 1);
        int given = _given[share] = _given.GetValueOrDefault(share) + 1;
        if (record is BatchRecord && isNew && Introduce(share, original.Reference) > most)
        {
            Fail($"{NameOf(witness)} keeps more than {most} bodies that only {NameOf(share.Peer)} has shown (E6).", witness, share.Peer);
        }
        else if (record is ReservedRecord && _taken.HasBody && given + ChargedElsewhere(share) <= most)
        {
            Fail($"{NameOf(witness)} drops the body of {original.Reference}, although {NameOf(share.Peer)} has given only {given} (E6).", witness, share.Peer);
        }
    }

    /// <summary>Returns the number of bodies that only this peer has shown, and whose slots the member does not store yet.</summary>
    private int Introduce(Share share, BatchRef batch)
    {
        _introduced.TryAdd(share, []);
        _introduced[share].Add(batch);
        return _introduced[share].Count(each => !(Facts.ContentsOf(share.Member)?.Role.Find(each.Stream)?.RecordedTip?.Sequence >= each.Sequence));
    }

    /// <summary>A batch that two peers were asked for may be charged to the one that did not give it.</summary>
    private int ChargedElsewhere(Share share) => _given
        .Where(other => other.Key.Peer != share.Peer && other.Key with { Peer = share.Peer } == share)
        .Sum(other => other.Value - (Facts.IsCorrect(share.Peer) ? _introduced.GetValueOrDefault(other.Key)?.Count ?? 0 : 0));

    private readonly record struct Share(int Member, int Run, uint Epoch, int Peer, int Publisher);
}
