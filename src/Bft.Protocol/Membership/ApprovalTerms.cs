using Bft.Protocol.Verification;

namespace Bft.Protocol.Membership;

/// <summary>E2: the conditions under which an operator approves. They bind the operator's own witness.</summary>
/// <param name="ExpiresAtMs">From this time on, the witness does not confirm. Unit: milliseconds since 1970.</param>
/// <param name="IsUrgent">Whether a quorum of ready members is enough (E4).</param>
public sealed record ApprovalTerms(long ExpiresAtMs, bool IsUrgent = false)
{
    /// <summary>An approval without terms lasts one day. Unit: milliseconds.</summary>
    public const long DefaultLifetimeMs = 24 * 3_600_000L;

    /// <summary>A proposal lasts at most 30 days. Unit: milliseconds.</summary>
    public const long LifetimeMaxMs = 30 * DefaultLifetimeMs;

    internal const int Length = 8 + 1;

    /// <summary>The end of the year 9999, so that every expiry can be shown as a date.</summary>
    private const ulong TimeMax = 253_402_300_799_999;

    /// <summary>A clock that is far behind, as after a boot without a battery, cannot tell whether the expiry has passed.</summary>
    internal bool IsInForceAt(long nowMs) => nowMs < ExpiresAtMs && ExpiresAtMs - nowMs <= LifetimeMaxMs + DefaultLifetimeMs;

    internal static ApprovalTerms Read(ref StatementReader reader)
    {
        (ulong expiresAt, byte isUrgent) = (reader.U64(), reader.U8());
        reader.Require(expiresAt <= TimeMax && isUrgent <= 1);
        return new ApprovalTerms(long.CreateSaturating(expiresAt), isUrgent == 1);
    }

    internal void Write(ref StatementWriter writer)
    {
        writer.U64(Math.Min(ulong.CreateSaturating(ExpiresAtMs), TimeMax));
        writer.U8(IsUrgent ? 1 : 0);
    }
}
