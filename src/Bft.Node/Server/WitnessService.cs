using System.Collections.Concurrent;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Bft.Node;

/// <summary>The calls that clients make.</summary>
internal sealed class WitnessService(
    NodeIdentity identity, EdgeLimits limits, Sessions sessions, BatchStore store, CoreMailbox core, AdmissionQueue admissions,
    PublisherCalls publishers, PendingWriteBacks writeBacks, TopicSignals topics, SlowReaders slowReaders, StatusReport status,
    ListCall listings, NodeInstruments instruments, NodeLifetime lifetime, TimeProvider time) : WitnessServiceBase
{
    /// <summary>How long a publisher's call goes on once the client closed its side: a flush, and what waits before it, take far less.</summary>
    private static readonly TimeSpan LastAnswersTime = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, LeaseQueue> _leases = new(StringComparer.Ordinal); // bound: the organisations

    private static readonly TimeSpan TakeOverPoll = TimeSpan.FromMilliseconds(10);

    private readonly BatchVerifier _batches = new(identity.Committee.Cluster, identity.Committee.Limits, Ed25519.Instance);
    private readonly StreamUsers _users = new();
    private readonly WaitingMemory _waiting = new(limits.WaitingBytesMax);
    private readonly SharedLimit _waitingShares = new(identity.Parties, limits.Shared.WaitingBytes, "memory for waiting batches");
    private readonly SharedLimit _subscriptions = new(identity.Parties, limits.Shared.SubscriptionBytes, "memory for subscriptions");
    private readonly SharedThreads _reading = new(identity.Parties);

    // An admitted frame holds room that all publishers share, so it must not wait behind its organisation's readers.
    private readonly SharedThreads _publishing = new(identity.Parties);

    /// <summary>E10: tells whether the witness is a member that has taken over.</summary>
    public Func<bool> IsServingReaders { get; init; } = () => true;

    /// <inheritdoc cref="WitnessDriver.MayServe"/>
    public Predicate<Topic> MayServe { get; init; } = static _ => true;

    /// <inheritdoc cref="RangeWriter{T}.StoreBytes"/>
    public Func<long> StoreBytes { get; init; } = static () => 0;

    public required DirectoryKeeper Keeper { get; init; }

    public OpenTunnels Tunnels { get; init; } = new(time);

    public DiskQuotas? Quotas { get; init; }

    public DiskSpace? Space { get; init; }

    public override Task<IInfoReply> Info(IInfoRequest request, ServerCallContext context) => Task.FromResult<IInfoReply>(status.Info);

    public override Task Publish(IAsyncStreamReader<IPublishRequest> requestStream, IServerStreamWriter<IPublishReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(over => PublishAsync(requestStream, responseStream, context, over), context.CancellationToken);

    public override Task Subscribe(IAsyncStreamReader<ISubscribeRequest> requestStream, IServerStreamWriter<ISubscribeReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(
            async over =>
            {
                AuthenticatedCaller session =
                    await sessions.OpenAsync(requestStream, responseStream, isForPeers: false, context, over);
                await _reading.RunAsync(session.Client, () =>
                    SubscribeAsync(requestStream, RangeWriterOf(responseStream, session, context), session, over));
            },
            context.CancellationToken);

    public override Task Fetch(IAsyncStreamReader<IFetchRequest> requestStream, IServerStreamWriter<IFetchReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(
            async over =>
            {
                AuthenticatedCaller session =
                    await sessions.OpenAsync(requestStream, responseStream, isForPeers: false, context, over);
                FetchAnswers answers = new(identity.WithoutDirectory(), store, session.Client, session.Peer)
                {
                    Present = () => identity.Cluster,
                    MayServe = MayServe,
                };
                FetchCall call = new(answers, RangeWriterOf(responseStream, session, context), time);
                await _reading.RunAsync(session.Client, () =>
                    CallRights.RunAsync(identity, session, allowed => call.RunAsync(requestStream, allowed), time, over));
            },
            context.CancellationToken);

    public override Task Evidence(IAsyncStreamReader<IEvidenceRequest> requestStream, IServerStreamWriter<IEvidenceReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(
            async over =>
            {
                AuthenticatedCaller session =
                    await sessions.OpenAsync(requestStream, responseStream, isForPeers: false, context, over);
                TaskCompletionSource<IReadOnlyList<VerifiedEvidence>> held = new(TaskCreationOptions.RunContinuationsAsynchronously);
                core.Post(new EvidenceListInput(held));
                bool MaySee(VerifiedEvidence evidence) => new TopicVisibility(identity.Cluster, session.Client).MaySee(evidence);
                foreach (VerifiedEvidence evidence in (await held.Task.WaitAsync(over)).Where(MaySee))
                {
                    await responseStream.WriteAsync(new EvidenceFrame(evidence.Evidence.Encode()), over);
                }
            },
            context.CancellationToken);

    public override Task Status(IAsyncStreamReader<IStatusRequest> requestStream, IServerStreamWriter<IStatusReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(
            async over =>
            {
                AuthenticatedCaller session = await sessions.OpenAsync(requestStream, responseStream, isForPeers: false, context, over, isForAnyEpoch: true);
                bool isBrief = context.GetHttpContext().Request.Headers.ContainsKey(WitnessClient.WithoutStreamsHeader);
                await responseStream.WriteAsync(isBrief ? status.BriefFor(session.Client) : status.For(session.Client), over);
            },
            context.CancellationToken);

    public override Task List(IAsyncStreamReader<IListRequest> requestStream, IServerStreamWriter<IListReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(
            async over =>
            {
                AuthenticatedCaller session =
                    await sessions.OpenAsync(requestStream, responseStream, isForPeers: false, context, over);
                await AwaitTakeOverAsync(over);
                await _reading.RunAsync(session.Client, () =>
                    listings.RunAsync(requestStream, RangeWriterOf(responseStream, session, context), identity, session, over));
            },
            context.CancellationToken);

    public override Task Committee(IAsyncStreamReader<IStatusRequest> requestStream, IServerStreamWriter<IStatusReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(
            async over =>
            {
                AuthenticatedCaller session = await sessions.OpenAsync(requestStream, responseStream, isForPeers: false, context, over, isForAnyEpoch: true);
                IStatusRequest? request = await requestStream.MoveNext(over) ? requestStream.Current : null;
                await responseStream.WriteAsync(CommitteeFrame.From(await new CommitteeCall(identity, store, core).AnswerAsync(request, session, over)), over);
            },
            context.CancellationToken);

    public override Task Directory(IAsyncStreamReader<IStatusRequest> requestStream,
        IServerStreamWriter<IStatusReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(
            async over =>
            {
                AuthenticatedCaller session =
                    await sessions.OpenAsync(requestStream, responseStream, isForPeers: false, context, over);
                using CancellationTokenSource limit = time.StartTimeout(limits.MessageTimeout, over);
                IStatusRequest? request = await requestStream.MoveNext(limit.Token) ? requestStream.Current : null;
                await AwaitTakeOverAsync(over);
                DirectoryFrame answer = await new DirectoryCall(identity, Keeper, core, _leases, time).AnswerAsync(request, session.Client, over);
                await responseStream.WriteAsync(answer with { Format = DirectoryCodec.Format }, over);
            },
            context.CancellationToken);

    public override Task Tunnel(
        IAsyncStreamReader<ITunnelRequest> requestStream, IServerStreamWriter<ITunnelReply> responseStream, ServerCallContext context) =>
        lifetime.RunCallAsync(over => TunnelAsync(requestStream, responseStream, context, over), context.CancellationToken);

    /// <summary>E10: before the take-over is complete, this witness's list of tips could hide certified batches.</summary>
    private async Task AwaitTakeOverAsync(CancellationToken cancellationToken)
    {
        while (!IsServingReaders())
        {
            ThrowIfNoMember();
            await Task.Delay(TakeOverPoll, time, cancellationToken);
        }
    }

    private void ThrowIfNoMember()
    {
        if (identity.Standing != WitnessStanding.Member)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, "This witness is not a member of the committee. Use another witness."));
        }
    }

    private BoundedWriter<T> Bounded<T>(IServerStreamWriter<T> replies, AuthenticatedCaller session, ServerCallContext context)
        where T : class, IFrame => new(replies, slowReaders, session.Client, context.GetHttpContext().Abort);

    private async Task PublishAsync(
        IAsyncStreamReader<IPublishRequest> requests, IServerStreamWriter<IPublishReply> replies, ServerCallContext context, CancellationToken cancellationToken)
    {
        context.GetHttpContext().Response.Headers[WitnessClient.CarriedCertificatesHeader] = "1";
        AuthenticatedCaller session = await sessions.OpenAsync(requests, replies, isForPeers: false, context, cancellationToken);
        ThrowIfNoMember();
        Outbox<IPublishReply> outbox = publishers.NewOutbox<IPublishReply>(session.Client);
        PublishValidator validator = new(
            identity.WithoutDirectory(), store, _batches, RememberedSignatures.Instance, session.Client, writeBacks, outbox.Post)
        {
            Call = new(_users, session.Client),
            Present = () => identity.Cluster,
            Directory = Keeper,
            Quotas = Quotas,
            Index = Keeper?.Index,
            Space = Space,
        };
        WaitingMemory waiting = _waitingShares.ShareOf(session.Client) is { } share ? new(limits.WaitingBytesMax, share) : _waiting;
        PublishCall call = new(session, identity.Committee, admissions, validator, core, outbox, waiting);
        validator.AckFilter.IsListening = !context.GetHttpContext().Request.Headers.ContainsKey(WitnessClient.NotListeningHeader);
        publishers.Add(session.Client, outbox, validator.AckFilter);
        await ServeAsync(outbox, Bounded(replies, session, context), ReadInTurnAsync, cancellationToken);

        async Task ReadInTurnAsync(CancellationToken over)
        {
            try
            {
                await _publishing.RunAsync(session.Client, () => ReadAsync(over)).WaitAsync(over);
            }
            finally
            {
                publishers.Remove(session.Client, outbox);
                validator.OnClosed();
            }
        }

        async Task ReadAsync(CancellationToken over)
        {
            await CallRights.RunAsync(identity, session, allowed => call.ReadAllAsync(requests, allowed), time, over, onChange: Announcer(outbox));

            // The client closed its side; the answers to what it sent last come from the core, and some only after a flush.
            await Task.Delay(LastAnswersTime, time, over);
        }
    }

    private async Task TunnelAsync(
        IAsyncStreamReader<ITunnelRequest> requests, IServerStreamWriter<ITunnelReply> replies, ServerCallContext context,
        CancellationToken cancellationToken)
    {
        AuthenticatedCaller session = await sessions.OpenAsync(requests, replies, isForPeers: false, context, cancellationToken);
        ThrowIfNoMember();
        if (!await requests.MoveNext(cancellationToken) || requests.Current is not JoinFrame join)
        {
            throw new RpcException(new Status(StatusCode.InvalidArgument, "The first message after the hello must be a join."));
        }

        if (WhyRefused(identity.Cluster) is { } why)
        {
            throw new RpcException(new Status(StatusCode.PermissionDenied, why));
        }

        Outbox<ITunnelReply> outbox = publishers.NewOutbox<ITunnelReply>(session.Client);
        await ServeAsync(outbox, Bounded(replies, session, context), over => _reading.RunAsync(session.Client, () => ReadAsync(over)), cancellationToken);

        Task ReadAsync(CancellationToken over) => CallRights.RunAsync(
            identity, session, allowed => Tunnels.ServeAsync(join, requests, outbox, allowed), time, over, WhyRefused, Announcer(outbox));

        string? WhyRefused(ClusterFile cluster) => OpenTunnels.WhyRefused(cluster, join, session.Client);
    }

    /// <summary>D9: returns what tells a call of the directory, unless it has heard of the present one.</summary>
    private Action Announcer<T>(Outbox<T> outbox)
        where T : class, IFrame
    {
        Digest told = default;
        return () =>
        {
            if (identity.Cluster.Directory.Digest is var now && now != told)
            {
                told = now;
                outbox.Post((T)(object)new DirectoryFrame(now), FrameBytes.Overhead);
            }
        };
    }

    /// <summary>Writes a call's outbox until the reading of its requests ends, or too much is waiting.</summary>
    private async Task ServeAsync<T>(
        Outbox<T> outbox, IServerStreamWriter<T> replies, Func<CancellationToken, Task> read, CancellationToken cancellationToken)
        where T : class, IFrame
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, outbox.Over.Token);
        Task writing = outbox.WriteAllAsync(replies, (T)(object)new HeartbeatFrame(), limits.PublisherHeartbeatInterval);
        try
        {
            await await Task.WhenAny(read(over.Token), writing);
        }
        catch (OperationCanceledException) when (outbox.Over.IsCancellationRequested)
        {
            string who = outbox.Share is null ? "this client" : "this client or its organisation";
            throw new RpcException(new Status(StatusCode.ResourceExhausted,
                $"Too many replies are waiting for {who} to read them. Open the call again."));
        }
        finally
        {
            await over.CancelAsync();
            outbox.Close();

            // A client that reads nothing holds what is on its way to it.
            outbox.Over.CancelAfter(limits.HelloTimeout);
            await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            outbox.Over.Dispose(); // or its timer keeps all of the call until it rings
        }
    }

    private RangeWriter<T> RangeWriterOf<T>(IServerStreamWriter<T> replies, AuthenticatedCaller session, ServerCallContext context)
        where T : class, IFrame
    {
        BodyReader call = context.GetHttpContext().Features.GetRequiredFeature<BodyReader>();
        return new RangeWriter<T>(Bounded(replies, session, context), limits.SlowConsumerTimeout, time, () => call.ReadProgress)
        {
            OnServed = instruments.OnServed,
            StoreBytes = StoreBytes,
        };
    }

    private async Task SubscribeAsync(
        IAsyncStreamReader<ISubscribeRequest> requests, RangeWriter<ISubscribeReply> writer, AuthenticatedCaller session,
        CancellationToken cancellationToken)
    {
        ISubscribeRequest? first = await requests.MoveNext(cancellationToken) ? requests.Current : null;
        if (first is not StartFrame start)
        {
            await writer.WriteAsync(new EndFrame(EndReason.Malformed, (first as MalformedFrame)?.Sentence
                ?? "the first message after the welcome must be a start"));
            return;
        }

        if (SubscriptionFeed.WhyRefused(identity.Cluster, start, session.Client, session.Peer) is { } refused)
        {
            await writer.WriteAsync(refused);
            return;
        }

        await AwaitTakeOverAsync(cancellationToken);
        using TopicSignals.Watch watch = topics.WatchOf(start.Topic);
        instruments.CountSubscription(start.WithBodies, 1);
        try
        {
            using SubscriptionMemory? memory = _subscriptions.ShareOf(session.Client) is { } share ? new(share) : null;
            SubscriptionFeed feed = new(store, () => identity.Cluster, start, identity.Parties, memory)
            {
                Guard = session.Peer is null ? new CopyGuard(store, () => identity.Cluster, session.Client) : null,

                // The change that ends the wait may take the right away, and the call ends only a moment later.
                MayServe = () => session.Peer is not null || (MayServe(start.Topic) && identity.Cluster.MayRead(start.Topic, session.Client)),
            };
            SubscribeCall subscription = new(feed, watch.Signal, limits.HeartbeatInterval, writer, time);
            await CallRights.RunAsync(
                identity, session, allowed => subscription.RunAsync(cancellationToken, allowed), time, cancellationToken,
                cluster => CallRights.WhyNoReader(cluster, start.Topic, session.Client), watch.Signal.Set);
        }
        catch (StoreDamageException failure)
        {
            string what = failure.Reading.Status switch
            {
                JournalReadStatus.Unavailable => "this witness cannot read its object store right now",
                JournalReadStatus.Dropped => "retention deleted a record while it was being read",
                _ => "a stored record is damaged on this witness",
            };
            await writer.WriteAsync(new EndFrame(EndReason.Faulted, $"{what}; resume at another witness"));
            throw;
        }
        finally
        {
            instruments.CountSubscription(start.WithBodies, -1);
        }
    }
}
