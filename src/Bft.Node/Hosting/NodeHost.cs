using System.Security.Cryptography;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Frames;
using Bft.Wire.Services;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using static Grpc.Health.V1.HealthCheckResponse.Types;

namespace Bft.Node;

/// <summary>Runs a witness in the current process.</summary>
internal static class NodeHost
{
    /// <summary>Starts a witness and runs it until the token is cancelled or the witness fails.</summary>
    /// <exception cref="NodeFailure">The witness could not start or could not continue.</exception>
    public static async Task RunAsync(NodeOptions options, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(options);
        if (!Platform.TryUseLinuxCalls())
        {
            throw new NodeFailure(NodeExitCode.Settings, "A witness runs only on Linux. Clients also run on Windows and macOS.");
        }

        using SighupHandler sighup = new();
        try
        {
            options = options.WithFullPaths();
            SystemLimits system = options.SystemLimits();
            DescriptorBudget.ThrowIfHopeless(options, system);
            Ed25519.EnsureStrict();
            await RunAsync(options, system, sighup, cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The witness was stopped while it moved segments, before it served anything.
        }
        catch (Exception e)
        {
            throw NodeFailure.Of(e);
        }
    }

    private static async Task RunAsync(NodeOptions options, SystemLimits system, SighupHandler sighup, CancellationToken cancellationToken)
    {
        FileWatch? watch = options.ReloadsOnChange ? ConfigurationReload.WatchFiles(options) : null;
        using NodeIdentity identity = NodeIdentity.Load(options);
        NodeLog LogTo(TextWriter output) => new(output, identity.Index, options.LogFormat, options.LogLevel);
        await using LogQueue lines = new(options.Log, (output, count) => LogTo(output).LogLinesDropped(count));
        ILogger log = LogTo(lines);
        ConfigurationReload.LogWarnings(identity.Cluster, log);

        int peers = identity.Cluster.Witnesses.Concat(identity.Cluster.Followers).DistinctBy(entry => entry.Index).Count() - 1;
        NodeOptions fitted = options with { Edge = options.Edge.With(identity.Cluster.Edge) };
        fitted = MemoryBudget.Fit(fitted, system.HeapBytes, identity.Cluster.Limits, peers, log);
        fitted = DescriptorBudget.Fit(fitted, system, peers, log);
        using DirectoryLock directory = Take(options.DataDirectory);
        await ServeAsync(fitted, identity, directory, sighup, watch, lines, log, cancellationToken);
    }

    private static async Task ServeAsync(
        NodeOptions options, NodeIdentity identity, DirectoryLock directory, SighupHandler sighup, FileWatch? watch, LogQueue lines, ILogger log,
        CancellationToken cancellationToken)
    {
        TimeProvider time = options.Time;
        using NodeInstruments instruments = new();
        using TelemetryExport? telemetry = TelemetryExport.Start(
            "bft-witness", $"witness-{identity.Index}", instruments.Meter, isScraped: options.Metrics is not null, options.OtlpEndpoint,
            log.TelemetryFailed);
        using NodeLifetime lifetime = new(log, time) { OnCallFailed = instruments.OnCallFailed };
        BatchStore store = new() { Pages = new PageCache(Math.Min(PageCache.BytesByDefault, options.IndexBytesMax / 4)) };
        RetentionPolicies policies = new(store);
        Ballast ballast = new(FileDisk.At(options.DataDirectory), log, time, lifetime.Stopping);
        DiskSpace space = new(options.DiskSize ?? ballast.Measure, () => identity.Cluster, log) { IsTiered = options.TieringFile is not null };
        ballast.Start(space.BallastBytes);
        options = ballast.Measure().Fit(options);

        // The journal says which epochs this witness has closed. The files may know later ones, which it adopts after its start.
        Committee newest = identity.Committee;
        WitnessRole role = new(newest.At(Epoch.Zero)!, identity.Index, RememberedSignatures.Instance.Remembering(identity.Signer), options.Limits)
        {
            OtherKeys = key => identity.SignerOf(key) is { } signer ? RememberedSignatures.Instance.Remembering(signer) : null,
            FollowerKeys = index => PeerRules.FollowerKeyOf(identity.Cluster, index),
            MayPublish = stream => identity.Cluster.MayPublish(stream.Topic, stream.Publisher),
        };
        IDisk disk = options.Disk(options.DataDirectory);

        // The mover must never wait for room, because its uploads make it.
        using Tiering? tiering = await Tiering.OpenAsync(options, identity, new RetryingDisk(disk, ballast.TryShrink), log, cancellationToken);
        disk = new RetryingDisk(disk, ballast.TryShrinkOrWait);
        long begun = time.GetTimestamp();
        JournalOptions journalOptions = new()
        {
            NewId = JournalId.FromRandom(RandomNumberGenerator.GetBytes(JournalId.Bytes)),
            SegmentBytes = tiering?.SegmentBytes ?? options.Edge.JournalSegmentBytes,
            ReservedBytes = 0, // Most segments of a quiet witness stay short, and the ballast covers a full disk.
            Tier = tiering?.Tier,
            OpenSegmentsMax = options.OpenSegmentsMax,
        };
        using WitnessJournal journal = WitnessJournal.Open(
            disk, journalOptions, identity.Committee, identity.Index, Ed25519.Instance, role, store, topic =>
                policies.PolicyOf(identity.Cluster, topic));
        long loadMs = (long)time.GetElapsedTime(begun).TotalMilliseconds;
        if (journal.Journal.WasScanned)
        {
            log.CheckpointsDamaged();
        }

        ballast.MayWait = true;
        identity.MoveTo(role.Committee);
        IndexShares indexShares = new(store, () => identity.Cluster, options.IndexBytesMax);
        DirectoryKeeper keeper = new(journal, store, Ed25519.Instance, () => identity.Cluster, identity.Use, log)
        {
            Retention = policies,
            Index = indexShares,
            Memory = new DirectoryMemory(options.DirectoryBytesMax),
        };
        keeper.Start(time.WallMs);
        DiskQuotas quotas = new(journal, store, () => identity.Cluster, new DiskLedger(store, () => identity.Cluster), policies);
        quotas.Start();
        CoreMailbox mailbox = new();
        identity.OnLearned = committee => mailbox.Post(new ChainInput(committee));
        ByteBudget input = new(options.Edge.InputBytesMax);
        AdmissionBound admitted = new(options.Edge.AdmittedBytesShared, options.Edge.AdmittedBytesAlone, options.Edge.AdmittedBatches);
        AdmissionQueue admissions = new(() => identity.Cluster, admitted, time)
        {
            Instruments = instruments,
            Throttle = tiering?.Throttle,
        };
        SharedLimit replies = new(identity.Parties, options.Edge.Shared.ReplyBytes, "memory for unread replies");
        PublisherCalls publishers = new(options.Edge, time) { Replies = replies };
        TopicSignals topics = new();
        SlowReaders slowReaders = new(options.Edge, time) { Parties = identity.Parties, Replies = replies };
        PeerDialer dialer = new(identity, options.Edge, log, time, options.Proxy);
        using PeerLinks peers = new(identity, peer => new PeerLink(peer, dialer, options.Edge, mailbox, log, time));
        PeerFetches fetches = new(dialer, mailbox, input, options.Edge, time) { Throttle = tiering?.Throttle };
        using CatchUp catchUp = new(identity, dialer, fetches, mailbox, options.Edge, log, lifetime.Stopping);
        RepairFetches repairs = new(identity, store, dialer, fetches, mailbox, log, lifetime.Stopping);
        StoredOffers offers = new(new StoredAnswers(store, new BatchVerifier(identity.Committee.Cluster, identity.Committee.Limits, Ed25519.Instance)), publishers);
        CommitteeMove move = new(options, identity, peers, lifetime, log);
        WitnessDriver driver = new(role, journal, store, new NodeOutputs(publishers, peers, topics, catchUp, repairs, offers, log) { CommitteeChanged = move.To })
        {
            Decided = instruments.OnDecided,
            Directory = keeper,
            Quotas = quotas,
            Space = space,
        };
        peers.NeedsLeavers = () => !driver.IsServingReaders;
        move.SaveCopy();
        string scrubPlace = Path.Combine(options.DataDirectory, "scrub");
        ScrubThread scrub = new(disk, journal.Journal, store, mailbox, scrubPlace, options.ScrubBytesPerSecond, options.ScrubInterval, time)
        {
            Missing = journal.MissingSegments,
        };
        WitnessCore core = new(driver, mailbox, time) { Instruments = instruments };
        Run run = role.Memory.NextRun(time.WallMs, BitConverter.ToUInt16(RandomNumberGenerator.GetBytes(sizeof(ushort))));
        IdleMemoryTrimmer trimmer = new(identity.Index, IdleMemoryTrimmer.Collect);
        ConnectionLimiter limiter = new(options.Edge, log, time) { OrganisationOf = keeper.OrganisationOf, Parties = identity.Parties };
        StallDetector stalls = new(() => core.Progress, log);
        ConfigurationReload reload = new(options, identity, lifetime, limiter, log)
        {
            Reloaded = () => peers.Update(reconnects: false),
            Tiering = tiering?.Reload,
        };
        peers.OnEnded = catchUp.Disconnect;
        NodeLoad load = new(instruments, admissions, mailbox, driver, store);
        OrderStalls orders = new(store, () => identity.Cluster, log);
        StatusReport status = new(identity, options.DataDirectory, run, store, driver, peers, stalls, reload, load, time)
        {
            Tiering = tiering,
            Orders = orders,
            Connections = limiter,
        };
        NodeGauges gauges = new(instruments.Meter, status);
        gauges.Register(() => identity.Committee, driver.Recorded, load, limiter, lines);
        gauges.Register(core);
        tiering?.Register(instruments.Meter);
        journal.SeparateRun();
        StorageClock clock = new(new ClockHost(FileDisk.At(options.DataDirectory), time), () => journal.ClockMs);
        ListCall listings = new(new Catalog(store, clock), store, quotas.Consumers, mailbox, options.Edge.MessageTimeout, time);
        Sessions sessions = new(identity, options.Edge, limiter);
        OpenTunnels tunnels = new(time);
        await using WebApplication app = GrpcServer.Build(
            identity,
            options.Edge,
            limiter,
            new WitnessService(identity, options.Edge, sessions, store, mailbox, admissions, publishers, driver.WriteBacks, topics, slowReaders, status, listings, instruments, lifetime, time)
            {
                IsServingReaders = () => driver.IsServingReaders,
                MayServe = driver.MayServe,
                Keeper = keeper,
                Tunnels = tunnels,
                Quotas = quotas,
                Space = space,
                StoreBytes = () => tiering?.BytesRead ?? 0,
            },
            new PeerService(identity, options.Edge, sessions, store, mailbox, input, peers, driver.Recorded, lifetime));

        HealthService health = app.Services.GetRequiredService<HealthService>();
        sighup.Serve(reload.Run);
        core.Start(run, isMemoryLost: options.IsDataLost && journal.Journal.DurableMark == 0, newest);
        Task inPlace = lifetime.EverySecondAsync(_ => ThrowIfGone(directory, options.DataDirectory));
        Task background = Task.WhenAll(((Task[])
        [
            inPlace,
            lifetime.EverySecondAsync(orders.Look),
            scrub.RunAsync(lifetime.Stopping),
            tiering?.RunAsync(journal.Journal, store, space, mailbox, lifetime) ?? Task.CompletedTask,
            offers.RunAsync(mailbox, lifetime.Stopping),
            peers.RunAsync(lifetime.Stopping),
            lifetime.EverySecondAsync(limiter.Sweep),
            lifetime.EverySecondAsync(_ => tunnels.OnTick()),
            lifetime.EverySecondAsync(_ =>
            {
                if (watch?.HasChanged() == true)
                {
                    sighup.Reload();
                }
                else if (watch is not null)
                {
                    tiering?.Reload.RunIfSecretsChanged();
                }
            }),
            lifetime.EverySecondAsync(slowReaders.Relieve),
            lifetime.EverySecondAsync(indexShares.OnSecond),
            lifetime.EverySecondAsync(_ => ballast.Refill(space.BallastBytes, journal.Journal.LargestCommitBytes)),
            clock.RunAsync(core.Seconds, lifetime.Stopping),
            lifetime.EverySecondAsync(_ => trimmer.OnSecond(GC.GetTotalAllocatedBytes())),
            lifetime.EverySecondAsync(_ =>
            {
                stalls.OnSecond();
                ShowHealth(health, status.State);
            }),
        ]).Select(lifetime.SeenAsync));
        try
        {
            await app.StartAsync(cancellationToken);
            ShowHealth(health, status.State);
            await using WebApplication? metrics = await MetricsServer.StartAsync(options.Metrics, telemetry, status.Probe);
            string onSocket = identity.Self.Socket is { } socket ? $" and, without TLS, on unix:{socket}" : "";
            log.Ready($"https://{identity.Listen}{onSocket}", identity.Committee.Cluster, journal.Journal.DurableMark, store.StreamCount, loadMs);
            await await Task.WhenAny(core.Ended, inPlace, Task.Delay(Timeout.InfiniteTimeSpan, time, cancellationToken));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            log.Stopping();
        }
        finally
        {
            // The last flush may take long, or never end.
            health.OnStopping();
            await lifetime.StopAsync();
            await core.StopAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await app.StopAsync(CancellationToken.None);
            await background.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        log.Stopped(journal.Journal.DurableMark);
    }

    private static DirectoryLock Take(string directory)
    {
        try
        {
            return DirectoryLock.TryTake(directory)
                ?? throw new NodeFailure(NodeExitCode.DataInUse,
                    $"The data directory {directory} is in use by another process. Stop that process first: two "
                    + "witnesses with the same key could sign conflicting acknowledgements.");
        }
        catch (DiskException refused) when (refused.IsWrongPlace || File.Exists(directory))
        {
            throw new NodeFailure(NodeExitCode.Settings,
                $"The data directory cannot be used: {refused.Message} Choose another one with --data, or give this user "
                + "write access to it.", refused);
        }
    }

    /// <summary>What is acknowledged after that no start would find.</summary>
    private static void ThrowIfGone(DirectoryLock directory, string path)
    {
        if (!directory.IsInPlace)
        {
            throw new NodeFailure(
                NodeExitCode.Disk, $"The data directory {path}, or the file 'lock' in it, was removed or replaced while "
                    + "the witness was running. The witness has stopped. Put the whole directory back, then start it "
                    + "again.");
        }
    }

    /// <summary>The server as a whole is healthy unless it has stalled. The witness service is healthy only while it acks (W9).</summary>
    private static void ShowHealth(HealthService health, WitnessState state)
    {
        health.SetStatus("", state == WitnessState.Stalled ? ServingStatus.NotServing : ServingStatus.Serving);
        health.SetStatus(WitnessServiceBase.Name, state == WitnessState.Serving ? ServingStatus.Serving : ServingStatus.NotServing);
    }
}
