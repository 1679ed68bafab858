using Bft.Node.Tests.Support;
using Grpc.Core;
using Grpc.Health.V1;
using static Grpc.Health.V1.HealthCheckResponse.Types;
using HealthClient = Grpc.Health.V1.Health.HealthClient;

namespace Bft.Node.Tests.Diagnostics;

public sealed class HealthServiceTests : IAsyncLifetime
{
    private readonly HealthService _health = new();
    private GrpcHost _host = null!;
    private HealthClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await GrpcHost.StartAsync(_health);
        _client = new HealthClient(_host.Channel);
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Check_answers_what_the_host_set()
    {
        _health.SetStatus("", ServingStatus.Serving);
        _health.SetStatus("a", ServingStatus.NotServing);

        Assert.Equal(ServingStatus.Serving, (await _client.CheckAsync(new HealthCheckRequest())).Status);
        Assert.Equal(ServingStatus.NotServing, (await _client.CheckAsync(new HealthCheckRequest { Service = "a" })).Status);
        RpcException e = await GrpcHost.FailureOf(_client.CheckAsync(new HealthCheckRequest { Service = "b" }).ResponseAsync);
        Assert.Equal(StatusCode.NotFound, e.StatusCode);
    }

    [Fact]
    public async Task Watch_tells_each_change_and_the_end()
    {
        using AsyncServerStreamingCall<HealthCheckResponse> call = _client.Watch(new HealthCheckRequest { Service = "a" });
        Assert.Equal(ServingStatus.ServiceUnknown, await Next(call));

        _health.SetStatus("a", ServingStatus.Serving);
        Assert.Equal(ServingStatus.Serving, await Next(call));

        _health.SetStatus("a", ServingStatus.Serving);
        _health.SetStatus("other", ServingStatus.NotServing);
        _health.SetStatus("a", ServingStatus.NotServing);
        Assert.Equal(ServingStatus.NotServing, await Next(call));

        _health.SetStatus("a", ServingStatus.Serving);
        Assert.Equal(ServingStatus.Serving, await Next(call));
        _health.OnStopping();
        Assert.Equal(ServingStatus.NotServing, await Next(call));
        Assert.Equal(StatusCode.Unavailable, (await GrpcHost.FailureOf(call.ResponseStream.MoveNext())).StatusCode);
    }

    private static async Task<ServingStatus> Next(AsyncServerStreamingCall<HealthCheckResponse> call)
    {
        Assert.True(await call.ResponseStream.MoveNext().WaitAsync(LocalCluster.Patience));
        return call.ResponseStream.Current.Status;
    }
}
