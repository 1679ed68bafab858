using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Subscribing;

/// <summary>Passes a topic's messages to the writer, and moves the cursor past those that are written.</summary>
internal sealed class SubscribeRun(Session session, MessageWriter writer, Patience patience)
{
    private Delivery? _uncommitted;
    private bool _hasNotedEscapes;

    /// <summary>Returns true when the count is reached, and false after a timeout or a signal.</summary>
    /// <exception cref="ClosedOutputException">Nobody reads the output any more.</exception>
    public async Task<bool> ReadAsync(BftClient client, Topic topic, SubscriptionOptions options, long count)
    {
        try
        {
            await using Subscription subscription = await client.SubscribeAsync(topic, options, patience.Token);
            NoteStart(subscription, options);
            await ReadAsync(subscription, count);
            return true;
        }
        catch (OperationCanceledException) when (patience.Token.IsCancellationRequested)
        {
            return patience.WasUnwanted ? throw new ClosedOutputException() : false;
        }
    }

    private async Task ReadAsync(Subscription subscription, long count)
    {
        try
        {
            // Reading message by message tells the cursor that the rest of the last batch was never seen.
            await foreach (Delivery delivery in subscription.WithCancellation(patience.Token))
            {
                writer.Write(delivery);
                _uncommitted = delivery;
                if (writer.Count >= count || delivery.Position == delivery.Batch.Count - 1)
                {
                    await CommitAsync(subscription);
                }

                if (writer.Count >= count)
                {
                    return;
                }
            }
        }
        catch (OperationCanceledException) when (!patience.WasUnwanted)
        {
            await CommitAsync(subscription);
            throw;
        }
    }

    /// <summary>R3: messages are written first and committed afterwards, so a crash in between repeats them.</summary>
    private async Task CommitAsync(Subscription subscription)
    {
        patience.OnProgress();
        writer.Flush();
        if (_uncommitted is { } last)
        {
            _uncommitted = null;
            await subscription.CommitAsync(last, CancellationToken.None);
        }

        if (writer.HasEscapedRaw && !_hasNotedEscapes)
        {
            _hasNotedEscapes = true;
            session.Note("The output is a terminal, so control characters are escaped. A pipe or a file gets the exact bytes.");
        }
    }

    private void NoteStart(Subscription subscription, SubscriptionOptions options)
    {
        if (subscription.IsNewCursor)
        {
            string start = options.From == StartFrom.Latest ? "with new messages only" : "at the earliest message";
            session.Note($"The cursor '{options.CursorName}' is new for topic '{subscription.Topic}', so reading starts {start}.");
        }
        else if (options.CursorName is { } name && session.Has(SubscribeOptions.From)
            && session.Get(SubscribeOptions.From) is var from and not SubscribeOptions.AtCursor)
        {
            session.Note($"Resuming at the saved position of the cursor '{name}'. --from {from} applies only to a new cursor.");
        }
    }
}
