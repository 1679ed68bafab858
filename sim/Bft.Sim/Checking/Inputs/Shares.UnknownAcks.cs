using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Wire.Frames;

namespace Bft.Sim;

// C3: the acks that a witness keeps for streams that it does not know.
internal sealed partial class Shares
{
    /// <summary>What each witness kept at the last look. Acks come only in frames, so their number shows any other change.</summary>
    private readonly Dictionary<int, (int Sender, BatchRef Batch)[]> _unknownAcks = [];

    /// <summary>An ack leaves only when its stream becomes known, or for a newer one of the same sender.</summary>
    private void CheckUnknownAcks(WitnessParty witness, IFrame frame)
    {
        WitnessRole role = witness.Role;
        SeenBundle? bundle = frame is AcksFrame acks && _input.Call!.Kind == ChannelKind.Exchange ? ValidBundle(witness, acks.Bundle) : null;
        BatchRef[] sent = bundle?.Root.Epoch == Facts.EpochOf(witness.Id)
            ? [.. bundle.Acks.Select(ack => ack.Batch).Where(batch => role.Find(batch.Stream) is null && !IsDropped(role, batch))]
            : [];
        if (!_unknownAcks.TryGetValue(witness.Id, out (int Sender, BatchRef Batch)[]? before) || before.Length != role.UnknownAckCount)
        {
            _unknownAcks[witness.Id] = before = KeptBy(role);
        }

        if (before.Length + sent.Length == 0)
        {
            return;
        }

        (int streams, uint epoch) = (role.StreamCount, Facts.EpochOf(witness.Id));
        Then(() =>
        {
            if (epoch == Facts.EpochOf(witness.Id) && (sent.Length > 0 || streams != role.StreamCount || before.Length != role.UnknownAckCount))
            {
                (int Sender, BatchRef Batch)[] after = _unknownAcks[witness.Id] = KeptBy(role);
                Compare(role, ToKeep(before, bundle?.Root.Witness ?? -1, sent), after);
            }
        });
    }

    private List<(int Sender, BatchRef Batch)> ToKeep((int Sender, BatchRef Batch)[] before, int sender, BatchRef[] sent)
    {
        int faultyMax = Facts.MembersFor(_input.Party.Id).FaultyMax;
        List<(int Sender, BatchRef Batch)> others = [.. before.Where(ack => ack.Sender != sender)];
        List<BatchRef> own = [.. before.Where(ack => ack.Sender == sender).Select(ack => ack.Batch)];
        List<BatchRef> counted = [];
        foreach (BatchRef batch in sent.Where(batch => !own.Contains(batch)))
        {
            if (counted.Exists(one => one.Stream == batch.Stream))
            {
                counted.Add(batch);
                continue;
            }

            own.Add(batch);
            if (own.Count > RunPlan.UnknownAcksMax)
            {
                own.RemoveAt(0);
            }

            // W6: the stream becomes known in the middle of the frame, and its acks leave the share.
            if (others.Count(ack => ack.Batch == batch) >= faultyMax)
            {
                counted.AddRange(own.Where(one => one.Stream == batch.Stream));
                own.RemoveAll(one => one.Stream == batch.Stream);
            }
        }

        if (own.Count == RunPlan.UnknownAcksMax)
        {
            Reach("acks of unknown streams overflow (C3)");
        }

        return [.. others, .. own.Concat(counted).Select(batch => (sender, batch))];
    }

    private void Compare(WitnessRole role, List<(int Sender, BatchRef Batch)> expected, (int Sender, BatchRef Batch)[] after)
    {
        foreach ((int sender, int count) in after.CountBy(ack => ack.Sender).Where(kept => kept.Value > RunPlan.UnknownAcksMax))
        {
            Fail($"keeps {count} acks of W{sender} for unknown streams (C3)");
        }

        HashSet<(int Sender, BatchRef Batch)> kept = [.. after];
        foreach ((int sender, BatchRef batch) in expected)
        {
            bool isPresent = role.Find(batch.Stream) is not { } stream ? kept.Contains((sender, batch))
                : role.AckOf(new WitnessIndex(sender), batch.Slot) is not null || stream.IsCovered(batch.Sequence)
                    || batch.Sequence.Value >= 2 * (ulong)Plan.WindowSlots;
            if (!isPresent && !IsDropped(role, batch))
            {
                Fail($"lost the ack of W{sender} for {batch}, which came before its stream and was within that witness's share (C3)");
            }
        }

        int faultyMax = Facts.MembersFor(_input.Party.Id).FaultyMax;
        foreach ((BatchRef batch, int count) in after.CountBy(ack => ack.Batch).Where(acked => acked.Value > faultyMax))
        {
            Fail($"has {count} acks for {batch}, and still takes its stream for unknown (W6)");
        }
    }

    /// <summary>X2: a witness keeps no acks of a purged stream whose id it remembers.</summary>
    private bool IsDropped(WitnessRole role, BatchRef batch) =>
        Facts.Purges.IsPurgedAt(_input.Party.Id, batch.Stream) && role.Purged.WasDropped(batch.Stream);

    private static (int Sender, BatchRef Batch)[] KeptBy(WitnessRole role) => [.. role.UnknownAcks.Select(ack => (ack.Witness.Value, ack.Batch))];
}
