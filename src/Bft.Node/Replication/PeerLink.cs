using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>The call on which this witness tells one peer what it acks and stores (W7, W8); dialled again for ever.</summary>
internal sealed class PeerLink(WitnessIndex peer, PeerDialer dialer, EdgeLimits limits, CoreMailbox core, ILogger log, TimeProvider time)
{
    private readonly Retry _redial = new(Backoff.Dialing, time)
    {
        When = failure => failure is RpcException or TimeoutException,
    };

    /// <summary>So many may end soon, one after the other: a peer starts, stops, or reads cluster.yaml again.</summary>
    private const int SoonMax = 3;

    private static readonly Backoff AfterShortSessions = new(FirstMs: 1_000, MaxMs: 60_000);

    private const int ReasonLengthMax = 512;

    private readonly DialFailures _failures = new(peer.Value, log);
    private volatile Outbox<IExchangeRequest>? _outbox;
    private long _heardAt;
    private long _recorded; // batches that the peer has earned by
    private long _openedAt; // 0 while no session was open

    public WitnessIndex Peer { get; } = peer;

    /// <summary>The peer's standing when the link was made. A change of committee replaces the link.</summary>
    public WitnessStanding? Standing { get; set; }

    /// <summary>The peer's address, pins and socket when the link was made. A reload that changes them replaces the link.</summary>
    public WitnessEntry? Route { get; set; }

    /// <summary>Tells whether the peer is to be dialled now.</summary>
    public Func<bool> IsWanted { get; set; } = () => true;

    public bool IsConnected => _outbox is not null;

    /// <summary>Milliseconds since anything came from the peer, on any call; 0 when nothing ever did.</summary>
    public ulong LastHeardMs => Volatile.Read(ref _heardAt) is > 0 and long at ? (ulong)time.GetElapsedTime(at).TotalMilliseconds : 0;

    /// <summary>What the peer may cost, over all its calls.</summary>
    public Allowance Allowance { get; } = new();

    /// <summary>A frame that waits here, or is dropped while there is no connection, for a new one begins with all that matters.</summary>
    public void Tell(IExchangeRequest frame, int bytes)
    {
        Allowance.Earn(Allowance.CostOf(frame) + (frame is AcksFrame ? Allowance.Signature : 0));
        _outbox?.Post(frame, bytes);
    }

    /// <summary>W8: a stored tip.</summary>
    public void TellTip(StreamId stream, TipFrame tip)
    {
        Allowance.Earn(Allowance.CostOf(tip));
        _outbox?.PostTip(stream, tip, tip.Certificate.Length);
    }

    /// <summary>W7: a peer may sign a root for each batch, though this witness acks many at once, holds its acks back, or only fetches.</summary>
    /// <param name="batches">Recorded here so far.</param>
    public void OnRecorded(long batches) => Allowance.Earn((batches - Interlocked.Exchange(ref _recorded, batches)) * Allowance.Signature);

    public bool WasHeardWithin(ulong milliseconds) => Volatile.Read(ref _heardAt) > 0 && LastHeardMs < milliseconds;

    public void Heard() => Volatile.Write(ref _heardAt, time.GetTimestamp());

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        int soon = 0;
        while (!cancellationToken.IsCancellationRequested)
        {
            _openedAt = 0;
            try
            {
                await _redial.RunAsync(ExchangeAsync, cancellationToken);
            }
            catch (Exception e) when (e is RpcException or TimeoutException or OperationCanceledException or InvalidOperationException)
            {
                // Ended after it had been open: dial again at once, with a fresh back-off. One that we end ourselves is no loss.
                if (!cancellationToken.IsCancellationRequested)
                {
                    log.PeerLost(Peer.Value, Reason(e));
                }
            }

            // A peer that ends each session at once must not be dialled in a tight loop.
            soon = _openedAt > 0 && time.MonotonicMs - _openedAt < Backoff.GoodSessionMs ? soon + 1 : 0;
            if (soon > SoonMax)
            {
                await time.PauseAsync(AfterShortSessions.DelayAfter(soon - SoonMax - 1), cancellationToken);
            }
        }
    }

    /// <summary>The peer may have chosen the words, so their length is limited.</summary>
    private static string Reason(Exception e)
    {
        string reason = PlainText.Escape(CallFailures.Describe(e));
        return reason.Length <= ReasonLengthMax ? reason : reason[..ReasonLengthMax];
    }

    private async Task ExchangeAsync(CancellationToken cancellationToken)
    {
        while (!IsWanted())
        {
            await Task.Delay(TimeSpan.FromMilliseconds(200), time, cancellationToken);
        }

        // A channel of its own each time: the address may have been replaced, the socket be there or gone.
        using PeerChannel channel = dialer.ChannelTo(Peer);
        PeerClient client = new(channel.Calls);
        using AsyncDuplexStreamingCall<IExchangeRequest, IExchangeReply> call = client.Exchange(new CallOptions(cancellationToken: cancellationToken));
        try
        {
            await dialer.OpenAsync(call, channel);
        }
        catch (Exception e) when (e is (RpcException and not PeerDialer.RedialException) or TimeoutException
            && !cancellationToken.IsCancellationRequested)
        {
            _failures.OnFailed(dialer.AddressOf(Peer), Reason(e), time.MonotonicMs);
            throw;
        }

        _failures.OnConnected();
        Outbox<IExchangeRequest> outbox = new(limits.OutboxBytesMax, time) { TipInterval = TimeSpan.FromMilliseconds(100) };
        using CancellationTokenRegistration stop = cancellationToken.UnsafeRegister(static outbox => ((Outbox<IExchangeRequest>)outbox!).Close(), outbox);
        _outbox = outbox;
        try
        {
            Heard();
            _openedAt = time.MonotonicMs;
            if (channel.IsLocal)
            {
                log.PeerConnectedLocally(Peer.Value);
            }
            else
            {
                log.PeerConnected(Peer.Value);
            }

            core.Post(new PeerConnectedInput(Peer));
            Task ended = ReadToEndAsync(call.ResponseStream, outbox);

            // The core sends a heartbeat each second. The link adds its own only while the core is stalled.
            await outbox.WriteAllAsync(call.RequestStream, new HeartbeatFrame(), 2 * limits.HeartbeatInterval);
            await ended;
        }
        catch (Exception e) when (e is RpcException or TimeoutException)
        {
            throw new InvalidOperationException(Reason(e), e);
        }
        finally
        {
            _outbox = null;
        }
    }

    /// <summary>The peer says nothing on this call; that it ends is what there is to learn.</summary>
    private static async Task ReadToEndAsync(IAsyncStreamReader<IExchangeReply> replies, Outbox<IExchangeRequest> outbox)
    {
        try
        {
            if (await replies.MoveNext(CancellationToken.None))
            {
                throw new InvalidOperationException("The peer sent a message on a call on which it should only receive.");
            }
        }
        finally
        {
            outbox.Close();
        }
    }
}
