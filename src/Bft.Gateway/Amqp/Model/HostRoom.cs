using System.Runtime.CompilerServices;

namespace Bft.Gateway.Amqp;

/// <summary>Tells how full the index is for one virtual host. It changes under the state's lock.</summary>
/// <remarks>A virtual host may take all that is free, and has its guaranteed part even if the others have taken all.</remarks>
internal sealed class HostRoom(QueueBudget budget, StrongBox<long> savedBytes)
{
    /// <summary>This host's part of <see cref="QueueBudget.IndexBytes"/>.</summary>
    public long IndexBytes { get; set; }

    /// <summary>Whether dead letters in a circle must stop multiplying, so that they do not block the publishers.</summary>
    public bool IsHalfFull => Fill > 0.5;

    /// <summary>Whether the gateway's own publishers must wait for consumers.</summary>
    public bool IsNearlyFull => Fill > 0.8;

    /// <summary>Whether further messages must wait at the witnesses, and dead letters until their targets are drained.</summary>
    public bool IsFull => Fill > 1;

    public bool MayRoute => !IsFull && !budget.NeedsCommit;

    /// <summary>Names the limit that is nearer.</summary>
    public string Limit => IndexFill >= SavedFill ? "--limit index-bytes" : "the retention of the gateway's own topic";

    private double Fill => Math.Max(IndexFill, SavedFill);

    private double IndexFill => FillOf((double)IndexBytes / budget.Limits.IndexBytes, budget.IndexFill);

    /// <summary>No guarantee is worth the loss of the whole state.</summary>
    private double SavedFill =>
        budget.IsNearRetention ? budget.SavedFill : FillOf((double)savedBytes.Value / budget.SavedBytesMax, budget.SavedFill);

    private double FillOf(double own, double all) => budget.GuaranteedPart > 0 ? Math.Min(all, own / budget.GuaranteedPart) : all;
}
