using System.Runtime.CompilerServices;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

// How the bus finds names and rights that may have changed in the directory.
public sealed partial class MessageBus
{
    /// <summary>Witnesses announce changes only on open calls, and a saved copy of the directory may be of any age.</summary>
    private bool IsFollowing => _hasLearned && Publishers.HasOpen;

    internal ValueTask LearnPolicyAsync(Topic topic, CancellationToken cancellationToken) =>
        IsFollowing && Client.Cluster.MayPublish(topic, Client.Identity) ? default : LearnAsync(cancellationToken);

    /// <summary>A subscription waits only briefly for a new sender's name, but answers and tables depend on it.</summary>
    internal ValueTask LearnSenderAsync(PublicKey sender, CancellationToken cancellationToken) =>
        Client.LearnUnlessAsync(cluster => cluster.NameOf(sender) is not null, cancellationToken);

    private async ValueTask LearnAsync(CancellationToken cancellationToken)
    {
        await Client.LearnAsync(cancellationToken).ConfigureAwait(false);
        _hasLearned = true;
    }

    /// <summary>Reads the directory if the client's copy may be old, and before any refusal.</summary>
    private async ValueTask<T> ResolveAsync<T>(Func<T> lookUp, CancellationToken cancellationToken)
    {
        try
        {
            if (IsFollowing)
            {
                return lookUp();
            }
        }
        catch (PolicyException) when (Client.HasDirectory())
        {
            // The name or the right may be a moment old.
        }

        await LearnAsync(cancellationToken).ConfigureAwait(false);
        return lookUp();
    }

    /// <summary>The time that the directory takes counts towards the question's timeout.</summary>
    private async Task<Question> PrepareAsync(Func<Question> make, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!Client.HasDirectory())
        {
            return make();
        }

        long begun = Options.Time.GetTimestamp();
        using CancellationTokenSource late = new(Requester.Checked(timeout), Options.Time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        try
        {
            return await ResolveAsync(make, either.Token)
                .ConfigureAwait(false) with
            {
                Spent = Options.Time.GetElapsedTime(begun),
            };
        }
        catch (OperationCanceledException) when (late.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new ReplyTimeoutException(
                $"The witnesses did not answer within {Requester.Seconds(timeout)}. Nothing was sent.");
        }
    }

    private Task<ReceivedMessage> AgreeAsync(Func<Question> make, TimeSpan timeout, int matching,
        CancellationToken cancellationToken)
    {
        return Client.HasDirectory() ? PreparedAsync() : _requester.AgreeAsync(make(), matching, cancellationToken);

        async Task<ReceivedMessage> PreparedAsync() => await _requester.AgreeAsync(
            await PrepareAsync(make, timeout, cancellationToken).ConfigureAwait(false), matching, cancellationToken)
                .ConfigureAwait(false);
    }

    private async IAsyncEnumerable<Reply> AskAsync(
        Func<Question> make, TimeSpan timeout, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Question question = await PrepareAsync(make, timeout, cancellationToken).ConfigureAwait(false);
        await foreach (Reply reply in _requester.AskAsync(question, cancellationToken).ConfigureAwait(false))
        {
            yield return reply;
        }
    }

    private async IAsyncEnumerable<ReceivedMessage> ReadOwnInboxAsync(
        ReadOptions options, Predicate<ReceivedMessage>? isWanted, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Topic inbox = await ResolveAsync(OwnInbox, cancellationToken).ConfigureAwait(false);
        await foreach (ReceivedMessage message in Read(inbox, options, isWanted, cancellationToken).ConfigureAwait(false))
        {
            yield return message;
        }
    }

    /// <summary>Neither a sender that is removed nor another organisation's reply topic may stop the responder.</summary>
    private async Task UnlessUnanswerableAsync(ReceivedMessage message, Task answering, CancellationToken cancellationToken)
    {
        try
        {
            await answering.ConfigureAwait(false);
        }
        catch (BftException error) when (Client.HasDirectory() && error is PolicyException or PublishRefusedException)
        {
            if (Client.ForeignSenderOf(message.Sender) is not null
                && !await IsOwnFaultAsync(error, cancellationToken).ConfigureAwait(false))
            {
                ReportUnanswerable(message, error as PolicyException ?? new PolicyException(error.Message));
                return;
            }

            await LearnAsync(cancellationToken).ConfigureAwait(false);
            if (Client.Cluster.ClientOf(message.Sender) is not null || CanAnswer(message))
            {
                throw;
            }
        }
    }

    /// <summary>A key that can answer nobody must leave its mail for the key that replaces it.</summary>
    private async Task<bool> IsOwnFaultAsync(BftException error, CancellationToken cancellationToken)
    {
        switch ((error as PublishRefusedException)?.Reason)
        {
            case RefusalReason.OverLimit:
                return error is not PublishRefusedException { IsGuestLimit: true };
            case RefusalReason.TooFarAhead:
                return false;
            case null or RefusalReason.NotAllowed or RefusalReason.UnknownTopic:
                // A removed key cannot read its own removal, and learns of it only by a refusal.
                Task reading = Client.Directory.RefreshAsync(cancellationToken);
                await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellationToken.ThrowIfCancellationRequested();
                return reading.Exception?.InnerException is TooFewAnswersException { IsRefusal: true }
                    || Client.Cluster.ClientOf(Client.Identity) is null;
            default:
                return true;
        }
    }
}
