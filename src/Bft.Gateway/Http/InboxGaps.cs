using Bft.Client;

namespace Bft.Gateway;

/// <summary>Remembers that unread mail is gone, until a user accepts that. Callers must hold the state's lock.</summary>
/// <remarks>The inbox's cursor cannot do it, because on a standby's disk it also misses the mail that another has finished.</remarks>
internal sealed class InboxGaps(StateStore state)
{
    private const string Key = "open";

    private static readonly ValueKind<string> Kind = new("inbox-gap", StateJson.Default.String);

    private readonly InboxProgress _reported = new(state, "inbox-gone"); // so that no later run finds the same gap again
    private TaskCompletionSource _found = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Is complete while there is a gap that nobody has accepted.</summary>
    public Task Found => _found.Task;

    public void Load()
    {
        _reported.Load();
        state.Load(Kind, (_, _) => _found.TrySetResult());
    }

    public void OnSkipped(SlotsSkipped gap, InboxProgress acknowledged)
    {
        MessagePosition last = new(gap.Stream, gap.Floor.Preceding, 0);
        if (!acknowledged.Covers(last) && !_reported.Covers(last))
        {
            state.Put(Kind, Key, last.ToString());
            _ = _reported.SaveAsync(last);
            _found.TrySetResult();
        }
    }

    public Task AcceptAsync()
    {
        if (_found.Task.IsCompleted)
        {
            _found = new(TaskCreationOptions.RunContinuationsAsynchronously);
            state.Delete(Kind, Key);
        }

        return state.SaveAsync();
    }
}
