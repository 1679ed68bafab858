using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Subscribing;

/// <summary>Passes a topic's messages to the writer, and moves the cursor past those that are written.</summary>
internal sealed class SubscribeRun(Session session, MessageWriter writer, IdleTimeout idleTimeout, SavedReceipts? receipts)
{
    private bool _hasNotedEscapes;

    /// <summary>Returns true when the count or the end is reached, and false after a timeout or a signal.</summary>
    /// <exception cref="ClosedOutputException">Nobody reads the output any more.</exception>
    public async Task<bool> ReadAsync(Connection connection, Topic topic, SubscriptionOptions options, long count)
    {
        try
        {
            await using MessageBus bus = connection.CreateBus();
            await using MessageReader reader = await MessageReader.OpenAsync(
                bus, topic, options, session.Get(SubscribeOptions.Dedupe) ?? 0, idleTimeout.Token);
            NoteStart(reader.Subscription, options);
            await ReadAsync(reader, count);
            return true;
        }
        catch (OperationCanceledException) when (idleTimeout.Token.IsCancellationRequested)
        {
            return idleTimeout.WasUnwanted ? throw new ClosedOutputException() : false;
        }
    }

    private async Task ReadAsync(MessageReader reader, long count)
    {
        try
        {
            // Reading message by message tells the cursor that the rest of the last batch was never seen.
            using CancellationTokenSource reading = CancellationTokenSource.CreateLinkedTokenSource(idleTimeout.Token);
            await using IAsyncEnumerator<Delivery> deliveries = reader.Subscription.GetAsyncEnumerator(reading.Token);
            while (await FlushingAsync(deliveries.MoveNextAsync(), reading))
            {
                Delivery delivery = deliveries.Current;
                await reader.FetchMissingPartsAsync(delivery, idleTimeout.Token);
                if (reader.TryDecode(delivery, out ReceivedMessage? decoded))
                {
                    if (decoded?.Error is { } error && (session.Has(SubscribeOptions.Cursor) || session.Get(SubscribeOptions.Raw)))
                    {
                        writer.Flush();
                        await reader.RequireKeyAsync(delivery, error, idleTimeout.Token);
                        LargeOutput.RequireParts(session, decoded);
                    }

                    writer.Write(ShownMessage.Of(delivery), decoded);
                    receipts?.Add(delivery);
                }
                else
                {
                    receipts?.Skip(delivery);
                }

                if (writer.Count >= count || delivery.Position == delivery.Batch.LastPosition)
                {
                    await CommitAsync(reader);
                }

                if (writer.Count >= count)
                {
                    return;
                }
            }

            await CommitAsync(reader);
        }
        catch (OperationCanceledException) when (!idleTimeout.WasUnwanted && receipts is not { Unwanted: > 0 })
        {
            await CommitAsync(reader);
            throw;
        }
    }

    /// <summary>Waits for the next message, and writes the events that come meanwhile, because no message may follow them.</summary>
    private async ValueTask<bool> FlushingAsync(ValueTask<bool> moving, CancellationTokenSource reading)
    {
        if (moving.IsCompleted)
        {
            return await moving;
        }

        Task<bool> next = moving.AsTask();
        try
        {
            while (await Task.WhenAny(next, writer.EventWaiting) != next)
            {
                writer.Flush();
            }
        }
        catch
        {
            // The enumerator cannot be disposed while it waits.
            await reading.CancelAsync();
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }

        return await next;
    }

    /// <summary>R3: messages are written first and committed afterwards, so a crash in between repeats them.</summary>
    private async Task CommitAsync(MessageReader reader)
    {
        idleTimeout.OnProgress();
        writer.Flush();
        await (receipts?.SaveAsync() ?? Task.CompletedTask);
        await reader.CommitAsync();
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
            string start = options.From == StartFrom.Latest ? "with new messages only"
                : options is { StartAt: null, StartAtPosition: null, Tail: null, Since: null } ? "at the earliest message"
                : $"where {StartOptions.GivenIn(session)!.Name} says";
            string subjects = options.Subjects is null ? "" : " and these subjects";
            session.Note($"The cursor '{options.CursorName}' is new for topic '{subscription.Topic}'{subjects}, so reading starts {start}.");
        }
        else if (options.CursorName is { } name && StartOptions.GivenIn(session) is { } given && session.Get(StartOptions.From) is var from)
        {
            session.Note($"Resuming at the saved position of the cursor '{name}'. {$"{given.Name} {from}".TrimEnd()} applies only to a new cursor.");
        }
    }
}
