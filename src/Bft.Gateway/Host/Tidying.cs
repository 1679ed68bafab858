namespace Bft.Gateway;

/// <summary>Frees what is idle or has expired, every few seconds.</summary>
internal sealed class Tidying(
    IEnumerable<ServedProtocol> protocols, TopicWriter writer, RetainedStore retained, StateLock stateLock, GatewayOptions options,
    RunLifetime lifetime, Monitoring monitoring, TimeProvider time) : IRunLoop
{
    private static readonly TimeSpan IntervalMax = TimeSpan.FromSeconds(10);

    public async Task RunAsync()
    {
        TimeSpan interval = options.IdleTime < IntervalMax ? options.IdleTime : IntervalMax;
        while (!lifetime.Stopping.IsCancellationRequested)
        {
            await time.PauseAboutAsync(interval, lifetime.Stopping);
            writer.CloseIdle(options.IdleTime);
            monitoring.ReportOmitted();
            using (stateLock.Enter())
            {
                retained.FreeExpired();
            }

            foreach (ServedProtocol served in protocols)
            {
                served.Protocol.Tidy();
            }
        }
    }
}
