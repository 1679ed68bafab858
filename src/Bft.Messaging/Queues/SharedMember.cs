using System.Runtime.ExceptionServices;

namespace Bft.Messaging;

/// <summary>Lets a consumer's tasks share one <see cref="Member"/>: its lock, its clock, and its failure.</summary>
/// <param name="member">The state machine.</param>
/// <param name="time">Dates the messages.</param>
/// <param name="steady">Measures the timeouts.</param>
internal sealed class SharedMember(Member member, TimeProvider time, TimeProvider steady)
{
    private readonly long _begun = steady.GetTimestamp();
    private Exception? _failure;

    public Lock Gate { get; } = new();

    /// <summary>Makes the member's loop take a turn.</summary>
    public Signal Changed { get; } = new();

    /// <summary>Why the consumer cannot continue, or null.</summary>
    public Exception? Failure => Volatile.Read(ref _failure);

    /// <summary>Whether the member can no longer reach its group or its file, so that a stop need not wait for them.</summary>
    public bool IsCutOff { get; private set; }

    public long NowMs => (long)steady.GetElapsedTime(_begun).TotalMilliseconds;

    public void Fail(Exception error, bool isCutOff = false) => Change(_ =>
    {
        _failure ??= error;
        IsCutOff |= isCutOff;
    });

    public void ThrowIfFailed()
    {
        if (Failure is { } failure)
        {
            ExceptionDispatchInfo.Throw(failure);
        }
    }

    /// <summary>Uses the member, and does not wake its loop.</summary>
    public T Use<T>(Func<Member, T> use)
    {
        lock (Gate)
        {
            return use(Now());
        }
    }

    public void Change(Action<Member> change)
    {
        lock (Gate)
        {
            change(Now());
        }

        Changed.Set();
    }

    /// <summary>Returns the member with the present time. The caller holds the lock.</summary>
    public Member Now()
    {
        member.SetTime(NowMs, time.GetUtcNow().ToUnixTimeMilliseconds());
        return member;
    }
}
