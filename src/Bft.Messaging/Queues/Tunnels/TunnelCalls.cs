using System.Threading.Channels;
using Bft.Client;
using Bft.Crypto;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;

namespace Bft.Messaging;

/// <summary>Makes the calls that a member's <see cref="Tunnels"/> ask for. All its members are used under the member's lock.</summary>
internal sealed class TunnelCalls(MessageBus bus, JoinFrame tunnel) : ITunnelOutputs
{
    /// <summary>A witness that reads nothing loses further frames, and their sessions then begin again.</summary>
    private const int UnsentMax = 65_536;

    /// <summary>Many workers may lose their leader together. Their handshakes must leave the processor to the election.</summary>
    private static readonly ProcessPermits<Uri> Probes = new(atOnceMax: 2);

    private static readonly WriteOptions Gather = new(WriteFlags.BufferHint);
    private static readonly WriteOptions Flush = new();

    private readonly FrameSigner _signer = new(bus, tunnel);
    private readonly Dictionary<int, Call> _calls = []; // bound: the witnesses
    private readonly List<Task> _running = []; // bound: those, and the calls that are ending
    private CommitteeView? _view;
    private SharedMember _shared = null!;

    /// <summary>Begins with the present committee, unless it has already.</summary>
    public void Follow(SharedMember shared, Member member)
    {
        CommitteeView view = bus.Client.Committees.Current;
        if (view.Session != _view?.Session)
        {
            _ = CloseAll();
            _shared = shared;
            _view = view;
            member.OnCommittee(view.Committee.Size);
        }
    }

    public void Open(int witness, bool isProbe)
    {
        Call call = _calls[witness] = new Call(witness, _view!);
        _running.RemoveAll(task => task.IsCompleted);
        _running.Add(Task.Run(() => RunAsync(call, isProbe)));
    }

    public void Close(int witness)
    {
        if (_calls.Remove(witness, out Call? call))
        {
            call.End();
        }
    }

    public void Send(int witness, BidFrame bid) => _calls.GetValueOrDefault(witness)?.Unsent.Writer.TryWrite((0, bid));

    public void Send(FrameRoute route, GroupFrame frame) => _calls.GetValueOrDefault(route.Witness)?.Unsent.Writer.TryWrite((route.Caller, frame));

    /// <summary>Returns a task that completes when the calls have ended.</summary>
    public Task CloseAll()
    {
        foreach (int witness in _calls.Keys.ToArray())
        {
            Close(witness);
        }

        return Task.WhenAll(_running);
    }

    private static string? RefusalIn(Exception error) => error switch
    {
        RpcException { StatusCode: StatusCode.Unimplemented } => "The witnesses run a version whose groups work in another way. Upgrade them first.",
        RpcException { StatusCode: StatusCode.PermissionDenied or StatusCode.Unauthenticated } => CallFailures.Describe(error),
        _ => null,
    };

    /// <summary>Returns null for a probe that must wait.</summary>
    private async Task<AsyncDuplexStreamingCall<ITunnelRequest, ITunnelReply>?> DialAsync(Call call, bool isProbe)
    {
        using Permit? permit = isProbe ? Probes.TryTake(call.View.Cluster.Witnesses[call.Witness].Address) : null;
        Route route = call.View.Connections[call.Witness].Receiving;
        return isProbe && permit is null
            ? null
            : await call.View.Session.OpenAsync<ITunnelRequest, ITunnelReply>(route.Client.Tunnel, route, call.Ended, tunnel).ConfigureAwait(false);
    }

    private async Task RunAsync(Call call, bool isProbe)
    {
        WitnessConnection connection = call.View.Connections[call.Witness];
        Exception cause;
        try
        {
            using AsyncDuplexStreamingCall<ITunnelRequest, ITunnelReply>? open = await DialAsync(call, isProbe).ConfigureAwait(false);
            if (open is null)
            {
                OnEnded(call, refusal: null);
                return;
            }

            bus.Client.Notify(new WitnessReached(connection.Witness));
            Task reading = ReadAsync(call, open.ResponseStream);

            // Only the reading learns why a witness has ended the call.
            await Task.WhenAny(reading, WriteAsync(call, open.RequestStream)).ConfigureAwait(false);
            await reading.WaitAsync(Call.LastWords, bus.Client.Time).ConfigureAwait(false);
            cause = new SessionEndedException("The witness ended the call.");
        }
        catch (Exception error)
        {
            cause = error;
        }

        if (OnEnded(call, RefusalIn(cause)) && !SessionOpener.IsFull(cause) && !call.View.Replaced.IsCancellationRequested)
        {
            bus.Client.Notify(new WitnessLost(connection.Witness, CallFailures.Describe(cause)));
        }
    }

    private bool OnEnded(Call call, string? refusal)
    {
        bool wasWanted = false;
        _shared.Change(member =>
        {
            wasWanted = IsOpen(call);
            if (wasWanted)
            {
                Close(call.Witness);
                member.Tunnels!.OnClosed(call.Witness, refusal);
            }
        });
        return wasWanted;
    }

    private bool IsOpen(Call call) => _calls.GetValueOrDefault(call.Witness) == call;

    private async Task ReadAsync(Call call, IAsyncStreamReader<ITunnelReply> replies)
    {
        JobProofs proofs = new(bus, tunnel.Jobs);
        Allowance allowance = new();
        while (await replies.MoveNext(call.Ended).ConfigureAwait(false))
        {
            long cost = Allowance.Frame;
            switch (replies.Current)
            {
                case SeatFrame seat:
                    Pass(member => member.Tunnels!.OnSeat(call.Witness, seat));
                    break;
                case DirectoryFrame shown:
                    call.View.Session.OnDirectory?.Invoke(call.View.Connections[call.Witness].Witness, shown.Digest);
                    break;
                case RelayFrame relay:
                    cost = OnRelay(relay);
                    break;
                default:
                    break;
            }

            await allowance.PayAsync(cost, call.Ended).ConfigureAwait(false);
        }

        // A witness can repeat a knock as often as it likes, but no report or answer.
        long OnRelay(RelayFrame relay)
        {
            bool isNews = false;
            if (_signer.Verify(relay.Payload.Span, proofs) is (PublicKey sender, GroupFrame frame))
            {
                Pass(member => isNews = member.OnFrame(new FrameRoute(call.Witness, relay.Caller), sender, frame) && frame is not Knock);
            }

            return isNews ? 0 : Allowance.Signature + (relay.Payload.Length / 1024);
        }

        void Pass(Action<Member> input) => _shared.Change(member =>
        {
            if (IsOpen(call))
            {
                input(member);
            }
        });
    }

    /// <summary>A call that is closed still sends what it was given, such as a leader's last answers.</summary>
    private async Task WriteAsync(Call call, IClientStreamWriter<ITunnelRequest> requests)
    {
        ChannelReader<(ulong Caller, object Frame)> unsent = call.Unsent.Reader;
        await foreach ((ulong caller, object frame) in unsent.ReadAllAsync(call.Ended).ConfigureAwait(false))
        {
            ITunnelRequest request = frame is GroupFrame relayed ? new RelayFrame(caller, _signer.Sign(relayed)) : (BidFrame)frame;
            requests.WriteOptions = unsent.TryPeek(out _) ? Gather : Flush;
            await requests.WriteAsync(request, call.Ended).ConfigureAwait(false);
        }

        await requests.CompleteAsync().ConfigureAwait(false);
    }

#pragma warning disable CA1001 // The source's timer ends by itself, and a late task may still read its token.
    private sealed class Call(int witness, CommitteeView view)
#pragma warning restore CA1001
    {
        public static readonly TimeSpan LastWords = TimeSpan.FromMilliseconds(500);

        private readonly CancellationTokenSource _ended = view.Session.Time.StartTimeout(Timeout.InfiniteTimeSpan);

        public int Witness => witness;

        public CommitteeView View => view;

        public Channel<(ulong Caller, object Frame)> Unsent { get; } = Channel.CreateBounded<(ulong, object)>(UnsentMax);

        public CancellationToken Ended => _ended.Token;

        public void End()
        {
            Unsent.Writer.TryComplete();
            _ended.CancelAfter(LastWords);
        }
    }
}
