using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>A3: a peer's question about the directory, or its answer. The driver passes it to <see cref="DirectorySync"/>.</summary>
internal sealed class DirectorySyncInput(WitnessIndex peer, HeartbeatFrame frame) : CoreInput
{
    public WitnessIndex Peer => peer;

    public HeartbeatFrame Frame => frame;

    public override void Apply(WitnessRole role, WitnessEffects effects)
    {
    }
}

/// <summary>A3, D11: makes sure that a witness knows every complete change of the directory before it deletes or serves.</summary>
/// <remarks>
/// The witness asks how far its peers have read, and waits until it has applied what n − f members name. One of those is correct
/// and has each promise that was complete before the question. A liar's slots only keep its own answer from counting. One
/// question is open at a time, and whoever needs a later one waits for the next.
/// </remarks>
internal sealed class DirectorySync(DirectoryKeeper keeper, WitnessRole role, IWitnessOutputs outputs) : IDeletionBarrier
{
    /// <summary>The first question of a run is lost, because no peer is connected yet, and readers wait for it.</summary>
    private const int FirstRepeatTicks = 3;

    private const int RepeatTicks = 25;
    private const int SlotBytes = Digest.Length + sizeof(ulong);

    /// <summary>A peer gets so many bytes of answers in a tick.</summary>
    private const int BytesPerTick = 16 * 1024;

    private readonly Dictionary<WitnessIndex, Queue<Slot>> _answers = []; // what is not applied yet; bound: one frame of each member
    private readonly long[] _answerAt = new long[CommitteeSize.Max];
    private (ClusterDirectory? Of, byte[] Slots, byte[] Digest) _own = (null, [], []);
    private Epoch _epoch;
    private ulong _question; // the last that was asked
    private ulong _answered;
    private ulong _demanded;
    private ulong _barrier;
    private long _tick;
    private long _askAt;
    private int _repeatTicks;

    public bool IsOpen =>
#if PLANTED
        Planted.Is("retention-misses-promise") ||
#endif
        IsAnswered(_barrier);

    /// <summary>A witness that is no member serves no reader, so it need not hurry.</summary>
    public bool IsIdle => IsOpen && (IsAnswered(_demanded) || !role.IsMember);

    private bool IsCurrent => role.IsMember && role.HasTakenOver;

    private bool IsAsking => _answered < _question;

    /// <summary>The numbers of runs rise faster than those of questions, so no answer to an earlier run counts.</summary>
    public void Start(Run run) => _question = _answered = run.Value;

    public bool IsAnswered(ulong question) => _answered >= question;

    public void Close() => _barrier = Demand();

    /// <summary>Returns the number of a question that is asked after this call.</summary>
    public ulong Demand()
    {
        _demanded = _question + 1;
        if (!IsAsking)
        {
            Begin();
        }

        return _demanded;
    }

    public void OnInput(CoreInput input)
    {
        switch (input)
        {
            case DirectorySyncInput { Frame.Question: > 0 } question when IsCurrent && _tick >= _answerAt[question.Peer.Value]:
                Answer(question.Peer, question.Frame);
                break;
            case DirectorySyncInput answer when IsAsking && answer.Frame.Answer == _question:
                _answers.TryAdd(answer.Peer, SlotsIn(answer.Frame.Directory.Span));
                Count();
                break;
            default:
                break;
        }
    }

    public void OnTick()
    {
        _tick++;
        if (IsAsking)
        {
            Count();
        }

        if (IsAsking && _tick >= _askAt)
        {
            Ask();
        }
    }

    private void Begin()
    {
        _question++;
        _answers.Clear();
        _epoch = role.Committee.Epoch;
        _repeatTicks = FirstRepeatTicks;
        if (keeper.Organisations == 0)
        {
            _answered = _question;
            return;
        }

        Ask();
    }

    private void Count()
    {
        if (_epoch != role.Committee.Epoch || keeper.Organisations == 0)
        {
            Begin();
        }
        else if (keeper.HasReadVoid && role.Committee.Members.Count(IsApplied) + (IsCurrent ? 1 : 0) >= role.Committee.Size.Responsive)
        {
            _answered = _question;
            if (_demanded > _answered)
            {
                Begin();
            }
        }
    }

    private static Queue<Slot> SlotsIn(ReadOnlySpan<byte> bytes)
    {
        Queue<Slot> slots = [];
        StatementReader reader = new(bytes);
        while (slots.Count < bytes.Length / SlotBytes)
        {
            slots.Enqueue(DirectoryCodec.ReadSlot(ref reader));
        }

        return slots;
    }

    private bool IsApplied(WitnessIndex member)
    {
        Queue<Slot>? slots = _answers.GetValueOrDefault(member);
        while (slots?.Count > 0 && keeper.HasApplied(slots.Peek()))
        {
            slots.Dequeue();
        }

        return slots?.Count == 0;
    }

    private void Ask()
    {
        _askAt = _tick + _repeatTicks;
        _repeatTicks = Math.Min(2 * _repeatTicks, RepeatTicks);
        outputs.ToPeer(null, new HeartbeatFrame { Question = _question, Directory = Own().Digest }, 2 * Digest.Length);
    }

    private void Answer(WitnessIndex peer, HeartbeatFrame question)
    {
        byte[] slots = question.Directory.Span.SequenceEqual(Own().Digest) ? [] : Own().Slots;
        _answerAt[peer.Value] = _tick + (slots.Length / BytesPerTick);
        outputs.ToPeer(peer, new HeartbeatFrame { Question = 0, Answer = question.Question!.Value, Directory = slots }, SlotBytes + slots.Length);
    }

    private (byte[] Slots, byte[] Digest) Own()
    {
        if (_own.Of != keeper.Applied)
        {
            Slot[] tips = [.. keeper.Tips.Take(HeartbeatFrame.DirectoryBytesMax / SlotBytes).OrderBy(tip => tip.Stream)];
            byte[] slots = DirectoryCodec.Build(writer =>
            {
                foreach (Slot tip in tips)
                {
                    writer.Slot(tip);
                }
            });
            _own = (keeper.Applied, slots, DirectoryCodec.Build(writer => writer.Digest(Sha256.Hash(slots))));
        }

        return (_own.Slots, _own.Digest);
    }
}
