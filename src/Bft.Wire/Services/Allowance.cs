using Bft.Wire.Frames;

namespace Bft.Wire.Services;

/// <summary>How much processor time a witness may cost this party by what it tells. Thread-safe.</summary>
/// <remarks>
/// It earns some with everything that we tell it, since that calls for answers, and some with every second. Whoever has spent it is not read until time has paid: a flood waits in its sender's own windows,
/// and nothing that is true is refused. Correct parties earn what they cost: witnesses tell one another about as much as they are told, and a publisher is told of nothing but its own batches.
/// Costs are estimates and the same everywhere: a clock would charge an honest witness for our busy machine. Unit of all amounts: microseconds of processor time.
/// </remarks>
/// <param name="perSecond">What everybody may cost.</param>
/// <param name="max">What is saved up at most: what a connection begins with (W8) takes no reason.</param>
internal sealed class Allowance(long perSecond = Allowance.DefaultPerSecond, long max = Allowance.DefaultMax)
{
    /// <summary>A twentieth of a processor: 10,000 frames a second that nobody had reason for, or 140 roots.</summary>
    public const long DefaultPerSecond = 50_000;

    /// <summary>Eight seconds' worth.</summary>
    public const long DefaultMax = 400_000;

    /// <summary>Transport and parsing of a frame, whatever is in it.</summary>
    public const long Frame = 5;

    /// <summary>A verification, at three times what it takes with all that follows from it: correct parties earn theirs, so the price falls on floods alone.</summary>
    public const long Signature = 350;

    private const long PerKiB = 10; // of leaves and paths, which are hashed
    private const long Gather = 1_000; // nobody is woken for one frame at a time

    private const long HourMicroseconds = 3600L * 1_000_000;

    private readonly Lock _lock = new();
    private readonly long _max = max;
    private long _balance = max;
    private long _at;

    /// <summary>What a frame costs, but for signatures.</summary>
    public static long CostOf(IFrame frame) => frame switch
    {
        AcksFrame acks => CostOfAcks(acks.Bundle.Length),
        RecallFrame recall => CostOfAcks(recall.Bundle.Length),
        CommitteeFrame committee => CostOfAcks(committee.Message.Length + committee.Extension.Length),
        GrantFrame grant => CostOfAcks(grant.Certificate.Length + ((grant.Offer?.Releases.Count ?? 0) * ClaimFrame.ReleaseBytes)),
        PurgeFrame purge => CostOfAcks(purge.Bytes),
        HeartbeatFrame { Directory.Length: > 0 and var bytes } => CostOfAcks(bytes),
        DirectoryFrame directory => CostOfAcks(directory.Message.Length),
        _ => Frame,
    };

    /// <summary>This party told the other one something, or asked it for something, that is worth so much of an answer.</summary>
    public void Earn(long amount)
    {
        lock (_lock)
        {
            _balance += amount; // cut to the most when it is spent
        }
    }

    /// <summary>The other party cost so much; completes when more of it may be read.</summary>
    /// <param name="amount">At least 0.</param>
    /// <param name="cancellationToken">Nothing more is read.</param>
    public ValueTask PayAsync(long amount, CancellationToken cancellationToken) =>
        Spend(amount, Now()) is { Ticks: > 0 } wait ? new ValueTask(Task.Delay(wait, TimeProvider.System, cancellationToken)) : ValueTask.CompletedTask;

    /// <summary>The same without debts of its own: what is not covered here is paid from an allowance that many have in common.</summary>
    /// <param name="amount">At least 0.</param>
    /// <param name="common">Its debt is waited for only when it has to pay.</param>
    /// <param name="cancellationToken">Nothing more is read.</param>
    public ValueTask PayAsync(long amount, Allowance common, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(common);
        long left;
        lock (_lock)
        {
            left = SavedUp(Now()) - amount;
            _balance = Math.Max(left, 0);
        }

        return left < 0 ? common.PayAsync(-left, cancellationToken) : ValueTask.CompletedTask;
    }

    /// <summary>The other party cost so much.</summary>
    /// <param name="amount">At least 0.</param>
    /// <param name="nowMicroseconds">A clock that only rises.</param>
    /// <returns>How long to wait before more is read.</returns>
    public TimeSpan Spend(long amount, long nowMicroseconds)
    {
        lock (_lock)
        {
            _balance = SavedUp(nowMicroseconds) - amount;
            return _balance >= 0 ? TimeSpan.Zero : TimeSpan.FromMicroseconds((Gather - _balance) * 1_000_000 / perSecond);
        }
    }

    private long SavedUp(long nowMicroseconds)
    {
        long passed = Math.Clamp(nowMicroseconds - _at, 0, HourMicroseconds);
        _at = Math.Max(_at, nowMicroseconds - (passed * perSecond % 1_000_000 / perSecond));
        return Math.Min(_max, _balance + (passed * perSecond / 1_000_000));
    }

    private static long Now() => (long)TimeProvider.System.GetElapsedTime(0).TotalMicroseconds;

    private static long CostOfAcks(int bytes) => Frame + (PerKiB * bytes / 1024);
}
