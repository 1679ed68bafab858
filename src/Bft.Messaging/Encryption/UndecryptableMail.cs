using System.Runtime.CompilerServices;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Keeps a mailbox's cursor before mail that does not open on this host.</summary>
/// <remarks>
/// Such a message and all later mail of its sender are not passed on, so nothing acknowledges them, and the sender's order
/// holds. Anybody can send one, so the other senders' mail is passed on first, and only then does the reading fail.
/// </remarks>
internal static class UndecryptableMail
{
    /// <summary>After this long without a delivery, the other senders count as having nothing more.</summary>
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(2);

    /// <param name="bus">It has the keys.</param>
    /// <param name="mailbox">The subscription.</param>
    /// <param name="options">Those of the reading.</param>
    /// <param name="isBusy">Tells whether the application has yet to acknowledge a message, which needs the subscription.</param>
    /// <param name="cancellationToken">Ends the loop.</param>
    /// <exception cref="UndecryptableMailException">Some mail was held back.</exception>
    public static async IAsyncEnumerable<Delivery> HoldBackAsync(
        MessageBus bus, Subscription mailbox, ReadOptions options, Func<bool> isBusy,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        HashSet<PublicKey> senders = []; // bound: the mailbox's streams
        UndecryptableMailException? first = null;
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        IAsyncEnumerator<Delivery> mail = mailbox.GetAsyncEnumerator(ending.Token);
        await using ConfiguredAsyncDisposable disposal = mail.ConfigureAwait(false);
        while (first is null || options.UntilEnd
            ? await mail.MoveNextAsync().ConfigureAwait(false)
            : await MoveNextUnlessQuietAsync().ConfigureAwait(false))
        {
            if (senders.Contains(mail.Current.Publisher))
            {
                continue;
            }

            if (FailureOf(bus, mail.Current, options) is { } failure)
            {
                senders.Add(failure.Sender);
                first ??= failure;
                continue;
            }

            yield return mail.Current;
        }

        if (first is not null)
        {
            throw first;
        }

        async ValueTask<bool> MoveNextUnlessQuietAsync()
        {
            Task<bool> next = mail.MoveNextAsync().AsTask();
            do
            {
                await ((Task)next).WaitAsync(QuietTime, bus.Client.Time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            while (!next.IsCompleted && isBusy());

            if (next.IsCompleted)
            {
                return await next.ConfigureAwait(false);
            }

            await ending.CancelAsync().ConfigureAwait(false);
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return false;
        }
    }

    /// <summary>Looks at each part of a large message too, because the cursor would pass those before the whole is known.</summary>
    private static UndecryptableMailException? FailureOf(MessageBus bus, in Delivery mail, ReadOptions options)
    {
        _ = Envelope.Read(mail.Message, out Envelope envelope);
        if (!envelope.IsSealed || (envelope.Expires <= bus.Now && !options.IncludeExpired))
        {
            return null;
        }

        _ = bus.Encryption.Open(mail, out MessageError? error);
        if (error is null)
        {
            return null;
        }

        string sender = PlainText.Escape(bus.Client.Cluster.NameOf(mail.Publisher) ?? mail.Publisher.ToString());
        string problem = $"The message {mail.MessagePosition} from {sender} cannot be decrypted. It stays unread, and so does "
            + "that sender's later mail.";
        bus.Report(BusNoticeKind.Undecryptable, mail.Topic, mail.MessagePosition, problem);
        string cure = error.Kind == MessageErrorKind.NotARecipient
            ? $"This host lacks its key. Copy the key files of the client's other host, or of a backup, to {bus.Encryption.KeyFolder}, "
                + "under names that are not taken."
            : "Its sender has encrypted it wrongly, so no key opens it.";
        return new UndecryptableMailException(
            $"{problem} {cure} To give it up for good, run `bft inbox --discard-undecryptable`, or set "
            + "ReadOptions.IncludeUndecryptable and acknowledge it.",
            mail.MessagePosition, mail.Publisher);
    }
}
