using System.Diagnostics;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Node.Tests.Admission;

public sealed class AdmissionQueueTests
{
    private const long BytesMax = 100; // what one call asks for here is the bound itself, so two are served at a time
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly PublicKey[] _keys = [.. Enumerable.Range(1, 6).Select(KeyOf)];
    private WaitingMemory _memory = new(long.MaxValue);
    private ClusterFile _cluster;
    private AdmissionQueue _gate;

    public AdmissionQueueTests()
    {
        _cluster = Cluster("", "");
        _gate = new AdmissionQueue(() => _cluster, new AdmissionBound(BytesMax, BytesMax), TimeProvider.System);
    }

    [Fact]
    public async Task Many_calls_of_one_identity_are_one_share()
    {
        using IDisposable first = await EnterAsync(0);
        Task<IDisposable>[] greedy = [.. Enumerable.Range(0, 20).Select(_ => EnterAsync(0))];
        Task<IDisposable> modest = EnterAsync(1);

        first.Dispose();
        (await modest.WaitAsync(Patience)).Dispose();
        Assert.False(greedy[^1].IsCompleted);
        foreach (Task<IDisposable> waiting in greedy)
        {
            (await waiting.WaitAsync(Patience)).Dispose();
        }
    }

    [Fact]
    public async Task Nothing_is_admitted_until_uploads_have_freed_a_full_disk()
    {
        DiskThrottle throttle = new(segmentBytes: 1 << 20, TimeProvider.System);
        throttle.Update(isBehind: true, roomBytes: 1, TimeSpan.Zero);
        throttle.Take(32 << 10);
        AdmissionQueue admissions = new(() => _cluster, new AdmissionBound(BytesMax, BytesMax), TimeProvider.System) { Throttle = throttle };

        using AdmissionQueue.Admission admission = await admissions.AskAsync(_keys[0], new PublishCost(1, 1), null, CancellationToken.None);

        Assert.False(admission.Given.IsCompleted);
        throttle.Update(isBehind: true, roomBytes: 4 << 20, TimeSpan.Zero);
        await admission.Given.WaitAsync(Patience);
    }

    [Fact]
    public async Task Weights_count_from_the_moment_when_they_are_read()
    {
        using IDisposable first = await EnterAsync(2);
        _cluster = Cluster("weight: 3", "");
        List<Task<IDisposable>> all = [];
        for (int i = 0; i < 12; i++)
        {
            all.Add(EnterAsync(0));
            all.Add(EnterAsync(1));
        }

        first.Dispose();
        int[] served = [0, 0];
        for (int turns = 0; turns < 12; turns++)
        {
            Task<IDisposable> next = await Task.WhenAny(all.Where(waiting => waiting is not null)).WaitAsync(Patience);
            int at = all.IndexOf(next);
            served[at % 2]++;
            all[at] = null!;
            (await next).Dispose();
        }

        Assert.InRange(served[0], 8, 10); // 9 to 3
    }

    [Fact]
    public async Task Whoever_leaves_while_it_waits_stops_nobody()
    {
        using IDisposable first = await EnterAsync(0), second = await EnterAsync(0);
        using CancellationTokenSource over = new();
        Task<IDisposable> leaving = EnterAsync(1, cancellationToken: over.Token);
        Task<IDisposable> staying = EnterAsync(0);
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => leaving);

        first.Dispose();
        (await staying.WaitAsync(Patience)).Dispose();
    }

    [Fact]
    public async Task A_call_may_ask_ahead_until_so_much_of_it_waits_or_of_all_together()
    {
        const int MiB = 1024 * 1024;
        Assert.True(_gate.MayAskAhead(_keys[0], 255 * 1024));
        Assert.False(_gate.MayAskAhead(_keys[0], 256 * 1024));

        using IDisposable first = await EnterAsync(0), second = await EnterAsync(0);
        using CancellationTokenSource over = new();
        Task<IDisposable>[] waiting = [.. Enumerable.Range(0, 32).Select(_ => EnterAsync(0, MiB, over.Token))];
        Assert.False(_gate.MayAskAhead(_keys[0], 0));

        await over.CancelAsync();
        await Task.WhenAll(waiting).ContinueWith(_ => { }, TaskScheduler.Default);
        Assert.True(_gate.MayAskAhead(_keys[0], 0));
    }

    [Theory]
    [InlineData("messagesPerSecond: 1")]
    [InlineData("bytesPerSecond: 10")]
    public async Task An_identity_above_its_rate_waits_and_others_do_not(string rate)
    {
        StopClock();
        _cluster = Cluster(rate, "");
        (await EnterAsync(0)).Dispose();
        using CancellationTokenSource over = new();
        Task<IDisposable> second = EnterAsync(0, cancellationToken: over.Token);

        for (int i = 0; i < 100; i++)
        {
            (await EnterAsync(1).WaitAsync(Patience)).Dispose();
        }

        Assert.False(second.IsCompleted);
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => second);
    }

    [Fact]
    public async Task A_states_records_wait_only_for_each_other_and_the_keys_messages_wait_for_them_too()
    {
        StopClock();
        _cluster = Cluster("bytesPerSecond: 1000", "");
        PublishCost data = new(5000, 1), state = data with { IsState = true };
        using CancellationTokenSource over = new();
        (await EnterAsync(_gate, _keys[0], data)).Dispose();
        Task<IDisposable> waitingData = EnterAsync(_gate, _keys[0], data, over.Token);

        (await EnterAsync(_gate, _keys[0], state).WaitAsync(Patience)).Dispose();
        Task<IDisposable> waitingState = EnterAsync(_gate, _keys[0], state, over.Token);

        ClientQuota quota = new(new FakeTimeProvider());
        ClientEntry client = _cluster.ClientOf(_keys[0])!;
        await quota.PayAsync(state, client, over.Token);
        Task behindState = quota.PayAsync(data, client, over.Token).AsTask();

        Assert.DoesNotContain([waitingData, waitingState, behindState], task => task.IsCompleted);
        await over.CancelAsync();
    }

    [Fact]
    public async Task A_batch_larger_than_the_rate_passes_and_is_waited_for_and_who_gives_up_waiting_owes_nothing()
    {
        _cluster = Cluster("messagesPerSecond: 1000", "");
        PublishCost batch = new(1, 1500);
        long begun = Stopwatch.GetTimestamp();
        (await EnterAsync(_gate, _keys[0], batch).WaitAsync(Patience)).Dispose();

        using CancellationTokenSource over = new();
        Task<IDisposable>[] given = [.. Enumerable.Range(0, 20).Select(_ => EnterAsync(_gate, _keys[0], batch, over.Token))];
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(given));
        (await EnterAsync(_gate, _keys[0], batch).WaitAsync(Patience)).Dispose();

        Assert.InRange(Stopwatch.GetElapsedTime(begun).TotalSeconds, 0.5, 15); // 1.4, and 30 if the twenty were charged
    }

    [Theory]
    [InlineData("messagesPerSecond: 1")]
    [InlineData("bytesPerSecond: 1")]
    public async Task The_rate_of_all_is_shared_in_fair_order(string rate)
    {
        _cluster = Cluster("", $"sharing:\n  {rate}\n");
        using CancellationTokenSource over = new();
        Task<IDisposable>[] greedy = [.. Enumerable.Range(0, 60).Select(_ => EnterAsync(0, bytes: 1, over.Token))];
        Task<IDisposable> modest = EnterAsync(1, bytes: 1);

        (await modest.WaitAsync(Patience)).Dispose();
        Assert.InRange(greedy.Count(waiting => waiting.IsCompleted), 1, 40);
        await over.CancelAsync();
    }

    [Fact]
    public async Task A_small_frame_does_not_wait_for_what_a_large_one_took_of_the_rate_of_all_but_many_of_them_do()
    {
        _cluster = Cluster("", "sharing:\n  bytesPerSecond: 1000000\n");
        AdmissionQueue admissions = new(() => _cluster, new AdmissionBound(10_000_000, 10_000_000), new FakeTimeProvider());
        using IDisposable large = await EnterAsync(admissions, _keys[0], new PublishCost(190_000, 1)); // to be paid for 90 ms

        AdmissionQueue.Admission[] small = new AdmissionQueue.Admission[3000];
        for (int i = 0; i < small.Length; i++)
        {
            small[i] = await admissions.AskAsync(_keys[1], new PublishCost(1000, 1), after: null, default);
            Assert.True(i > 0 || small[i].Given.IsCompleted);
        }

        Assert.False(small[^1].Given.IsCompleted);
        Array.ForEach(small, turn => turn.Dispose());
    }

    [Theory]
    [InlineData("", "sharing:\n  bytesPerSecond: 10000\n")]
    [InlineData("bytesPerSecond: 10000", "")]
    public async Task A_question_is_charged_for_what_its_answer_has(string own, string all)
    {
        _cluster = Cluster(own, all);
        PublishCost question = new(250_001, 1, Answer: 250_000); // 25 s of the rate
        foreach (int answer in (int[])[0, 0, 0, 250_000])
        {
            using AdmissionQueue.Admission turn = await _gate.AskAsync(_keys[0], question, after: null, default).AsTask().WaitAsync(Patience);
            await turn.Given.WaitAsync(Patience);
            turn.OnAnswered(answer);
        }

        using CancellationTokenSource over = new();
        Task<IDisposable> next = EnterAsync(0, cancellationToken: over.Token);
        await Task.Delay(100);
        Assert.False(next.IsCompleted);
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => next);
    }

    [Fact]
    public void A_pace_is_kept_over_time_and_a_pause_is_worth_a_tenth_of_a_second()
    {
        RateLimiter pace = default;
        long now = 1_000_000_000;
        long end = now + 10_000_000;
        int taken = 0;
        while (now < end)
        {
            pace.Take(1, 1000, now);
            taken++;
            now += pace.Wait(now);
        }

        Assert.InRange(taken, 10_099, 10_101);
    }

    [Fact]
    public async Task Who_waits_for_the_rate_of_all_goes_on_though_nobody_else_asks_and_no_turn_ends()
    {
        _cluster = Cluster("", "sharing:\n  messagesPerSecond: 50\n");
        AdmissionQueue admissions = new(() => _cluster, new AdmissionBound(1_000_000, 1_000_000), TimeProvider.System);

        await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => EnterAsync(admissions, _keys[0], new PublishCost(1, 1)))).WaitAsync(Patience);
    }

    [Fact]
    public async Task A_small_frame_of_a_call_does_not_overtake_a_large_one_before_it()
    {
        // What is large on average first, so that the last one is small.
        AdmissionQueue admissions = new(() => _cluster, new AdmissionBound(1, 1), TimeProvider.System);
        using IDisposable first = await EnterAsync(admissions, _keys[0], new PublishCost(100_000, 1)), second = await EnterAsync(admissions, _keys[0], new PublishCost(100_000, 1));
        using AdmissionQueue.Admission large = await admissions.AskAsync(_keys[1], new PublishCost(1_500_000, 1), after: null, default);
        using AdmissionQueue.Admission small = await admissions.AskAsync(_keys[1], new PublishCost(1, 1), after: large, default);
        using AdmissionQueue.Admission other = await admissions.AskAsync(_keys[1], new PublishCost(1, 1), after: null, default);

        first.Dispose();
        await other.Given.WaitAsync(Patience);
        Assert.False(small.Given.IsCompleted);
        other.Dispose();
        await large.Given.WaitAsync(Patience);
    }

    [Fact]
    public void One_that_is_alone_gets_all_until_another_asks_and_again_when_it_was_alone_for_a_while()
    {
        AdmissionBound bound = new(1000, 4_000_000);
        bound.OnAsked(_keys[0], 1_000_000);
        bound.OnAsked(_keys[0], 1_000_001);
        Assert.Equal(4_000_000, bound.BytesAt(1_000_002));

        bound.OnAsked(_keys[1], 2_000_000);
        bound.OnAsked(_keys[1], 2_000_001);
        Assert.Equal(1000, bound.BytesAt(11_999_999));
        Assert.Equal(4_000_000, bound.BytesAt(12_000_000));
    }

    [Fact]
    public async Task Few_batches_count_by_what_is_in_them_and_many_by_what_they_cost_too()
    {
        // On the real clock, a pause of a few milliseconds would make the frequent publisher a seldom one again.
        StopClock();

        // Both ask for 20 batches of which nothing is content; those of the one come after so many that it is no longer seldom.
        for (int i = 0; i < 100; i++)
        {
            (await EnterAsync(0, bytes: 1).WaitAsync(Patience)).Dispose();
        }

        using IDisposable first = await EnterAsync(2, 10 * BytesMax), second = await EnterAsync(2, 10 * BytesMax);
        Task<IDisposable>[] often = [.. Enumerable.Range(0, 20).Select(_ => SendAsync(0))];
        Task<IDisposable>[] seldom = [.. Enumerable.Range(0, 20).Select(_ => SendAsync(1))];
        first.Dispose();
        second.Dispose();
        foreach (Task<IDisposable> batch in seldom)
        {
            (await batch.WaitAsync(Patience)).Dispose();
        }

        // The frequent publisher gets only what the last ones left free.
        Assert.InRange(often.Count(batch => batch.IsCompleted), 0, AdmissionBound.BatchesMin);

        Task<IDisposable> SendAsync(int client) => EnterAsync(_gate, _keys[client], new PublishCost(1_000_000, 1, PerBatch: 999_999));
    }

    [Fact]
    public async Task A_call_that_ends_gives_back_the_turns_that_it_waits_for()
    {
        using IDisposable first = await EnterAsync(0), second = await EnterAsync(0);
        using CancellationTokenSource over = new();
        Task call = ReadAsync(1, over.Token, new InquiryFrame(new Topic("news")), new InquiryFrame(new Topic("news")));
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);

        first.Dispose();
        second.Dispose();

        (await EnterAsync(2).WaitAsync(Patience)).Dispose();
    }

    [Fact]
    public async Task A_call_that_a_frame_ends_gives_back_the_turn_of_the_next_one()
    {
        for (int i = 0; i < 2; i++)
        {
            await Assert.ThrowsAsync<RpcException>(() => ReadAsync(1, CancellationToken.None, new MalformedFrame(RejectReason.Malformed), new InquiryFrame(new Topic("news"))));
        }

        (await EnterAsync(2).WaitAsync(Patience)).Dispose();
    }

    [Fact]
    public async Task A_call_asks_ahead_again_when_what_waited_is_dealt_with()
    {
        using CancellationTokenSource over = new();
        ScriptedReplies<IPublishRequest> frames = new();
        for (int i = 0; i < 5; i++)
        {
            frames.Add(Refused(new byte[64 * 1024]));
        }

        Task call = ReadAsync(1, frames, over.Token);
        using IDisposable first = await EnterAsync(0), second = await EnterAsync(0);
        InquiryFrame last = new(new Topic("last"));
        frames.Add(new InquiryFrame(new Topic("waits")));
        frames.Add(new InquiryFrame(new Topic("may always wait")));
        frames.Add(last);

        Assert.True(SpinWait.SpinUntil(() => ReferenceEquals(frames.Current, last), Patience));
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
    }

    [Fact]
    public async Task A_frame_that_is_refused_gives_its_turn_back()
    {
        using CancellationTokenSource over = new();
        Task call = ReadAsync(1, over.Token, Refused(default), Refused(default), Refused(default));

        using IDisposable one = await EnterAsync(0).WaitAsync(Patience), other = await EnterAsync(0).WaitAsync(Patience);

        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
    }

    [Fact]
    public async Task Of_full_batches_a_second_one_of_a_call_waits_too_whatever_lies_between_and_no_third()
    {
        using IDisposable first = await EnterAsync(0), second = await EnterAsync(0);
        using CancellationTokenSource over = new();
        IPublishRequest[] sent = [Batch(1024 * 1024), Batch(100), Batch(1024 * 1024), Batch(100), Batch(1024 * 1024)];
        ScriptedReplies<IPublishRequest> frames = new();
        Array.ForEach(sent, frames.Add);

        Task call = ReadAsync(1, frames, over.Token);

        Assert.Same(sent[2], frames.Current);
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);

        static BatchFrame Batch(int bytes) => new(new SignedBatch(new byte[1], default, new byte[bytes]));
    }

    [Fact]
    public async Task A_large_batch_that_does_not_fit_the_memory_ends_its_call_until_there_is_room_again()
    {
        const int MiB = 1024 * 1024;
        _memory = new WaitingMemory(3 * MiB);
        using IDisposable first = await EnterAsync(0), second = await EnterAsync(0);
        using CancellationTokenSource over = new(), later = new();
        Task waiting = ReadAsync(1, over.Token, Batch(2 * MiB));

        RpcException ended = await Assert.ThrowsAsync<RpcException>(() => ReadAsync(2, later.Token, Batch(2 * MiB)));
        Assert.Equal(StatusCode.Unavailable, ended.StatusCode);

        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        Task again = ReadAsync(2, later.Token, Batch(2 * MiB));
        await later.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => again);

        static BatchFrame Batch(int bytes) => new(new SignedBatch(new byte[1], default, new byte[bytes]));
    }

    [Fact]
    public async Task Whoever_has_much_waiting_on_many_calls_takes_no_other_identity_its_second_full_batch()
    {
        const int MiB = 1024 * 1024;
        using IDisposable first = await EnterAsync(0), second = await EnterAsync(0);
        using CancellationTokenSource over = new();
        Task<IDisposable>[] greedy = [.. Enumerable.Range(0, 32).Select(_ => EnterAsync(0, 2 * MiB, over.Token))];
        IPublishRequest[] sent = [Full(2 * MiB), Full(2 * MiB)];
        ScriptedReplies<IPublishRequest> frames = new();
        Array.ForEach(sent, frames.Add);

        Task call = ReadAsync(1, frames, over.Token);

        Assert.Same(sent[1], frames.Current);
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        await Task.WhenAll(greedy).ContinueWith(_ => { }, TaskScheduler.Default);

        static BatchFrame Full(int bytes) => new(new SignedBatch(new byte[1], default, new byte[bytes]));
    }

    [Fact]
    public async Task D8_many_keys_of_one_organisation_are_one_share()
    {
        PublicKey[] keys = [.. Enumerable.Range(20, 9).Select(KeyOf)];
        _cluster = _cluster.WithOrganisations([new("many", [KeyOf(10)], []), new("one", [KeyOf(11)], [])]);
        _cluster = _cluster.With(new ClusterDirectory(_cluster.Ownership, _cluster.Ownership.Organisations.ToDictionary(
            one => one.Name,
            one => new OrganisationEntries(one, (one.Name == "one" ? keys[..1] : keys[1..]).Select(
                (key, i) => new SignedRecord(new(new DirectoryClient($"c{i}@{one.Name}", key, default), 1), default))))));
        List<(PublicKey Key, AdmissionQueue.Admission Admission)> open = [];
        async Task AskAsync(PublicKey key) =>
            open.Add((key, await _gate.AskAsync(key, new PublishCost(100_000, 1), null, default)));
        foreach (PublicKey key in keys.Concat(keys).Concat(keys))
        {
            await AskAsync(key);
        }

        int ofOne = 0;
        for (int turn = 0; turn < 2000; turn++)
        {
            (PublicKey Key, AdmissionQueue.Admission Admission) given = open.First(one => one.Admission.Given.IsCompleted);
            open.Remove(given);
            await AskAsync(given.Key);
            given.Admission.Dispose();
            ofOne += given.Key == keys[0] ? 1 : 0;
        }

        Assert.InRange(ofOne, 900, 1100);
    }

    private void StopClock() =>
        _gate = new AdmissionQueue(() => _cluster, new AdmissionBound(BytesMax, BytesMax), new FakeTimeProvider());

    /// <summary>A batch of another key than the call's.</summary>
    private BatchFrame Refused(ReadOnlyMemory<byte> body)
    {
        (BodyDescription description, _) = TestStream.Body(ClusterLimits.Default, "of another key");
        StreamHeader header = new(_cluster.Committee.Cluster, _keys[2], new Topic("news"), new Incarnation(1, 2));
        return new BatchFrame(new SignedBatch(BatchStatement.Create(header, Sequence.Zero, Ancestor.None, description).Bytes, default, body));
    }

    /// <summary>A call on which these frames came, and nothing more yet.</summary>
    private Task ReadAsync(int client, CancellationToken cancellationToken, params IPublishRequest[] sent)
    {
        ScriptedReplies<IPublishRequest> frames = new();
        Array.ForEach(sent, frames.Add);
        return ReadAsync(client, frames, cancellationToken);
    }

    private Task ReadAsync(int client, ScriptedReplies<IPublishRequest> frames, CancellationToken cancellationToken)
    {
        Outbox<IPublishReply> outbox = new(1024 * 1024, TimeProvider.System);
        BatchVerifier batches = new(_cluster.Committee.Cluster, _cluster.Limits, Ed25519.Instance);
        PublishValidator validator = new(_cluster, new BatchStore(), batches, Ed25519.Instance, _keys[client], new PendingWriteBacks(), outbox.Post);
        ConnectionLimiter limiter = new(EdgeLimits.Default, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        return new PublishCall(new AuthenticatedCaller(_keys[client], null, limiter), _cluster.Committee, _gate, validator, new CoreMailbox(), outbox, _memory).ReadAllAsync(frames, cancellationToken);
    }

    private Task<IDisposable> EnterAsync(int client, long bytes = BytesMax, CancellationToken cancellationToken = default) =>
        EnterAsync(_gate, _keys[client], new PublishCost(bytes, 1), cancellationToken);

    /// <summary>As a call with one frame.</summary>
    private static async Task<IDisposable> EnterAsync(AdmissionQueue admissions, PublicKey publisher, PublishCost cost, CancellationToken cancellationToken = default)
    {
        AdmissionQueue.Admission turn = await admissions.AskAsync(publisher, cost, after: null, cancellationToken);
        try
        {
            await turn.Given.WaitAsync(cancellationToken);
            return turn;
        }
        catch (OperationCanceledException)
        {
            turn.Dispose();
            throw;
        }
    }

    /// <summary>Three clients of which the first has something to it.</summary>
    private ClusterFile Cluster(string first, string root)
    {
        string yaml = NewCluster.Create(
            "gate",
            new byte[Genesis.NonceLength],
            [.. Enumerable.Range(0, 4).Select(index => new WitnessEntry(new WitnessIndex(index), new Uri($"https://127.0.0.1:{7000 + index}"), KeyOf(index + 10), Sha256.Hash([(byte)index])))],
            [.. Enumerable.Range(0, 3).Select(index => new ClientEntry($"c{index}", _keys[index]))],
            ClusterLimits.Default).ToYaml();
        string key = $"key: \"{_keys[0]}\"\n";
        Assert.Contains(key, yaml, StringComparison.Ordinal);
        return ClusterFile.Parse(yaml.Replace(key, $"{key}    {first}\n", StringComparison.Ordinal) + root, "cluster.yaml");
    }

    private static PublicKey KeyOf(int number)
    {
        byte[] seed = new byte[Ed25519Signer.SeedLength];
        seed[0] = (byte)number;
        using Ed25519Signer signer = new(seed);
        return signer.PublicKey;
    }
}
