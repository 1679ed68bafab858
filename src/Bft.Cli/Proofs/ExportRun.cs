using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Proofs;

/// <summary>Reads a topic up to its end and writes it as an export, with a progress bar.</summary>
internal sealed class ExportRun(Session session, Connection connection, TimeSpan? timeout)
{
    private readonly Dictionary<StreamId, Sequence> _next = []; // bound: the topic's streams
    private long _total;
    private long _skipped;
    private volatile bool _isWriting;

    public long Messages { get; private set; }

    public long Batches { get; private set; }

    public long Bytes { get; private set; }

    /// <exception cref="CommandException">The witnesses fell silent, or retention has made a gap.</exception>
    public async Task WriteAsync(Topic topic, SubscriptionOptions options, Stream output)
    {
        await using Patience patience = new(connection.Watch, timeout, TimeSpan.FromSeconds(60), () => !_isWriting, "no batch arrived", session.Interrupted);
        await using ProgressLine progress = new(
            session, () => $"{Amounts.Bar(Batches, _total - Volatile.Read(ref _skipped))}{Counted.Messages(Messages)}, {Amounts.Size(Bytes)}");
        options = options with { OnSkipped = gap => Interlocked.Add(ref _skipped, (long)(gap.Floor.Value - gap.First.Value)) };
        try
        {
            await using Subscription subscription = await connection.Client.SubscribeAsync(topic, options, patience.Token);
            _total = subscription.End!.Positions.Sum(end => Math.Max(0, (long)end.Value.Next.Value - (long)subscription.Start.PositionOf(end.Key).Next.Value));
            ExportWriter writer = new(output, connection.Cluster.Committee.Cluster, topic);
            await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(patience.Token))
            {
                _isWriting = true;
                Write(writer, batch);
                patience.OnProgress();
                _isWriting = false;
            }

            writer.Complete();
        }
        catch (OperationCanceledException) when (patience.Failure is { } failure)
        {
            throw new CommandException(failure.Code, $"{failure.Message} The export was not completed.");
        }
        catch (OperationCanceledException) when (session.Interrupted.IsCancellationRequested)
        {
            session.Note("Interrupted. The export was not completed.");
            throw;
        }
    }

    private void Write(ExportWriter writer, DeliveredBatch batch)
    {
        if (_next.TryGetValue(batch.Header.Id, out Sequence expected) && batch.Sequence != expected)
        {
            throw new CommandException(
                ExitCode.Invalid,
                $"retention deleted batch {expected} of stream {batch.Header.Id} during the export, so it would have a gap. "
                + "Export again with a later start, such as --since or --tail.");
        }

        _next[batch.Header.Id] = batch.Sequence.Following;
        writer.Write(batch);
        (Messages, Batches, Bytes) = (Messages + batch.Count, Batches + 1, Bytes + batch.BodyLength);
    }
}
