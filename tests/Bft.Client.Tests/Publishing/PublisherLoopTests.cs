using System.Diagnostics;
using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Publishing;

/// <summary>The loop around the driver. Its witnesses are never dialled: they answer what the test says.</summary>
public sealed class PublisherLoopTests : IAsyncDisposable
{
    private static readonly Topic Topic = new("orders");

    private readonly LocalCluster _cluster = new();
    private readonly WitnessConnection[] _connections;
    private readonly MemoryShare _memory = new PublishMemory(1024 * 1024).Join();
    private readonly BatchFiller _filler;
    private readonly List<ClientNotice> _notices = []; // of the loop's task

    public PublisherLoopTests()
    {
        _filler = new BatchFiller(_cluster.File.Limits, Client.PublisherOptions.Default, _memory);
        _connections = [.. _cluster.File.Witnesses.Select(witness => new WitnessConnection(witness, _cluster.File.Limits, TimeSpan.FromSeconds(5), _ => { }))];
    }

    public ValueTask DisposeAsync()
    {
        Array.ForEach(_connections, connection => connection.Dispose());
        return _cluster.DisposeAsync();
    }

    [Fact]
    public async Task Who_waits_for_a_batch_in_flight_is_told_when_the_publisher_is_closed_and_whoever_comes_later_too()
    {
        using CancellationTokenSource ending = new();
        PublisherLoop loop = NewLoop(journal: null);
        Task running = await StartAsync(loop, ending.Token);
        PublishTicket ticket = Add();
        loop.Wake();
        while (await InFlightAsync(loop) == 0)
        {
            // The loop takes it between two inputs.
        }

        await ending.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);

        PublisherClosedException closed = await Assert.ThrowsAsync<PublisherClosedException>(() => ticket.Certified.WaitAsync(LocalCluster.Patience));
        Assert.Contains("no journal holds it", closed.Message, StringComparison.Ordinal);
        Assert.Contains("Send it again", Assert.Throws<PublisherClosedException>(() => Add()).Message, StringComparison.Ordinal);
    }

    /// <summary>With a journal what was signed goes on with the next start, and what was not is lost: whoever waits has to know which.</summary>
    [Fact]
    public async Task What_the_journal_holds_and_what_never_left_is_told_apart_when_the_publisher_is_closed()
    {
        using TemporaryFolder data = new();
        Directory.CreateDirectory(data.Path);
        using PublisherJournal journal = PublisherJournal.Open(FileDisk.At(data.Path), new JournalId(7));
        using CancellationTokenSource ending = new();
        PublisherLoop loop = NewLoop(journal);
        Task running = await StartAsync(loop, ending.Token);
        PublishTicket signed = Add();
        for (int batch = 1; batch <= _filler.PipelineDepth; batch++)
        {
            loop.Wake();
            while (await InFlightAsync(loop) < batch)
            {
                // The loop takes it between two inputs.
            }

            Add();
        }

        PublishTicket unsigned = Add();
        await ending.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);

        Assert.True((await Assert.ThrowsAsync<PublisherClosedException>(() => signed.Certified)).IsKept);
        Assert.False((await Assert.ThrowsAsync<PublisherClosedException>(() => unsigned.Certified)).IsKept);
    }

    [Fact]
    public async Task A_batch_that_is_not_full_leaves_20_ms_after_the_last_though_nobody_certifies_it_until_so_many_are_in_flight()
    {
        using CancellationTokenSource ending = new();
        PublisherLoop loop = NewLoop(journal: null);
        Task running = await StartAsync(loop, ending.Token);
        long began = Stopwatch.GetTimestamp();
        for (int batch = 1; batch <= _filler.PipelineDepth; batch++)
        {
            Add();
            loop.Wake();
            while (await InFlightAsync(loop) < batch)
            {
                Assert.True(Stopwatch.GetElapsedTime(began) < LocalCluster.Patience);
            }

            Assert.InRange(Stopwatch.GetElapsedTime(began), (batch - 1) * Client.PublisherOptions.BatchSpacing, TimeSpan.MaxValue);
        }

        PublishTicket late = Add();
        loop.Wake();
        await Task.Delay(5 * Client.PublisherOptions.BatchSpacing);
        Assert.Equal(_filler.PipelineDepth, await InFlightAsync(loop));

        await ending.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);
        await Assert.ThrowsAsync<PublisherClosedException>(() => late.Certified.WaitAsync(LocalCluster.Patience));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(300_000)] // flushed by another thread
    public async Task P2_a_disk_that_refuses_ends_it_and_whoever_waits_is_told(int length)
    {
        using TemporaryFolder data = new();
        Directory.CreateDirectory(data.Path);
        using TestDisk disk = new(data.Path);
        using PublisherJournal journal = PublisherJournal.Open(disk, new JournalId(7));
        PublisherLoop loop = NewLoop(journal);
        Task running = await StartAsync(loop, CancellationToken.None);

        disk.IsBroken = true;
        PublishTicket ticket = Add(length);
        loop.Wake();

        await Assert.ThrowsAsync<PublisherJournalException>(() => ticket.Certified.WaitAsync(LocalCluster.Patience));
        await running.WaitAsync(LocalCluster.Patience);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void P5_a_certified_batch_gives_its_body_back_unless_a_receipt_may_be_asked_for(bool isBodyKept)
    {
        using TestCluster cluster = new();
        VerifiedBatch batch = SharedBodies.Owned(cluster, cluster.Stream().Append());
        int over = 0;

        ((IPublisherOutputs)NewLoop(journal: null)).Covered(new CoveredBatch(batch, cluster.Certify(batch.Reference)), new([batch.Statement]), new PendingBatch(_ => over++) { IsBodyKept = isBodyKept });

        Assert.Equal(!isBodyKept, SharedBodies.IsGivenBack((SharedBody)batch.BodyOwner!));
        Assert.Equal(1, over);
    }

    [Fact]
    public void P5_what_a_witness_shows_in_its_tip_is_not_sent_to_it_any_more()
    {
        using TestCluster cluster = new();
        VerifiedBatch batch = SharedBodies.Owned(cluster, cluster.Stream().Append());
        SharedBody body = (SharedBody)batch.BodyOwner!;
        PublisherLoop loop = NewLoop(journal: null);
        loop.Links[1].Queue.Open();
        loop.Links[1].Queue.Add(new BatchFrame(new SignedBatch(default, default, batch.Body, body)), batch.Reference.Slot, _ => false);
        body.Dispose();
        Assert.False(SharedBodies.IsGivenBack(body));

        ((IPublisherOutputs)loop).Shown(new WitnessIndex(1), batch.Reference.Slot);

        Assert.True(SharedBodies.IsGivenBack(body));
    }

    [Fact]
    public async Task P3_what_waits_behind_a_flush_when_the_publisher_is_closed_is_kept_too()
    {
        using TemporaryFolder data = new();
        Directory.CreateDirectory(data.Path);
        using TestDisk disk = new(data.Path);
        PublishTicket[] tickets = new PublishTicket[2];
        using (PublisherJournal journal = PublisherJournal.Open(disk, new JournalId(7)))
        {
            using CancellationTokenSource ending = new();
            PublisherLoop loop = NewLoop(journal);
            Task running = await StartAsync(loop, ending.Token);
            disk.Hold();
            for (int batch = 0; batch < tickets.Length; batch++)
            {
                tickets[batch] = Add(300_000); // flushed by another thread
                loop.Wake();
                while (await InFlightAsync(loop) <= batch)
                {
                    // The loop takes it between two inputs.
                }
            }

            await disk.Held;
            await ending.CancelAsync();
            disk.Release();
            await running.WaitAsync(LocalCluster.Patience);
        }

        foreach (PublishTicket ticket in tickets)
        {
            Assert.True((await Assert.ThrowsAsync<PublisherClosedException>(() => ticket.Certified)).IsKept);
        }

        using PublisherJournal next = PublisherJournal.Open(disk, new JournalId(7));
        AckVerifier acks = new(_cluster.Committee, Ed25519.Instance, 1);
        BatchVerifier batches = new(_cluster.Committee.Cluster, _cluster.File.Limits, Ed25519.Instance);
        StreamHeader header = new(_cluster.Committee.Cluster, _cluster.Publisher.PublicKey, Topic, next.Found.Incarnation!.Value);
        Assert.Equal(tickets.Length, next.Found.TryRestore(next, header, batches, acks)!.Uncovered.Count);
    }

    /// <summary>Whoever is told that it is kept does not send it again, and who is not would publish it twice.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(300_000)] // flushed by another thread
    public async Task P3_what_left_is_called_kept_though_the_disk_refuses_at_the_end(int length)
    {
        using TemporaryFolder data = new();
        Directory.CreateDirectory(data.Path);
        using TestDisk disk = new(data.Path);
        using PublisherJournal journal = PublisherJournal.Open(disk, new JournalId(7));
        using CancellationTokenSource ending = new();
        PublisherLoop loop = NewLoop(journal);
        loop.Links[0].Queue.Open();
        Task running = await StartAsync(loop, ending.Token);
        PublishTicket ticket = Add(length);
        loop.Wake();
        while ((await loop.Links[0].Queue.TakeAsync(CancellationToken.None).AsTask().WaitAsync(LocalCluster.Patience)).Frame is not BatchFrame)
        {
            // It asks first (P7). Once the batch leaves no commit is under way (P2).
        }

        disk.IsBroken = true;
        await ending.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);

        Assert.True((await Assert.ThrowsAsync<PublisherClosedException>(() => ticket.Certified)).IsKept);
        Assert.Single(_notices.OfType<JournalTrouble>());
    }

    private PublisherLoop NewLoop(PublisherJournal? journal)
    {
        SessionOpener session = new(_cluster.Committee.Cluster, _cluster.Publisher);
        PublisherLoop loop = new(_cluster.Committee, _cluster.Publisher, Topic, _filler, journal, _notices.Add);
        loop.Links = [.. _connections.Select(connection => new PublisherLink(connection, session, loop, new SendQueue(1024, _memory), _ => { }, _ => { }))];
        return loop;
    }

    /// <summary>Runs it until n − f witnesses have answered (P7).</summary>
    private async Task<Task> StartAsync(PublisherLoop loop, CancellationToken ending)
    {
        Task running = Task.Run(() => loop.RunAsync(ending), CancellationToken.None);
        for (int witness = 0; witness < _cluster.Committee.Size.Responsive; witness++)
        {
            WitnessIndex from = new(witness);
            await loop.PostAsync(
                driver =>
                {
                    driver.OnConnected(from);
                    driver.OnFrame(from, new StandingFrame(Topic, [], []));
                },
                CancellationToken.None);
        }

        return running;
    }

    private PublishTicket Add(int length = 1)
    {
        Assert.NotEqual(AddOutcome.NoRoom, _filler.TryAdd(new Message(new byte[length]), keepBody: false, out PublishTicket ticket));
        return ticket;
    }

    private static async Task<int> InFlightAsync(PublisherLoop loop)
    {
        TaskCompletionSource<int> answer = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await loop.PostAsync(driver => answer.SetResult(driver.InFlight), CancellationToken.None);
        return await answer.Task.WaitAsync(LocalCluster.Patience);
    }

    [Fact]
    public async Task Whoever_waits_for_a_batch_that_the_key_does_not_sign_is_told()
    {
        SessionOpener session = new(_cluster.Committee.Cluster, _cluster.Publisher);
        PublisherLoop loop = new(_cluster.Committee, new AbsentKey(_cluster.Publisher.PublicKey), Topic, _filler, null, _ => { });
        loop.Links = [.. _connections.Select(connection => new PublisherLink(connection, session, loop, new SendQueue(1024, _memory), _ => { }, _ => { }))];
        Task running = await StartAsync(loop, CancellationToken.None);
        PublishTicket ticket = Add();
        loop.Wake();

        await Assert.ThrowsAsync<IOException>(() => ticket.Certified.WaitAsync(LocalCluster.Patience));
        await running.WaitAsync(LocalCluster.Patience);
    }

    private sealed class AbsentKey(PublicKey key) : ISigner
    {
        public PublicKey PublicKey => key;

        public Signature Sign(ReadOnlySpan<byte> statement) => throw new IOException("The key is elsewhere.");
    }
}
