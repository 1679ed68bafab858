using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Writes jobs for a group, and waits while too many of them are not acknowledged. One task writes at a time.</summary>
/// <remarks>The bound is for this writer alone, and the writer keeps it voluntarily.</remarks>
public sealed class BoundedChannel : IAsyncDisposable
{
    private readonly BftClient _client;
    private readonly Task<GroupTopic> _group;
    private readonly Publisher _publisher;
    private readonly int _capacity;
    private readonly LogReader _progress;
    private readonly string _subject;
    private readonly List<Written> _open = []; // bound: the capacity
    private readonly Lock _gate = new();
    private readonly Signal _changed = new();
    private readonly CancellationTokenSource _ending = new();
    private readonly Task _following;
    private bool _hasWritten;

    internal BoundedChannel(BftClient client, Publisher publisher, Func<CancellationToken, Task<GroupTopic>> findGroup,
        int capacity)
    {
        (_client, _publisher, _capacity, _group) = (client, publisher, capacity, findGroup(_ending.Token));
        (_subject, _progress) = (GroupTopic.SubjectOf(publisher.Topic), new LogReader(_gate, _changed));
        _following = Task.Run(async () =>
            await (await _group.ConfigureAwait(false)).FollowAsync(_progress, _ending.Token).ConfigureAwait(false));
    }

    /// <summary>Waits until there is room, and sends a message. The ticket tells when it is certified.</summary>
    /// <exception cref="PublishException">An earlier message failed.</exception>
    /// <exception cref="SubscriptionException">The group's progress cannot be read.</exception>
    public async ValueTask<PublishTicket> WriteAsync(Message message, CancellationToken cancellationToken = default)
    {
        await _group.WaitAsync(cancellationToken).ConfigureAwait(false);

        // A purge makes room without any record of the group.
        while (_client.NextDirectory() is var purge && MustWait(out Task change))
        {
            Task first = await Task.WhenAny(change, purge, _following).WaitAsync(cancellationToken).ConfigureAwait(false);
            await first.ConfigureAwait(false);
        }

        PublishTicket ticket = await _publisher.SendAsync(message, cancellationToken).ConfigureAwait(false);
        lock (_gate)
        {
            _open.Add(new Written(ticket, IsFirst: !_hasWritten));
            _hasWritten = true;
        }

        return ticket;
    }

    /// <summary>Waits until all that was written is certified.</summary>
    public Task FlushAsync(CancellationToken cancellationToken = default) => _publisher.FlushAsync(cancellationToken);

    /// <summary>Closes the channel, after waiting briefly for messages that are not certified yet.</summary>
    /// <inheritdoc cref="Publisher.DisposeAsync" path="/exception"/>
    public async ValueTask DisposeAsync()
    {
        await _publisher.CloseAsync().ConfigureAwait(false);
        if (!_ending.IsCancellationRequested)
        {
            await _ending.CancelAsync().ConfigureAwait(false);
            await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _ending.Dispose();
        }

        _publisher.ThrowIfLost();
    }

    /// <summary>Returns true if the channel is full, with what to wait for before asking again.</summary>
    private bool MustWait(out Task change)
    {
        lock (_gate)
        {
            change = _changed.Next;
            if (!IsFull())
            {
                return false;
            }

            ulong? purged = _client.LastPurgeOf(_publisher.Topic)?.Counter;
            _open.RemoveAll(written => written.Counter <= purged || IsDone(written));
            change = _open.Find(written => written.Position is null)?.Ticket.Outcome ?? change;
            return IsFull();
        }

        // An earlier run may have filled the channel, so a writer that continues a stream waits for its first job.
        // Waiting for all earlier jobs could take hours, because one may be delayed.
        bool IsFull() => _open.Count >= _capacity || (_open is [{ IsFirst: true } first, ..] && first.Position?.Sequence.IsFirst != true);
    }

    private bool IsDone(Written written) => written.Position is { } position
        && _progress.Log.ProgressOf(_subject).IsFinished(JobId.Of(position));

    private sealed record Written(PublishTicket Ticket, bool IsFirst)
    {
        public ulong? Counter =>
            Ticket.Outcome.IsCompletedSuccessfully ? Ticket.Outcome.Result.Header.Incarnation.Counter : null;

        /// <summary>It is known once the message is certified.</summary>
        public MessagePosition? Position => Ticket.Outcome.IsCompletedSuccessfully
            ? new PublishedMessage(Ticket.Outcome.Result, Ticket.Position).MessagePosition
            : null;
    }
}
