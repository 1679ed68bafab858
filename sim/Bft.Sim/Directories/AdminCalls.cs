using System.Buffers;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A witness's reply on a Directory call.</summary>
internal sealed record DirectoryReply(WitnessIndex Witness, DirectoryFrame Frame, DirectoryAnswer Answer);

/// <summary>Lets an admin's command await simulated events, one at a time. The command goes on within the event.</summary>
internal sealed class AdminCalls(CommandingAdmin admin)
{
    private const int GraceMs = 100;

    private readonly SortedDictionary<int, DirectoryReply> _replies = [];
    private (DirectoryFrame Frame, Predicate<DirectoryReply> Counts)? _question;
    private (Func<bool> IsOver, TaskCompletionSource Source)? _wait;

    public Task UntilAsync(Func<bool> isOver)
    {
        _wait = isOver() ? null : (isOver, new TaskCompletionSource());
        return _wait?.Source.Task ?? Task.CompletedTask;
    }

    /// <summary>Asks until the replies of n − f members count, or until a time. Returns those that count.</summary>
    public async Task<DirectoryReply[]> AskAsync(DirectoryFrame frame, Predicate<DirectoryReply> counts, long untilMs = long.MaxValue)
    {
        _replies.Clear();
        _question = (frame, counts);
        Repeat();
        await UntilAsync(() => _replies.Count >= admin.Known.Size.Responsive || admin.SteadyMs >= untilMs).ConfigureAwait(false);
        return [.. _replies.Values];
    }

    /// <summary>Asks until n − f replies count, and then gives the other members some time.</summary>
    public async Task<DirectoryReply[]> AskAllAsync(DirectoryFrame frame, Predicate<DirectoryReply> counts)
    {
        await AskAsync(frame, counts).ConfigureAwait(false);
        long untilMs = admin.SteadyMs + GraceMs;
        _question = (frame, counts);
        await UntilAsync(() => _replies.Count == admin.Known.Size.Count || admin.SteadyMs >= untilMs).ConfigureAwait(false);
        return [.. _replies.Values];
    }

    public void Repeat()
    {
        if (_question is { } question)
        {
            foreach (WitnessIndex witness in admin.Known.Members.Where(member => !_replies.ContainsKey(member.Value)))
            {
                admin.Ask(witness.Value, ChannelKind.Directory, question.Frame);
            }
        }
    }

    /// <summary>The replies of the old committee no longer count, not even those that are on their way.</summary>
    public void OnCommittee()
    {
        _replies.Clear();
        if (_question is { } question)
        {
            _question = (question.Frame with { }, question.Counts);
        }
    }

    public void OnMessage(Connection connection, byte[] bytes)
    {
        if (_question is not { } question || !ReferenceEquals(connection.ClientState, question.Frame)
            || FrameCodec.Decode<IStatusReply>(new ReadOnlySequence<byte>(bytes)) is not DirectoryFrame frame
            || DirectoryAnswer.Parse(frame.Message.Span) is not { } answer)
        {
            return;
        }

        DirectoryReply reply = new(new WitnessIndex(connection.Server.Identity), frame, answer);
        if (question.Counts(reply))
        {
            _replies[reply.Witness.Value] = reply;
            Continue();
        }
    }

    /// <summary>Lets the command go on if its wait is over.</summary>
    public void Continue()
    {
        if (_wait?.IsOver() == true)
        {
            EndWait(source => source.SetResult());
        }
    }

    public void Cancel() => EndWait(source => source.SetCanceled());

    /// <summary>A continuation runs on this thread only if it has no synchronisation context.</summary>
    private void EndWait(Action<TaskCompletionSource> end)
    {
        TaskCompletionSource source = _wait!.Value.Source;
        _wait = null;
        _question = null;
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        end(source);
        SynchronizationContext.SetSynchronizationContext(context);
    }
}
