using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

// What peers and clients send to a witness.
internal sealed partial class GoodParts
{
    private readonly Dictionary<int, PeerTips> _witnesses = [];

    private void Examine(WitnessParty witness, in Input input)
    {
        switch (input.Frame, input.Call?.Kind)
        {
            case (AcksFrame acks, ChannelKind.Exchange):
                OnAcks(witness, input, acks);
                break;
            case (CertifiedFrame range, ChannelKind.Publish or ChannelKind.Fetch):
                OnRange(witness, input, range);
                break;
            case (TipFrame tip, ChannelKind.Exchange) when !input.Sender.IsByzantine:
                OnPeerTip(witness, input, tip);
                break;
            case (HeartbeatFrame { Question: not > 0, Answer: 0 }, ChannelKind.Exchange):
                OnHeartbeat(witness, input);
                break;
            default:
                break;
        }
    }

    /// <summary>C1, W7: every ack in the two windows above the stored tip counts, and a quorum is certified at once.</summary>
    /// <remarks><see cref="Shares"/> follows the acks of streams that are still unknown.</remarks>
    private void OnAcks(WitnessParty witness, Input input, AcksFrame frame)
    {
        if (ValidBundle(witness, frame.Bundle) is not { } bundle || bundle.Root.Epoch != Facts.EpochOf(witness.Id))
        {
            return;
        }

        WitnessRole role = witness.Role;
        SeenAck[] known = Array.FindAll(bundle.Acks, ack => role.Find(ack.Batch.Stream) is not null);
        Membership members = Facts.MembersFor(witness.Id);
        Then(() =>
        {
            foreach (BatchRef batch in known.Select(ack => ack.Batch))
            {
                if (role.Find(batch.Stream) is { } stream && !stream.IsCovered(batch.Sequence) && IsInWindows(stream, batch))
                {
                    int votes = members.Members.Count(member => role.AckOf(new WitnessIndex(member), batch.Slot)?.Batch == batch);
                    Demand(role.AckOf(new WitnessIndex(bundle.Root.Witness), batch.Slot) is not null, input, "ack of", batch, "C1");
                    Demand(votes < members.Quorum, input, "last ack of a quorum for", batch, "W7");
                }
            }
        });
    }

    /// <summary>
    /// W5: a range counts above the slots that are stored already. R5: a certificate that is handed over counts although
    /// the publisher's signatures beside it are damaged.
    /// </summary>
    private void OnRange(WitnessParty witness, Input input, CertifiedFrame frame)
    {
        uint epoch = Facts.EpochOf(witness.Id);
        if (ValidCertificate(witness, frame.Certificate) is not { } certificate || certificate.Epoch != epoch
            || ChainOf(certificate, frame.Statements) is not { } chain)
        {
            return;
        }

        BatchRef top = certificate.Batch;
        bool isSigned = frame.Statements.All(statement => Facts.Verify.Original(statement) is null);

        // In a later epoch, a fetch's replies may wait behind one that is not confirmed yet (E8).
        bool isDue = input.Call!.ClientState is FetchTask fetch
            ? epoch == 0 && isSigned && fetch.Order is FetchOrder order && order.Stream == top.Stream
            : Shares.HasRoomForHandOver(witness, input.Sender);
        if (isDue)
        {
            Then(() =>
            {
                StreamWitness? stream = witness.Role.Find(top.Stream);
                Demand(stream?.CertifiedEnd > top.Sequence && input.Call.IsOpen, input, "certificate of", top, "W5");
                foreach (SeenStatement statement in isSigned && stream is not null && IsInWindows(stream, top) ? chain : [])
                {
                    Demand(stream!.IsCovered(statement.Batch.Sequence), input, "statement of", statement.Batch, "S1");
                }
            });
        }
    }

    /// <summary>S2: a witness collects its peer's tips of slots that it stores, and counts them by the next heartbeat.</summary>
    private void OnPeerTip(WitnessParty witness, in Input input, TipFrame frame)
    {
        if (Facts.MembersFor(witness.Id).Contains(input.Sender.Id) && Facts.IsCorrect(input.Sender.Id)
            && ValidCertificate(witness, frame.Certificate) is { Batch: var tip }
            && Facts.StoredTip(witness.Id, tip.Stream)?.Sequence >= tip.Sequence)
        {
            StateOf(StateOf(_witnesses, witness.Id).Collected, input.Call!).Add(tip);
        }
    }

    private void OnHeartbeat(WitnessParty witness, Input input)
    {
        if (!_witnesses.TryGetValue(witness.Id, out PeerTips? peers) || !peers.Collected.Remove(input.Call!, out List<BatchRef>? tips))
        {
            return;
        }

        Membership members = Facts.MembersFor(witness.Id);
        int needed = members.Quorum - (members.Contains(witness.Id) ? 1 : 0);
        Then(() =>
        {
            foreach (BatchRef tip in tips)
            {
                Dictionary<int, ulong> shown = StateOf(peers.Counted, tip.Stream);
                shown[input.Sender.Id] = Math.Max(shown.GetValueOrDefault(input.Sender.Id), tip.Sequence.Value);
                bool isReplicated = shown.Values.Count(sequence => sequence >= tip.Sequence.Value) >= needed;
                Demand(!isReplicated || witness.Role.ShownEnd(tip.Stream) > tip.Sequence, input, "tip at", tip, "S2");
            }
        });
    }

    private bool IsInWindows(StreamWitness stream, BatchRef batch) =>
        batch.Sequence.Value < stream.StoredEnd.Value + (2 * (ulong)Facts.Plan.WindowSlots);

    /// <summary>The tips that a witness's peers have shown it in its present run and epoch.</summary>
    private sealed class PeerTips
    {
        public Dictionary<Connection, List<BatchRef>> Collected { get; } = [];

        public Dictionary<StreamId, Dictionary<int, ulong>> Counted { get; } = [];
    }
}
