using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Subscribing;

/// <summary>Passes a topic's messages to the writer, and moves the cursor past those that are written.</summary>
internal sealed class SubscribeRun(Session session, MessageWriter writer, Patience patience)
{
    private Delivery? _uncommitted;
    private bool _hasNotedEscapes;

    /// <summary>Returns true when the count or the end is reached, and false after a timeout or a signal.</summary>
    /// <exception cref="ClosedOutputException">Nobody reads the output any more.</exception>
    public async Task<bool> ReadAsync(BftClient client, Topic topic, SubscriptionOptions options, long count)
    {
        try
        {
            await using Subscription subscription = await client.SubscribeAsync(topic, options, patience.Token);
            NoteStart(subscription, options);
            await using MessageBus bus = client.CreateBus();
            using ReaderState state = new(bus, topic, options.CursorName, options.Subjects, session.Get(SubscribeOptions.Dedupe) ?? 0);
            await ReadAsync(subscription, state, count);
            return true;
        }
        catch (OperationCanceledException) when (patience.Token.IsCancellationRequested)
        {
            return patience.WasUnwanted ? throw new ClosedOutputException() : false;
        }
    }

    private async Task ReadAsync(Subscription subscription, ReaderState state, long count)
    {
        try
        {
            // Reading message by message tells the cursor that the rest of the last batch was never seen.
            await foreach (Delivery delivery in subscription.WithCancellation(patience.Token))
            {
                Write(delivery, state);
                _uncommitted = delivery;
                if (writer.Count >= count || delivery.Position == delivery.Batch.LastPosition)
                {
                    await CommitAsync(subscription, state);
                }

                if (writer.Count >= count)
                {
                    return;
                }
            }

            await CommitAsync(subscription, state);
        }
        catch (OperationCanceledException) when (!patience.WasUnwanted)
        {
            await CommitAsync(subscription, state);
            throw;
        }
    }

    private void Write(in Delivery delivery, ReaderState state)
    {
        // A message with a malformed reserved header is shown as it is.
        if (!state.Affects(delivery) || Envelope.Read(delivery.Message, out _) is not null)
        {
            writer.Write(ShownMessage.Of(delivery));
        }
        else if (state.Next(delivery) is { } message)
        {
            writer.Write(ShownMessage.Of(delivery), message);
            state.OnDone(message);
        }
    }

    /// <summary>R3: messages are written first and committed afterwards, so a crash in between repeats them.</summary>
    private async Task CommitAsync(Subscription subscription, ReaderState state)
    {
        patience.OnProgress();
        writer.Flush();
        if (_uncommitted is { } last)
        {
            _uncommitted = null;
            await state.CommitAsync(subscription, last.CommitPoint);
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
            string start = options.From == StartFrom.Latest ? "with new messages only"
                : options is { StartAt: null, Tail: null, Since: null } ? "at the earliest message"
                : $"where {StartOptions.GivenIn(session)!.Name} says";
            string subjects = options.Subjects is null ? "" : " and these subjects";
            session.Note($"The cursor '{options.CursorName}' is new for topic '{subscription.Topic}'{subjects}, so reading starts {start}.");
        }
        else if (options.CursorName is { } name && StartOptions.GivenIn(session) is { } given && session.Get(StartOptions.From) is var from and not StartOptions.AtCursor)
        {
            session.Note($"Resuming at the saved position of the cursor '{name}'. {$"{given.Name} {from}".TrimEnd()} applies only to a new cursor.");
        }
    }
}
