using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>What a publisher knows of its sessions with one committee: which are open, which are refused, and what they say of purges.</summary>
internal sealed class PublisherSessions(
    Committee committee, Topic topic, PublicKey publisher, ISignatureScheme scheme, int fullTimeoutTicks, Predicate<Slot> isCovered)
{
    private readonly PublishReplies[] _replies =
        [.. committee.Members.Select(_ => new PublishReplies(committee, publisher, topic, new CountedSignatures(scheme), isCovered))];

    private readonly FullWitnesses _full = new(committee.Size.OneCorrect, fullTimeoutTicks);
    private readonly PurgeReports _purges = new();
    private readonly PurgeReports _closings = new();
    private WitnessSet _notAdmitting;

    public Committee Committee => committee;

    public AckVerifier Certificates { get; } = new(committee, scheme, NodeLimits.Default.RememberedRootsPerCallMax);

    public WitnessSet Connected { get; private set; }

    public IEnumerable<WitnessIndex> ConnectedMembers => committee.Members.Where(Connected.Contains);

    /// <summary>X5: the counter up to which a correct witness has closed the topic's streams, or 0.</summary>
    public ulong ClosedUpTo => _closings.BelievedBy(committee);

    /// <summary>X5: the counter up to which a correct witness has purged the topic, or 0.</summary>
    public ulong PurgedUpTo => _purges.BelievedBy(committee);

    public PublishReplies RepliesOf(WitnessIndex witness) => _replies[committee.Members.IndexOf(witness)];

    public void OnConnected(WitnessIndex witness)
    {
        Connected = Connected.With(witness);
        _notAdmitting = _notAdmitting.Without(witness);
        _full.OnOpened(witness);
    }

    public void OnDisconnected(WitnessIndex witness) => Connected = Connected.Without(witness);

    public void OnPurge(WitnessIndex witness, PurgeReply told)
    {
        _purges.Set(witness, told.Counter);
        _closings.Set(witness, Math.Max(_closings.Of(witness), Math.Max(told.Counter, told.Closed)));
    }

    public void OnFull(WitnessIndex witness, string why, long ticks) => _full.OnRefused(witness, why, ticks);

    /// <summary>Returns a refusal once f + 1 witnesses have had no place for another call of this key for too long.</summary>
    public PublishRefusedException? WhyOutOfCalls(long ticks) => _full.WhyOver(ticks) is { } why
        ? new PublishRefusedException(RefusalReason.OverLimit, topic, $"the witnesses refuse further calls from this publisher: {why}")
        {
            IsOutOfCalls = true,
        }
        : null;

    /// <summary>A witness does not take this client at all. Returns a refusal once f + 1 say so, because a correct one does.</summary>
    /// <param name="witness">The witness.</param>
    /// <param name="otherCluster">The sentence with both ids, if the witness belongs to another cluster.</param>
    public PublishRefusedException? OnNotAdmitted(WitnessIndex witness, string? otherCluster)
    {
        _notAdmitting = _notAdmitting.With(witness);
        if (committee.CountIn(_notAdmitting) < committee.Size.OneCorrect)
        {
            return null;
        }

        return otherCluster is null
            ? new PublishRefusedException(
                RefusalReason.NotAllowed, topic,
                "the witnesses do not know this key. Add it under clients in every witness's cluster.yaml, or to the directory. "
                + "A key that an admin has removed or replaced never counts again.")
            : new PublishRefusedException(RefusalReason.OtherCluster, topic, $"the witnesses belong to another cluster. {otherCluster}");
    }
}
