using System.Net;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Bft.Node.Tests.Server;

/// <summary>The end of a call: its place is free when its response is read, or given up.</summary>
public sealed class CallAdmissionTests
{
    private readonly ConnectionLimiter _limiter = new(EdgeLimits.Default with { CallsMax = 1 }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
    private readonly DefaultConnectionContext _connection = new() { RemoteEndPoint = new IPEndPoint(IPAddress.Loopback, 1) };
    private bool _isSessionOver;

    public CallAdmissionTests() => _ = _limiter.ServeAsync(_connection, _ => new TaskCompletionSource().Task);

    [Fact]
    public async Task A_call_keeps_its_place_and_its_keys_until_its_response_is_read()
    {
        Response response = new();
        Task serving = ServeAsync(response, TimeSpan.FromHours(1));
        Response next = new();
        await ServeAsync(next, TimeSpan.FromHours(1));
        Assert.Equal("8", next.Status); // RESOURCE_EXHAUSTED
        Assert.False(_isSessionOver);

        response.Read.SetResult();
        await serving.WaitAsync(LocalCluster.Patience);

        Assert.True(_isSessionOver);
        Assert.False(response.IsAborted);
        next.Read.SetResult();
        await ServeAsync(next, TimeSpan.FromHours(1));
        Assert.Equal("0", next.Status);
    }

    [Fact]
    public async Task A_response_that_nobody_reads_is_given_up_after_a_while()
    {
        Response response = new();

        await ServeAsync(response, TimeSpan.FromMilliseconds(1)).WaitAsync(LocalCluster.Patience);

        Assert.True(response.IsAborted);
        Assert.True(_isSessionOver);
    }

    /// <summary>Who tries again and again while there is no place would else be thrown out for what it sent.</summary>
    [Fact]
    public async Task What_came_with_a_call_that_is_refused_counts_no_more()
    {
        Task serving = ServeAsync(new Response(), TimeSpan.FromHours(1));
        Response refused = new() { StreamId = 3 };
        _connection.Features.Get<ConnectionState>()!.OnBody(refused.StreamId, 40);
        Assert.Equal(40, _limiter.UnreadBytes);

        await ServeAsync(refused, TimeSpan.FromHours(1));

        Assert.False(serving.IsCompleted);
        Assert.Equal("8", refused.Status);
        Assert.Equal(0, _limiter.UnreadBytes);
    }

    private async Task ServeAsync(Response response, TimeSpan lastReadingTime)
    {
        DefaultHttpContext http = new();
        http.Features.Set(_connection.Features.Get<ConnectionState>());
        http.Features.Set<IHttp2StreamIdFeature>(response);
        http.Features.Set<IHttpResponseBodyFeature>(response);
        http.Features.Set<IHttpRequestLifetimeFeature>(response);
        await new CallAdmission(_limiter, lastReadingTime).ServeAsync(http, served =>
        {
            served.Features.GetRequiredFeature<BodyReader>().OnOver = () => _isSessionOver = true;
            served.Response.Headers["grpc-status"] = "0";
            return Task.CompletedTask;
        });
        response.Status = http.Response.Headers["grpc-status"];
    }

    private sealed class Response() : StreamResponseBodyFeature(Stream.Null), IHttp2StreamIdFeature, IHttpRequestLifetimeFeature
    {
        public TaskCompletionSource Read { get; } = new();

        public string? Status { get; set; }

        public bool IsAborted { get; private set; }

        public int StreamId { get; init; } = 1;

        public CancellationToken RequestAborted { get; set; }

        public override Task CompleteAsync() => Read.Task;

        public void Abort() => IsAborted = true;
    }
}
