using System.Buffers.Binary;
using Bft.Bench.Load;

namespace Bft.Bench.Peers;

/// <summary>BFT-SMaRt with four replicas: a message is an ordered request, acked when two replicas have replied.</summary>
/// <remarks>It has no consumers, so ours believes one replica. Its client is Java, a process beside the replicas and counted with them.</remarks>
internal sealed class SmartContender : TalliedContender
{
    private const int BufferBytes = 64 * 1024;

    private readonly SmartParties _parties;
    private readonly List<Task> _readers = [];
    private Stream _publishing = Stream.Null;

    private SmartContender(SmartBuild build, bool isFlushed, Payloads payloads)
        : base(payloads) => _parties = new SmartParties(build, isFlushed, payloads.Size);

    public override IReadOnlyCollection<int> Servers => [.. _parties.Ids];

    /// <summary>A batch that is being ordered and the next. It has no way to hold a client back: more would only wait in the replicas' lists.</summary>
    protected override int WindowMax => 2 * SmartParties.BatchMax;

    public static Task<IContender> StartAsync(SmartBuild build, bool isFlushed, Payloads payloads, CancellationToken cancellationToken) =>
        OpenedAsync(new SmartContender(build, isFlushed, payloads), cancellationToken);

    public override async ValueTask DisposeAsync()
    {
        await _parties.DisposeAsync();
        await Task.WhenAll(_readers);
    }

    protected override async Task OpenAsync(CancellationToken cancellationToken)
    {
        await _parties.StartAsync(cancellationToken);
        _publishing = new BufferedStream(_parties.Publishing, BufferBytes);
        _readers.Add(ReadAsync("client", _parties.Publishing, sizeof(long), count => Tally.OnAcked(BinaryPrimitives.ReadInt64BigEndian(count))));
        _readers.Add(ReadAsync("delivering replica", _parties.Deliveries, Payload.Length, Tally.OnDelivered));
    }

    protected override ValueTask PublishAsync(long number)
    {
        _publishing.Write(Payload);
        return ValueTask.CompletedTask;
    }

    protected override void Flush() => _publishing.Flush();

    private Task ReadAsync(string party, Stream connection, int recordBytes, Action<ReadOnlySpan<byte>> onRecord) => Task.Factory.StartNew(
        () =>
        {
            byte[] record = new byte[recordBytes];
            try
            {
                using BufferedStream records = new(connection, BufferBytes);
                while (true)
                {
                    records.ReadExactly(record);
                    onRecord(record);
                }
            }
            catch (Exception error) when (error is IOException or ObjectDisposedException)
            {
                Tally.Fail(new PeerFailedException($"The BFT-SMaRt {party} exited unexpectedly."));
            }
        },
        CancellationToken.None,
        TaskCreationOptions.LongRunning,
        TaskScheduler.Default);
}
