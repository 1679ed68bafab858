using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Grpc.Core;

namespace Bft.Node.Tests.Hosting;

/// <summary>How calls end that do not end by themselves.</summary>
public sealed class NodeLifetimeTests : IDisposable
{
    private readonly StringWriter _log = new();
    private readonly NodeLifetime _lifetime;

    public NodeLifetimeTests() => _lifetime = new NodeLifetime(new NodeLog(_log, new WitnessIndex(2)), TimeProvider.System);

    public void Dispose() => _lifetime.Dispose();

    [Fact]
    public async Task What_ends_beside_the_calls_is_logged_with_its_defect_until_the_witness_stops()
    {
        await _lifetime.SeenAsync(Task.CompletedTask);
        Assert.Empty(_log.ToString());
        await _lifetime.SeenAsync(Task.FromException(new InvalidOperationException("the links are gone")));
        Assert.Contains("the links are gone", _log.ToString(), StringComparison.Ordinal);

        await _lifetime.StopAsync();
        await Assert.ThrowsAsync<InvalidOperationException>(() => _lifetime.SeenAsync(Task.FromException(new InvalidOperationException("late"))));
        Assert.DoesNotContain("late", _log.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_new_cluster_file_ends_the_calls_that_are_open_and_a_stop_the_later_ones_too()
    {
        Task<Status> before = EndOf(over => Task.Delay(Timeout.Infinite, over));
        _lifetime.EndCalls();
        Assert.Equal((StatusCode.Unavailable, "The witness reloaded cluster.yaml. Open the call again."), Parts(await before));

        Task<Status> after = EndOf(over => Task.Delay(Timeout.Infinite, over));
        Assert.False(after.IsCompleted);
        await _lifetime.StopAsync();
        Assert.Equal((StatusCode.Unavailable, "The witness is shutting down. Use another witness."), Parts(await after));
    }

    [Fact]
    public async Task A_defect_ends_the_call_that_met_it_and_is_told_to_the_log_alone()
    {
        Status end = await EndOf(_ => throw new InvalidOperationException("odd"));

        Assert.Equal(StatusCode.Internal, end.StatusCode);
        Assert.DoesNotContain("odd", end.Detail, StringComparison.Ordinal);
        Assert.Contains("odd", _log.ToString(), StringComparison.Ordinal);
    }

    private static (StatusCode Code, string Detail) Parts(Status status) => (status.StatusCode, status.Detail);

    private async Task<Status> EndOf(Func<CancellationToken, Task> call) =>
        (await Assert.ThrowsAsync<RpcException>(() => _lifetime.RunCallAsync(call, CancellationToken.None).WaitAsync(LocalCluster.Patience))).Status;
}
