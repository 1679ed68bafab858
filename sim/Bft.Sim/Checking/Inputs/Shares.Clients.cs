using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

// What witnesses can take of a client: hand-overs (P5, R5), the verification of tips (R4) and room for bodies (R3).
internal sealed partial class Shares
{
    private const int HandOversAtOnceMax = 16;
    private const int WaitingTipsMax = 1024;
    private const int TipsPerTick = 30;
    private const int TipDelayTicks = 3;
    private const int AnswerTicks = 10;

    private readonly Dictionary<int, Reader> _receivers = [];
    private readonly HashSet<int> _answered = []; // publishers, since their last tick
    private readonly List<(int To, CertifiedFrame Frame)> _handedOver = []; // by the client that handles a tick or a request

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is CertifiedFrame certified && from == _input.Party?.Id && !Facts.IsWitness(from))
        {
            _handedOver.Add((to, certified));
        }
    }

    /// <summary>A publisher that was idle at its last tick, and has had no reply since, has nothing new to hand over.</summary>
    private bool HasWork(PublisherParty publisher) => _answered.Remove(publisher.Id) || publisher.Driver.Roles.Any(role => !role.IsIdle);

    /// <summary>P5: one witness's tip does not end the hand-over to the others, and none is sent more than its share.</summary>
    private void OnTick(PublisherParty publisher)
    {
        _handedOver.Clear();
        Then(() =>
        {
            Membership members = Facts.MembersFor(publisher.Id);
            foreach (PublisherRole role in publisher.Driver.Roles.Where(role => role.IsIdle && !role.FirstUncovered.IsFirst))
            {
                // The new members of a committee are not handed what enough of the old ones showed (E9).
                if (Facts.EpochOf(publisher.Id) == 0 && Showing(role, members) is var showing && showing < members.Responsive)
                {
                    Fail($"stopped handing over slot {role.FirstUncovered.Preceding} of {role.Header.Id} when {showing} witnesses showed it (P5)");
                }
            }

            // One more is the certificate that leaves nothing uncovered, and another is the target of a link.
            int share = Math.Min(HandOversAtOnceMax, Plan.WindowSlots) + 2;
            foreach (((int to, _), int count) in _handedOver.Count > share ? _handedOver.CountBy(StreamTo) : [])
            {
                if (count > share)
                {
                    Fail($"handed {NameOf(to)} {count} certificates of one stream at once (P5)");
                }
            }
        });
    }

    private static int Showing(PublisherRole role, Membership members) =>
        members.Members.Count(member => role.TipOf(new WitnessIndex(member)) >= role.FirstUncovered.Preceding);

    private (int To, StreamId? Stream) StreamTo((int To, CertifiedFrame Frame) sent) =>
        (sent.To, Facts.Sightings.Certificate(sent.Frame.Certificate.Span)?.Batch.Stream);

    private void Examine(ReceiverParty receiver, in Input input)
    {
        if (receiver.Driver.Role is not { } role || (input.Call is not null && !Facts.MembersFor(receiver.Id).Contains(input.Sender.Identity)))
        {
            return;
        }

        Reader reader = StateOf(_receivers, receiver.Id);
        switch (input.Frame, input.Call?.Kind)
        {
            case (null, _):
                reader.Ticks++;
                Then(() => CheckTips(receiver, role, reader));
                break;
            case (TipFrame tip, _) when QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? parsed):
                OnTip(receiver, reader, parsed.Batch, tip);
                break;
            case (FetchFrame request, ChannelKind.Publish) when role.Find(request.Stream) is { } stream:
                CheckAnswer(receiver, reader, stream, request);
                break;
            case (BodyFrame { IsSelection: false } body, ChannelKind.Bodies) when role.Find(body.Slot.Stream) is { } stream:
                CheckBody(receiver, stream, body);
                break;
            default:
                break;
        }
    }

    /// <summary>R4: the witnesses take turns, so when a tip is verified depends only on the tips of its own sender.</summary>
    private void OnTip(ReceiverParty receiver, Reader reader, BatchRef tip, TipFrame frame)
    {
        WitnessIndex witness = _input.Witness;
        Watched watched = StateOf(reader.Witnesses, witness.Value);
        watched.LastTurn = Math.Max(watched.LastTurn, (reader.Ticks + TipDelayTicks) * TipsPerTick) + Facts.MembersFor(receiver.Id).Count;
        watched.Tips.Remove(tip.Stream);
        if (_input.Call!.Kind == ChannelKind.Tips && ValidCertificate(receiver, frame.Certificate) is not null)
        {
            watched.Tips.Add(tip.Stream, (tip, watched.DueTick));
        }

        Then(() =>
        {
            int waiting = receiver.Driver.WaitingTipsOf(witness);
            if (waiting > WaitingTipsMax)
            {
                Fail($"keeps {waiting} tips of W{witness.Value} waiting (R4)");
            }
            else if (waiting == WaitingTipsMax)
            {
                Reach("witness's waiting tips at their limit (R4)");
            }
        });
    }

    private void CheckTips(ReceiverParty receiver, ReceiverRole role, Reader reader)
    {
        foreach ((int index, Watched watched) in reader.Witnesses)
        {
            WitnessIndex witness = new(index);
            if (watched.DueTick <= reader.Ticks && receiver.Driver.WaitingTipsOf(witness) > 0)
            {
                Fail($"keeps tips of W{index} waiting beyond their turn (R4)");
            }

            foreach ((StreamId stream, (BatchRef tip, long dueTick)) in watched.Tips)
            {
                if (dueTick <= reader.Ticks && watched.Tips.Remove(stream) && !(role.Find(stream)?.TipOf(witness) >= tip.Sequence)
                    && !MayForget(receiver, stream))
                {
                    Fail($"has not counted the tip {tip} of W{index} in its turn (R4)");
                }
            }
        }
    }

    /// <summary>X6: after a purge, the witnesses also deny the streams of other topics that a liar has shown.</summary>
    private bool MayForget(ReceiverParty receiver, StreamId stream) => Facts.Purges.IsPurgedAt(receiver.Id, stream)
        || (Facts.Purges.CounterOf(receiver.Topic) > 0 && Facts.Sightings.AnyOf(stream)?.Topic != receiver.Topic);

    /// <summary>R5: each witness gets one answer in 200 ms, whoever else asks.</summary>
    private void CheckAnswer(ReceiverParty receiver, Reader reader, ReceivedStream stream, FetchFrame request)
    {
        Party sender = _input.Sender;
        Watched watched = StateOf(reader.Witnesses, sender.Identity);
        bool isAllowed = reader.Ticks - watched.AskedAt >= AnswerTicks;
        bool canAnswer = receiver.HandsOverOn(_input.Call!)
            && Math.Max(request.From.Value, stream.Next.Value) < Math.Min(request.To.Value + 1, stream.End.Value);
        watched.AskedAt = isAllowed ? reader.Ticks : watched.AskedAt;
        _handedOver.Clear();
        Then(() =>
        {
            bool isAnswered = _handedOver.Count > 0;
            if (isAnswered ? !isAllowed : isAllowed && canAnswer)
            {
                Fail($"{(isAnswered ? "answered a second" : "ignored the first")} request of {sender.Name} in 200 ms (R5)");
            }
        });
    }

    /// <summary>R3: the body that a stream needs next is taken, whatever the other streams have buffered.</summary>
    private void CheckBody(ReceiverParty receiver, ReceivedStream stream, BodyFrame body)
    {
        // In a later epoch, a body may wait behind a range that is not confirmed yet (E9).
        if (Facts.EpochOf(receiver.Id) == 0 && stream.Head is { Batch: null } head && stream.Next == body.Slot.Sequence
            && Facts.Verify.Body(head.Statement.Statement.Bytes.Span, body.Body.Span) is null)
        {
            Then(() =>
            {
                if (head.Batch is null)
                {
                    Fail($"dropped the body of {body.Slot}, which that stream needs next (R3)");
                }
            });
        }
    }

    /// <summary>What a receiver has been sent in its present run and epoch.</summary>
    private sealed class Reader
    {
        public long Ticks { get; set; }

        public Dictionary<int, Watched> Witnesses { get; } = [];
    }

    private sealed class Watched
    {
        /// <summary>The latest turn of its last tip, if every tick has 30 turns and all other witnesses use theirs.</summary>
        public long LastTurn { get; set; }

        public long DueTick => LastTurn / TipsPerTick;

        /// <summary>Its valid tips, with the tick by which each must count.</summary>
        public Dictionary<StreamId, (BatchRef Tip, long DueTick)> Tips { get; } = [];

        public long AskedAt { get; set; } = int.MinValue;
    }
}
