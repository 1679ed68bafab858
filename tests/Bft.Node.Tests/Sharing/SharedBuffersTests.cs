using Bft.Wire.Frames;
using Grpc.Core;
using static Bft.Node.Tests.Sharing.TwoOrganisations;

namespace Bft.Node.Tests.Sharing;

public sealed class SharedBuffersTests
{
    private const int MiB = 1024 * 1024;

    private readonly SharedLimit _limit = new(Shared, 12 * MiB, "memory");

    [Fact]
    public void D8_one_organisation_alone_has_no_share()
    {
        Parties one = new(() => Cluster.WithOrganisations([Cluster.Directory.Organisations[0]]));
        Assert.Null(new SharedLimit(one, 1, "memory").ShareOf(GreedyAdmins[0]));
    }

    [Fact]
    public void D8_waiting_batches_of_many_keys_end_only_their_own_organisations_calls()
    {
        WaitingMemory[] greedy = [.. Greedy.Select(key => new WaitingMemory(12 * MiB, _limit.ShareOf(key)))];
        Exception?[] ends = [.. greedy.Select(memory => Record.Exception(() => memory.Take(MiB)))];

        Assert.Equal(7, ends.Count(end => end is null));
        Assert.Contains("share of the clients of greedy", Assert.IsType<RpcException>(ends[^1]).Message, StringComparison.Ordinal);
        greedy[0].Free(MiB);
        greedy[^1].Take(MiB);
        new WaitingMemory(12 * MiB, _limit.ShareOf(Acme)).Take(4 * MiB);
        new WaitingMemory(12 * MiB, _limit.ShareOf(GreedyAdmins[0])).Take(MiB);
    }

    [Fact]
    public void D8_the_outboxes_of_many_keys_hold_one_share()
    {
        PublisherCalls calls = new(EdgeLimits.Default, TimeProvider.System) { Replies = _limit };
        Outbox<IPublishReply>[] outboxes = [.. Greedy.Append(Acme).Select(calls.NewOutbox<IPublishReply>)];
        foreach (Outbox<IPublishReply> outbox in outboxes)
        {
            outbox.Post(new HeartbeatFrame(), MiB);
        }

        Assert.Equal(7, outboxes[..^1].Count(outbox => !outbox.Over.IsCancellationRequested));
        Assert.False(outboxes[^1].Over.IsCancellationRequested);
        outboxes[0].Close();
        Assert.Equal(6 * MiB, _limit.ShareOf(Greedy[0])!.Used);
    }

    [Fact]
    public void D8_slow_readers_with_many_keys_hold_one_share_and_go_before_a_larger_key_of_another_organisation()
    {
        EdgeLimits limits = EdgeLimits.Default with { UnsentBytesMax = 5 * MiB };
        SlowReaders slow = new(limits, TimeProvider.System) { Parties = Shared, Replies = _limit };
        using SlowReaders.Wait acme = slow.Begin(Acme, 3 * MiB / 2);
        SlowReaders.Wait[] greedy = [.. Greedy.Select(key => slow.Begin(key, MiB))];
        Assert.Equal(greedy[..7], greedy.Where(wait => !wait.Ended.IsCompleted));

        slow.Relieve(TimeProvider.System.MonotonicMs + 1000);
        Assert.Equal(2, greedy.Count(wait => !wait.Ended.IsCompleted));
        Assert.False(acme.Ended.IsCompleted);
        foreach (SlowReaders.Wait wait in greedy)
        {
            wait.Dispose();
        }

        Assert.Equal(0, _limit.ShareOf(Greedy[0])!.Used);
    }
}
