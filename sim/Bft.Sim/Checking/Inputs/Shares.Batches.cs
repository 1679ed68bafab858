using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

// What publishers can fill at a witness: streams and uncertified acks (C3), and held bytes (W4).
internal sealed partial class Shares
{
    public override void OnOffered(int witness, VerifiedBatch batch)
    {
        if (Facts.IsBeyondModel || _input.Party is not WitnessParty { Role: var role } party || party.Id != witness)
        {
            return;
        }

        // A take-over has reasons of its own to begin a stream or to hold back an ack (E6).
        bool isFirstEpoch = Facts.EpochOf(witness) == 0;
        if (role.Find(batch.Reference.Stream) is null && (isFirstEpoch || _input.Call?.Kind == ChannelKind.Publish))
        {
            CheckStreams(role, batch);
        }

        if (isFirstEpoch)
        {
            CheckUncertified(role, batch);
        }

        CheckHeld(role, batch);
    }

    /// <summary>C3: a batch is refused for want of room exactly when its own publisher has no room for another stream.</summary>
    private void CheckStreams(WitnessRole role, VerifiedBatch batch)
    {
        StreamWitness[] own = [.. StreamsOf(role, batch)];
        int all = role.Streams.Count();
        int share = ShareAmong(all);
        bool isFull = own.Count(SurelyCounts) >= ShareAmong(role.Streams.Count(SurelyCounts));
        if (Facts.Changes.Rules.GetValueOrDefault(_input.Party.Id) is { } rules
            && rules.OrganisationOf(batch.Statement.Statement.Header.Publisher) is { } organisation && all >= Plan.StreamsMax)
        {
            // D8: all keys that the organisation has ever named share its part.
            own = [.. role.Streams.Where(stream => stream.Header is { } header && rules.OrganisationOf(header.Publisher) == organisation)];
            int counted = role.Streams.Count(SurelyCounts);
            share = PartAmong(all, rules.Organisations.Count);
            isFull = counted >= Plan.StreamsMax && own.Count(SurelyCounts) >= PartAmong(counted, rules.Organisations.Count);
        }

        int proven = own.Count(stream => stream.IsPublisherProven);
        bool isRefused = false;
        WhenDecided(effects => isRefused |= effects.Refusals.Exists(refused => refused.Refusal.Reason == RefusalReason.OverLimit));
        Then(() =>
        {
            bool isBegun = role.Find(batch.Reference.Stream) is not null;
            if (isRefused ? own.Length < share : isBegun && (isFull || proven >= Plan.ProvenStreamsMax))
            {
                Fail($"{(isRefused ? "refused" : "took")} {batch.Reference} of a publisher that had {own.Length} of {all} "
                    + $"streams, {proven} of them with evidence, and a share of {share} (C3)");
            }
            else if (isRefused)
            {
                Reach(all < Plan.StreamsMax ? "publisher's streams at their limit (C3)" : "all streams at their limit (C3)");
            }
        });
    }

    private int PartAmong(int streams, int organisations) => streams < 2 * Plan.StreamsMax ? Plan.StreamsMax / (organisations + 1) : 0;

    private int ShareAmong(int streams) =>
        streams < Plan.StreamsMax ? Plan.StreamsPerPublisherMax : streams < 2 * Plan.StreamsMax ? Plan.StreamsGuaranteed : 0;

    /// <summary>E6: a stream that has only kept or reserved batches counts only if it was known or listed before.</summary>
    private static bool SurelyCounts(StreamWitness stream) =>
        stream.StoredTip is not null || stream.ListedIn is not null || stream.OwnAcks.Any() || (!stream.OpenBatches.Any() && !stream.IsCertifiedAnywhere);

    /// <summary>C3: the next batch of a stream waits exactly when its own publisher has no room, and f + 1 have not acked it.</summary>
    private void CheckUncertified(WitnessRole role, VerifiedBatch batch)
    {
        BatchRef offered = batch.Reference;
        if (role.Find(offered.Stream)?.AckedAt(offered.Sequence) is not null)
        {
            return;
        }

        bool wasFull = Plan.HasSmallLimits && IsFull(role, batch);
        Then(() =>
        {
            if (role.Find(offered.Stream) is not { } stream)
            {
                return;
            }

            Membership members = Facts.MembersOf(0)!;
            bool isExempt = members.Members.Count(member => role.AckOf(new WitnessIndex(member), offered.Slot)?.Batch == offered) > members.FaultyMax;
            if (stream.AckedAt(offered.Sequence) is not null)
            {
                if (wasFull && !isExempt && IsFull(role, batch, except: offered.Stream, from: offered.Sequence))
                {
                    Fail($"acked {offered} although its publisher had no room for uncertified acks (C3)");
                }
            }
            else if (role.Holds(batch) && role is { LostMemory: null, IsMember: true } && IsNext(stream, batch))
            {
                Reach("publisher's uncertified acks at their limit (C3)");
                if (isExempt || !IsFull(role, batch))
                {
                    Fail($"holds {offered} back although its publisher has room for it (C3)");
                }
            }
        });
    }

    /// <summary>Tells whether the uncertified acks of a batch's publisher are at their limit, without those from one slot on.</summary>
    private bool IsFull(WitnessRole role, VerifiedBatch batch, StreamId? except = null, Sequence from = default)
    {
        long[] lengths = [.. StreamsOf(role, batch).Where(stream => stream.SlotCount > 0).SelectMany(stream => stream.OwnAcks
            .Where(claim => stream.Id != except || claim.Batch.Sequence < from)
            .Select(claim => (long)stream.AckedAt(claim.Batch.Sequence)!.Statement.Body.Length))];
        return lengths.Length >= Plan.UncertifiedSlotsMax || lengths.Sum() >= Plan.UncertifiedBytesMax;
    }

    /// <summary>W1: the plain cases in which nothing but C3 can keep a held batch from being acked.</summary>
    private bool IsNext(StreamWitness stream, VerifiedBatch batch) =>
        stream is { ListedIn: not null, IsPublisherProven: false } && stream.CertifiedEnd == stream.StoredEnd
        && batch.Sequence.Value < stream.StoredEnd.Value + (2 * (ulong)Plan.WindowSlots)
        && Facts.Sightings.Statement(batch.Statement.Statement.Bytes.Span) is { } seen
        && (seen.Link is null || Facts.Purges.IsLinkPurgedAt(_input.Party.Id, seen))
        && !Facts.Changes.Refuses(_input.Party.Id, batch.Statement.Statement.Header)
        && !Facts.Changes.IsClosedAt(_input.Party.Id, batch.Statement.Statement.Header)
        && (seen.Previous is not { } previous || previous == (stream.AckedAt(previous.Sequence)?.Reference ?? stream.StoredTip));

    /// <summary>W4: a batch displaces only higher slots of its own stream, unless it is the next one there.</summary>
    private void CheckHeld(WitnessRole role, VerifiedBatch batch)
    {
        VerifiedBatch[] before = role.HeldBodyBytes > 0 ? [.. role.HeldBatches] : [];
        bool isNext = batch.Sequence == (role.Find(batch.Reference.Stream)?.NextOpen ?? Sequence.Zero);
        bool isDropped = false;
        WhenDecided(effects => isDropped |= effects.Ignored.Contains(IgnoreReason.HeldBytes));
        Then(() =>
        {
            VerifiedBatch[] after = [.. role.HeldBatches.Where(held => held != batch)];
            int needed = BytesOf(after) + batch.Body.Length;
            if (role.Holds(batch) && needed > RunPlan.HeldBytesMax)
            {
                Fail($"holds {needed} bytes (W4)");
            }

            if (isDropped && (isNext || needed <= RunPlan.HeldBytesMax || Array.Exists(after, held => IsAbove(held, batch))))
            {
                Fail($"found no room for {batch.Reference} beside {BytesOf(after)} held bytes (W4)");
            }

            foreach (VerifiedBatch lost in before.Where(held => !role.Holds(held) && IsOpen(role, held)))
            {
                Reach("held batch displaced (W4)");
                int itsStream = BytesOf(before.Where(held => held.Reference.Stream == lost.Reference.Stream));
                bool holdsMost = after.GroupBy(held => held.Reference.Stream).All(stream => BytesOf(stream) <= itsStream);
                if (BytesOf(before) + batch.Body.Length <= RunPlan.HeldBytesMax || Array.Exists(after, held => IsAbove(held, lost))
                    || !(IsAbove(lost, batch) || (isNext && holdsMost)))
                {
                    Fail($"gave up {lost.Reference} for {batch.Reference}, when it held {itsStream} of {BytesOf(before)} bytes in that stream (W4)");
                }
            }
        });
    }

    /// <summary>Tells whether a batch's slot is still undecided, so that the batch was dropped and not used.</summary>
    private static bool IsOpen(WitnessRole role, VerifiedBatch batch) => role.Find(batch.Reference.Stream) is { } stream
        && !stream.IsCovered(batch.Sequence) && stream.AckedAt(batch.Sequence) is null && !stream.IsKept(batch.Reference);

    private static bool IsAbove(VerifiedBatch batch, VerifiedBatch other) =>
        batch.Reference.Stream == other.Reference.Stream && batch.Sequence > other.Sequence;

    private static int BytesOf(IEnumerable<VerifiedBatch> batches) => batches.Sum(batch => batch.Body.Length);

    private static IEnumerable<StreamWitness> StreamsOf(WitnessRole role, VerifiedBatch batch) =>
        role.Streams.Where(stream => stream.Header?.Publisher == batch.Statement.Statement.Header.Publisher);
}
