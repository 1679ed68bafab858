using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Wire;

namespace Bft.Node.Tests.Core;

public sealed class CoreMailboxTests
{
    [Fact]
    public async Task C3_of_inputs_that_bring_no_bytes_only_so_many_are_under_way_too()
    {
        CoreMailbox core = new();
        ByteBudget budget = new(1024);
        Task[] posted = [.. Enumerable.Range(0, 3).Select(_ => core.PostAsync(new PeerConnectedInput(new WitnessIndex(1)), budget, CancellationToken.None).AsTask())];
        Assert.Equal([true, true, false], posted.Select(post => post.IsCompleted));

        List<CoreInput> inputs = [];
        core.Take(ref inputs, 0, out _);
        inputs.ForEach(input => input.Free());

        await Task.WhenAll(posted).WaitAsync(LocalCluster.Patience);
    }

    /// <summary>Else whatever comes waits for the next tick, twenty milliseconds at each step of a publisher's way.</summary>
    [Fact]
    public void What_is_posted_wakes_the_core_and_the_wish_to_stop_does_too()
    {
        CoreMailbox core = new();
        Wakes(() => core.Post(new PeerConnectedInput(new WitnessIndex(1))));
        Wakes(core.Stop);

        void Wakes(Action post)
        {
            List<CoreInput> inputs = [];
            Thread waiting = new(() => core.Take(ref inputs, int.MaxValue, out _)) { IsBackground = true };
            waiting.Start();
            Assert.True(SpinWait.SpinUntil(() => waiting.ThreadState.HasFlag(ThreadState.WaitSleepJoin), LocalCluster.Patience));
            post();
            Assert.True(waiting.Join(LocalCluster.Patience));
        }
    }
}
