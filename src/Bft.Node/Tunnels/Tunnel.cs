using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Q1: passes frames between the members of one group that work on one topic. It stores nothing, and has no clock.</summary>
/// <remarks>
/// The call with the highest bid has the seat. It hears all other calls, and they hear only it. A bid lapses unless it is
/// repeated. While nobody bids, the seat is offered to one call after another, so that a thousand workers do not all stand for it.
/// </remarks>
internal sealed class Tunnel
{
    public const long BidLifeMs = 3000;

    private const long OfferEveryMs = 1000;

    private readonly Dictionary<ulong, Call> _calls = []; // bound: the open calls
    private readonly LinkedList<Call> _toOffer = []; // the next one is first; bound: the same
    private readonly List<Call> _bidders = []; // bound: the same
    private Call? _holder;
    private long _shownTerm;
    private (Call To, long AtMs)? _offer;
    private ulong _lastNumber;

    public bool IsEmpty => _calls.Count == 0;

    /// <summary>Returns the call's number, which is never 0.</summary>
    /// <param name="send">Takes the frames for the call. It must not block.</param>
    /// <param name="nowMs">A clock that only rises.</param>
    public ulong Join(Action<ITunnelReply> send, long nowMs)
    {
        Call call = new(++_lastNumber, send);
        _calls.Add(call.Number, call);

        // The newest worker is the least likely to be replaced next.
        _toOffer.AddFirst(call.InOffers);
        OnTick(nowMs);
        if (_offer?.To != call)
        {
            call.Send(SeatFor(call));
        }

        return call.Number;
    }

    public void Leave(ulong number, long nowMs)
    {
        _calls.Remove(number, out Call? call);
        _toOffer.Remove(call!.InOffers);
        _bidders.Remove(call);
        if (_offer?.To == call)
        {
            _offer = null;
        }

        OnTick(nowMs);
    }

    public void OnBid(ulong number, BidFrame bid, long nowMs)
    {
        Call call = _calls[number];
        call.Bid = bid;
        call.BidAtMs = nowMs;
        _bidders.Remove(call);
        if (bid != BidFrame.None)
        {
            _bidders.Add(call);
        }
        else
        {
            // It has just given up, so all others come first.
            _toOffer.Remove(call.InOffers);
            _toOffer.AddLast(call.InOffers);
        }

        OnTick(nowMs);
        call.Send(SeatFor(call));
    }

    public void OnRelay(ulong number, RelayFrame frame, long nowMs)
    {
        if (nowMs - _holder?.BidAtMs > BidLifeMs)
        {
            OnTick(nowMs);
        }

        if (_holder?.Number == number)
        {
            _calls.GetValueOrDefault(frame.Caller)?.Send(frame with { Caller = 0 });
        }
        else if (frame.Caller == 0)
        {
            _holder?.Send(frame with { Caller = number });
        }
    }

    /// <summary>Call it about once a second.</summary>
    public void OnTick(long nowMs)
    {
        _bidders.RemoveAll(call => nowMs - call.BidAtMs > BidLifeMs);
        Call? before = _holder;
        _holder = _bidders.MaxBy(call => (call.Bid.Term, call.Bid.Rank, call.Number));
        long term = _holder?.Bid.Term ?? 0;
        if (term != _shownTerm || (_holder != before && term != 0))
        {
            _shownTerm = term;
            Tell(_calls.Values);
        }
        else if (_holder != before)
        {
            Tell(((Call?[])[before, _holder]).OfType<Call>().Where(call => _calls.ContainsKey(call.Number)));
        }

        if (_holder is not null)
        {
            _offer = null;
        }
        else if (!(nowMs - _offer?.AtMs < OfferEveryMs) && _toOffer.First is { } next)
        {
            _toOffer.Remove(next);
            _toOffer.AddLast(next);
            _offer = (next.Value, nowMs);
            next.Value.Send(new SeatFrame(0, IsOffered: true));
        }
    }

    private SeatFrame SeatFor(Call call) => new(_shownTerm, IsYours: call == _holder);

    private void Tell(IEnumerable<Call> calls)
    {
        foreach (Call call in calls)
        {
            call.Send(SeatFor(call));
        }
    }

    private sealed class Call(ulong number, Action<ITunnelReply> send)
    {
        public ulong Number => number;

        public Action<ITunnelReply> Send => send;

        public LinkedListNode<Call> InOffers => field ??= new LinkedListNode<Call>(this);

        public BidFrame Bid { get; set; } = BidFrame.None;

        public long BidAtMs { get; set; }
    }
}
