using System.Threading.Channels;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>The routes for mail and requests. Users need the topic inbox/NAME in their lists.</summary>
internal sealed class Mailboxes(
    MessageBus bus, BftClient client, DirectoryWatch directory, Access access, StateStore state, StateLock stateLock,
    RunLifetime lifetime, TimeProvider time)
{
    private static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(10);
    private static readonly Task Never = new TaskCompletionSource().Task;

    private readonly Lock _lock = new();
    private readonly InboxProgress _progress = new(state);
    private readonly InboxGaps _gaps = new(state);
    private readonly TaskCompletionSource _hasRead = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Channel<ReceivedMessage>? _inbox; // holds the oldest message until it is acknowledged
    private TaskCompletionSource _stopFilling = new();
    private Task _filling = Task.CompletedTask;
    private ulong _purgedUpTo;
    private bool _includesUndecryptable; // in the present reading

    /// <summary>The caller must hold the state's lock.</summary>
    public void Load()
    {
        _progress.Load();
        _gaps.Load();
    }

    public async Task SendAsync(HttpContext http, User user, string recipient, byte[] body, CancellationToken cancellationToken)
    {
        http.Request.Allow("subject", "key", "wait", "receipt", "timeout");
        recipient = await AllowedNameAsync(user, recipient, cancellationToken);
        bool wantsReceipt = http.Request.Flag("receipt");
        SendOptions options = new() { MsgId = http.Request.Id(user), WaitForAck = http.Request.Time("wait") };
        SendResult sent = await bus.SendAsync(recipient, http.Request.Message(body), options, cancellationToken);
        bool isAccepted = options.WaitForAck is not null;
        if (wantsReceipt && isAccepted
            && !(sent.Acceptance is { } acceptance && ReceiptRule.ShowsOneMessage(client.Cluster.Committee.Cluster, acceptance)))
        {
            throw new Problem(409, "The mail was accepted, so do not send it again. There is no receipt, because it would "
                + "reveal the recipient's answers to others. The recipient must upgrade Bft.");
        }

        MessagePosition at = sent.Published.MessagePosition;
        byte[]? receipt = wantsReceipt ? (sent.Acceptance ?? sent.Published.ToReceipt()).Encode() : null;
        await http.AnswerAsync(new(at.Stream.ToString(), at.Sequence.Value, at.Index, isAccepted, receipt), AnswerJson.Default.SentAnswer);
    }

    public async Task RequestAsync(
        HttpContext http, User user, string responder, byte[] body, CancellationToken cancellationToken)
    {
        http.Request.Allow("subject", "key", "timeout");
        responder = await AllowedNameAsync(user, responder, cancellationToken);
        Message request = http.Request.Message(body);
        SendOptions options = new() { MsgId = http.Request.Id(user) };
        ReceivedMessage answer = await bus.RequestAsync(responder, request, http.Request.Timeout(), options, cancellationToken);
        if (answer.IsLarge)
        {
            throw new Problem(502, "The responder has answered with a large message, which a request cannot return.");
        }

        await http.AnswerInPiecesAsync(async json =>
        {
            await http.WriteReceivedAsync(json.Begin(), answer);
            json.End();
        });
    }

    public async Task ReadAsync(HttpContext http, User user, CancellationToken cancellationToken)
    {
        http.Request.Allow("timeout", "undecryptable", "allowGaps");
        bool undecryptable = http.Request.Flag("undecryptable");
        ChannelReader<ReceivedMessage> inbox = Open(user, undecryptable: undecryptable);
        Task gapFound = http.Request.Flag("allowGaps") ? Never : stateLock.Locked(() => _gaps.Found);
        ReceivedMessage? message;
        try
        {
            // The loop repeats if another request has acknowledged the message meanwhile, or if it has expired.
            while (!inbox.TryPeek(out message) || IsExpired(message))
            {
                inbox = Open(user, outdated: message is null ? null : inbox, undecryptable);
                Task<bool> filled = inbox.WaitToReadAsync(cancellationToken).AsTask();
                if (await Task.WhenAny(filled, gapFound) == gapFound || !await filled)
                {
                    message = null;
                    break;
                }
            }
        }
        catch (OperationCanceledException)
        {
            message = null;
        }
        catch (UndecryptableMailException undecrypted)
        {
            _ = Open(user);
            throw ProblemOf(undecrypted);
        }

        if (gapFound.IsCompleted)
        {
            throw new Problem(410, "Retention or a restore has taken mail that was not read. "
                + "To go on without it, POST /inbox/accept-gaps, or read with the parameter allowGaps.");
        }

        _ = message is null ? null : Open(access.Renew(user) ?? throw Problem.Revoked);
        if (message?.Error is { Kind: MessageErrorKind.IncompleteParts } incomplete && !http.Request.Flag("allowGaps"))
        {
            throw new Problem(409, $"The oldest message stays unread. {incomplete.Description} "
                + "To give it up, get it with GET /inbox?allowGaps, and acknowledge it.");
        }

        if (message is null)
        {
            http.Response.StatusCode = StatusCodes.Status204NoContent;
            return;
        }

        await http.AnswerInPiecesAsync(async json =>
        {
            await http.WriteReceivedAsync(json.Begin(new($"/inbox/{message.Position}"), AnswerJson.Default.MailLinks), message);
            json.End();
        });
    }

    /// <summary>Acknowledges the oldest message, after answering it with the request's body if that is asked for.</summary>
    public async Task AckAsync(HttpContext http, User user, string position, byte[] body, CancellationToken cancellationToken)
    {
        http.Request.Allow("reply", "timeout");
        ChannelReader<ReceivedMessage> inbox = Open(user);

        // After a restart, the message that was given out is read again first.
        await _hasRead.Task.WaitAsync(OpenTimeout, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!inbox.TryPeek(out ReceivedMessage? message) || message.Position.ToString() != position)
        {
            throw new Problem(409, "That is not the oldest message of the inbox. GET /inbox returns it.");
        }

        await (!http.Request.Flag("reply") ? message.AckAsync(cancellationToken)
            : message.Envelope is { Type: MessageType.Request, Id: not null } ? message.ReplyAsync(http.Request.Message(body), cancellationToken)
            : throw new Problem(409, "The message is not a request, so it cannot be answered."));
        Task saved = stateLock.Locked(() => _progress.SaveAsync(message.Position));
        lock (_lock)
        {
            _ = inbox.TryPeek(out ReceivedMessage? oldest) && oldest == message && inbox.TryRead(out _);
        }

        await saved.WaitAsync(cancellationToken);
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    public Task AcceptGapsAsync(HttpContext http, User user)
    {
        http.Request.Allow();
        Open(user);
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        return stateLock.Locked(_gaps.AcceptAsync);
    }

    private static Topic InboxOf(string client) => new($"inbox/{client}");

    private static Problem ProblemOf(UndecryptableMailException undecrypted) => new(
        409,
        $"The message {undecrypted.Position} cannot be decrypted. It stays unread, and so does its sender's later mail. Copy the missing key "
        + "to the gateway's folder encryption-keys. To give the message up, get it with GET /inbox?undecryptable, and acknowledge it.");

    private bool IsExpired(ReceivedMessage message) => message.Envelope.Expires <= time.GetUtcNow();

    private static void Demand(bool isAllowed, string client)
    {
        if (!isAllowed)
        {
            throw new Problem(403, $"The user's lists do not include the topic 'inbox/{client}'.");
        }
    }

    /// <summary>
    /// Returns a client's full name. The user's list must cover that, because it names the inbox that is written.
    /// </summary>
    private async Task<string> AllowedNameAsync(User user, string name, CancellationToken cancellationToken)
    {
        await directory.CheckAsync(cluster => cluster.ClientNamed(name, client.Identity) is not null, cancellationToken);
        string? full = client.Cluster.ClientNamed(name, client.Identity)?.Name;
        Demand(user.MayPublish(InboxOf(full ?? name)), full ?? name);
        return full is null && client.UsesDirectory
            ? throw new Problem(403, $"There is no client named '{name}'. An admin adds it with `bft client add {name}`.")
            : full ?? name;
    }

    /// <param name="user">Must be allowed to read the inbox.</param>
    /// <param name="outdated">Is read again from the cursor, so that the bus skips what has expired without accepting it.</param>
    /// <param name="undecryptable">Whether a request for mail also takes what does not open. It is null for other requests.</param>
    private ChannelReader<ReceivedMessage> Open(User user, ChannelReader<ReceivedMessage>? outdated = null, bool? undecryptable = null)
    {
        string self = client.Cluster.NameOf(client.Identity) ?? "";
        Demand(user.MayRead(InboxOf(self)), self);
        lock (_lock)
        {
            // A reading may have failed while nobody waited. The next request learns of that, and the one after it reads again.
            if (undecryptable == false && _inbox?.Reader.Completion.Exception?.InnerException is UndecryptableMailException undecrypted)
            {
                _inbox = null;
                throw ProblemOf(undecrypted);
            }

            // The message that waits here may have been purged. If not, the next reading brings it again.
            (ulong before, _purgedUpTo) = (_purgedUpTo, client.PurgeOf(InboxOf(self)));
            if (_inbox is null or { Reader.Completion.IsCompleted: true } || _inbox.Reader == outdated || before != _purgedUpTo
                || (undecryptable ?? _includesUndecryptable) != _includesUndecryptable)
            {
                _includesUndecryptable = undecryptable ?? false;
                IAsyncEnumerable<ReceivedMessage> messages = bus.ReadInboxAsync(
                    new() { IncludeUndecryptable = _includesUndecryptable, AllowGaps = true, OnSkipped = OnSkipped });
                _inbox?.Writer.TryComplete();
                _inbox = Channel.CreateBounded<ReceivedMessage>(1);
                _stopFilling.TrySetResult();
                _stopFilling = new(TaskCreationOptions.RunContinuationsAsynchronously);
                _filling = FillAsync(messages, _inbox.Writer, _filling, _stopFilling.Task);
            }

            return _inbox.Reader;
        }
    }

    private void OnSkipped(SlotsSkipped gap)
    {
        using (stateLock.Enter())
        {
            _gaps.OnSkipped(gap, _progress);
        }
    }

    private async Task FillAsync(
        IAsyncEnumerable<ReceivedMessage> messages, ChannelWriter<ReceivedMessage> inbox, Task previous, Task stop)
    {
        await previous; // It holds the cursor.
        using CancellationTokenSource reading = CancellationTokenSource.CreateLinkedTokenSource(lifetime.Stopping);
        Task copying = CopyAsync(messages, inbox, reading.Token);
        await Task.WhenAny(copying, stop);
        await reading.CancelAsync();
        await copying;
    }

    private async Task CopyAsync(
        IAsyncEnumerable<ReceivedMessage> messages, ChannelWriter<ReceivedMessage> inbox, CancellationToken cancellationToken)
    {
        try
        {
            await foreach (ReceivedMessage message in messages.WithCancellation(cancellationToken))
            {
                if (stateLock.Locked(() => _progress.Covers(message.Position)))
                {
                    await message.AckAsync(cancellationToken);
                    continue;
                }

                await inbox.WriteAsync(message, cancellationToken);
                _hasRead.TrySetResult();
            }

            inbox.TryComplete();
        }
#pragma warning disable CA1031 // The readers get the exception.
        catch (Exception error)
#pragma warning restore CA1031
        {
            inbox.TryComplete(error);
        }
    }
}
