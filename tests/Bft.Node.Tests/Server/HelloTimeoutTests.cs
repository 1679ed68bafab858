using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Wire.Dialing;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Node.Tests.Server;

public sealed class HelloTimeoutTests
{
    [Theory]
    [InlineData(true, 100_000, 0, 6)]
    [InlineData(true, 0, 100_000, 6)]
    [InlineData(true, 1_000, 1_000, 1)]
    [InlineData(false, 100_000, 0, 1)]
    public async Task A_hello_may_be_late_only_behind_the_data_of_an_authenticated_client(bool isKnown, int sent, int received, int periods)
    {
        FakeTimeProvider time = new();
        ConnectionLimiter limiter = new(EdgeLimits.Default, new NodeLog(TextWriter.Null, new WitnessIndex(0)), time);
        await using DefaultConnectionContext connection = new();
        ConnectionState state = new(limiter, connection, EdgeLimits.Default);
        if (isKnown)
        {
            state.Owner = new PublicKey(new byte[PublicKey.Length]);
        }

        await using Stream line = state.Traffic.Count(Stream.Null);
        using ProgressTimeout timeout = state.NewHelloTimeout(CancellationToken.None);

        int passed = 0;
        for (; !timeout.Token.IsCancellationRequested && passed < 100; passed++)
        {
            await line.WriteAsync(new byte[sent]);
            state.OnBody(stream: 1, received);
            time.Advance(EdgeLimits.Default.HelloTimeout);
        }

        Assert.Equal(periods, passed);
    }
}
