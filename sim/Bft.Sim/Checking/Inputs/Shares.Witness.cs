using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

// What peers and readers can take of a witness: fetches and answers (W8, W9), and places for hand-overs (R5).
internal sealed partial class Shares
{
    private const int FetchesMax = 8;
    private const int HandOversMax = 64;
    private const int RecallTicks = 12; // a quarter of a second lies between this and the next tick
    private const int ResendTicks = 50;
    private const int ResentAcksMax = 32;

    private readonly Dictionary<int, Peers> _peers = [];
    private Action<WitnessEffects>? _countFetches; // made once, because every tick needs it

    public static bool HasRoomForHandOver(WitnessParty witness, Party client) =>
        witness.WriteBacks.List().Count(pending => pending.Client == client.Key) < HandOversMax;

    public override void OnClock(int witness, long milliseconds) => StateOf(_peers, witness).Ticks++;

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (record is BatchRecord { AckBase: not null, Batch: { Sequence.IsFirst: true } first })
        {
            StateOf(_peers, witness).FirstAcks.Add(new FirstAck(first.Reference));
        }
    }

    private void Examine(WitnessParty witness, in Input input)
    {
        if (input.Frame is null)
        {
            OnTick(witness);
            return;
        }

        switch (input.Frame, input.Call?.Kind)
        {
            case (RecallFrame { Asks: not null } question, ChannelKind.Exchange):
                CheckRecall(witness, question);
                break;
            case (HeartbeatFrame { TipsDigest: { } digest }, ChannelKind.Exchange):
                CheckResentTips(witness, digest);
                break;
            case (CertifiedFrame handOver, ChannelKind.Publish):
                CheckHandOver(witness, input.Sender, handOver);
                break;
            default:
                break;
        }

        // Only these frames bring acks or make a stream known.
        if (input.Frame is AcksFrame or BatchFrame or CertifiedFrame or TipFrame)
        {
            CheckUnknownAcks(witness, input.Frame);
        }
    }

    private void OnTick(WitnessParty witness)
    {
        WhenDecided(_countFetches ??= CountFetches);
        if (StateOf(_peers, witness.Id).FirstAcks.Count > 0)
        {
            CheckResentAcks(witness);
        }
    }

    private void CountFetches(WitnessEffects effects)
    {
        if (effects.Fetches.Count > 0)
        {
            Then(() => CheckFetches((WitnessParty)_input.Party));
        }
    }

    /// <summary>W8: any f peers have at most half of the places, and half of those for batches that are only acked.</summary>
    private void CheckFetches(WitnessParty witness)
    {
        // A fetch may have begun in an earlier committee.
        int faultyMax = Enumerable.Range(0, (int)Facts.EpochOf(witness.Id) + 1).Min(epoch => Facts.MembersOf((uint)epoch)!.FaultyMax);
        int share = Math.Max(1, FetchesMax / 2 / faultyMax);
        foreach (IGrouping<int, FetchOrder> peer in witness.Fetches.GroupBy(order => order.Peer.Value))
        {
            int acked = peer.Count(order => order.Batch is not null);
            if (peer.Count() > share || acked > Math.Max(1, share / 2))
            {
                Fail($"has {peer.Count()} fetches at W{peer.Key}, {acked} of them for batches that are only acked (W8)");
            }
            else if (peer.Count() == share && share > 1)
            {
                Reach("fetches from one peer at their limit (W8)");
            }
        }

        if (witness.Fetches.Count() == FetchesMax)
        {
            Reach("all fetches in use (W8)");
        }

        int wanted = witness.Fetches.Where(order => order.Batch is not null).DistinctBy(order => order.Batch).Count();
        if (wanted > FetchesMax / 2)
        {
            Fail($"fetches {wanted} batches that are only acked (W8)");
        }
    }

    /// <summary>W8: a stream's first ack is resent after a second, in the first tick that has room for it.</summary>
    private void CheckResentAcks(WitnessParty witness)
    {
        Peers peers = StateOf(_peers, witness.Id);
        List<BatchRef> resent = [];
        WhenDecided(effects => resent.AddRange(effects.PeerResends.Where(sent => sent.Peer is null)
            .SelectMany(sent => sent.Bundle.Leaves).Select(leaf => leaf.Statement.Batch)));
        Then(() =>
        {
            if (resent.Count > ResentAcksMax)
            {
                Fail($"resent {resent.Count} acks in one tick (W8)");
            }

            peers.FirstAcks.RemoveAll(ack => resent.Contains(ack.Batch) || !IsOpen(witness, ack.Batch));
            foreach (FirstAck ack in peers.FirstAcks)
            {
                // A witness counts its own ack when it has signed it.
                ack.SignedBy ??= witness.Role.AckOf(witness.Index, ack.Batch.Slot) is null ? null : peers.Ticks;
                if (peers.Ticks - ack.SignedBy > ResendTicks && resent.Count < ResentAcksMax)
                {
                    Fail($"has not resent its ack of {ack.Batch} for a second, in a tick with only {resent.Count} others (W8)");
                }
            }
        });
    }

    /// <summary>Tells whether a witness still shows its first ack of a stream in which nothing is certified.</summary>
    private bool IsOpen(WitnessParty witness, BatchRef first) => Facts.EpochOf(witness.Id) == 0 && witness.Role.LostMemory is null
        && witness.Role.Find(first.Stream) is { IsCertifiedAnywhere: false } stream && stream.AckedAt(first.Sequence) is not null;

    /// <summary>W9: a peer gets one answer in a quarter of a second, whoever else asks and whatever its frame also holds.</summary>
    private void CheckRecall(WitnessParty witness, RecallFrame question)
    {
        Peers peers = StateOf(_peers, witness.Id);
        int sender = _input.Sender.Identity;
        Peer peer = StateOf(peers.ByIndex, sender);
        bool isValid = question.Bundle.IsEmpty || ValidBundle(witness, question.Bundle)?.Root.Witness == witness.Id;
        bool isAnswered = false;
        WhenDecided(effects => isAnswered |= effects.Recalls.Exists(told => told.Peer.Value == sender && told.Answers == question.Asks));
        Then(() =>
        {
#if PLANTED
            isAnswered &= !Planted.Is("canary-shares");
#endif
            long since = peers.Ticks - peer.AnsweredAt;
            if (isAnswered ? since < RecallTicks : isValid && since > RecallTicks)
            {
                Fail($"{(isAnswered ? "answered" : "ignored")} the question of W{sender} at tick {peers.Ticks}, "
                    + $"after {(peer.AnsweredAt < 0 ? "no answer" : $"an answer at tick {peer.AnsweredAt}")} (W9)");
            }

            peer.AnsweredAt = isAnswered ? peers.Ticks : peer.AnsweredAt;
        });
    }

    /// <summary>W8: a peer whose digest differs gets tips at every second heartbeat, and at most once a second.</summary>
    private void CheckResentTips(WitnessParty witness, Digest digest)
    {
        Peers peers = StateOf(_peers, witness.Id);
        Party sender = _input.Sender;
        Peer peer = StateOf(peers.ByIndex, sender.Identity);

        // A liar's heartbeat may be refused because of the acks that it sent before.
        bool isOwed = !sender.IsByzantine && digest != witness.Role.TipsDigest && witness.Role.Streams.Any(stream => stream.StoredTip is not null);
        bool isResent = false;
        WhenDecided(effects => isResent |= effects.PeerTips.Exists(tip => tip.Peer?.Value == sender.Identity));
        Then(() =>
        {
            long since = peers.Ticks - peer.ResentAt;
            peer.Unanswered = isOwed && !isResent && since >= ResendTicks && peer.HadTipsAt + ResendTicks <= peers.Ticks ? peer.Unanswered + 1 : 0;
            peer.HadTipsAt = isOwed ? Math.Min(peer.HadTipsAt, peers.Ticks) : peer.HadTipsAt;
            if (isResent ? since < ResendTicks : peer.Unanswered == 2)
            {
                Fail($"sent {sender.Name} {(isResent ? "tips twice in a second" : "no tips for two heartbeats with another digest")} (W8)");
            }

            peer.ResentAt = isResent ? peers.Ticks : peer.ResentAt;
        });
    }

    /// <summary>R5: each client has 64 places, and takes none of another's.</summary>
    private void CheckHandOver(WitnessParty witness, Party client, CertifiedFrame frame)
    {
        if (ValidCertificate(witness, frame.Certificate) is not { Batch: var batch }
            || Facts.StoredTip(witness.Id, batch.Stream)?.Sequence >= batch.Sequence
            || Facts.Purges.IsPurgedAt(witness.Id, batch.Stream)
            || (witness.Store.TryFind(batch.Stream, out StreamLog? log) && log.Header.Publisher == client.Key))
        {
            return;
        }

        List<(PublicKey Client, StreamId Stream)> before = witness.WriteBacks.List();
        int own = before.Count(pending => pending.Client == client.Key);
        Then(() =>
        {
            List<(PublicKey Client, StreamId Stream)> after = witness.WriteBacks.List();
            int ownAfter = after.Count(pending => pending.Client == client.Key);
            if (ownAfter > HandOversMax || after.Count - ownAfter < before.Count - own || (own < HandOversMax && !after.Contains((client.Key, batch.Stream))))
            {
                Fail($"had {own} of {before.Count} pending hand-overs from {client.Name}, and has {ownAfter} of {after.Count} "
                    + $"after that of {batch} (R5)");
            }
            else if (own == HandOversMax)
            {
                Reach("client's hand-overs at their limit (R5)");
            }
        });
    }

    /// <summary>What a witness has answered in its present run.</summary>
    private sealed class Peers
    {
        public long Ticks { get; set; }

        public Dictionary<int, Peer> ByIndex { get; } = [];

        /// <summary>The first acks of streams, until they are resent or certified.</summary>
        public List<FirstAck> FirstAcks { get; } = [];
    }

    private sealed record FirstAck(BatchRef Batch)
    {
        /// <summary>The first tick at which it was signed.</summary>
        public long? SignedBy { get; set; }
    }

    private sealed class Peer
    {
        public long AnsweredAt { get; set; } = int.MinValue;

        public long ResentAt { get; set; } = int.MinValue;

        /// <summary>Before this tick the witness may have resent an empty list, which cannot be seen.</summary>
        public long HadTipsAt { get; set; } = int.MaxValue;

        /// <summary>The heartbeats in a row for which it could have been sent tips, and was not.</summary>
        public int Unanswered { get; set; }
    }
}
