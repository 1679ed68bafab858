using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>The clocks and calls of one <see cref="AdminCommand"/>. A call that throws ends the command.</summary>
internal interface IAdminHost
{
    /// <summary>The settings, with the directory as it was read last.</summary>
    ClusterFile Settings { get; }

    /// <summary>The last batch that has been read in each stream of the admin's organisation.</summary>
    IReadOnlyList<Slot> Tips { get; }

    /// <summary>Milliseconds since 1970.</summary>
    long ClockMs { get; }

    /// <summary>A monotonic clock.</summary>
    long SteadyMs { get; }

    /// <summary>D10: waits until n − f members have granted the organisation's lease.</summary>
    Task AcquireLeaseAsync();

    /// <inheritdoc cref="AdminLease.IsHeldAsync"/>
    Task<bool> HoldsLeaseAsync();

    /// <summary>Reads all complete changes of the admin's organisation.</summary>
    Task RefreshAsync(bool hasPublished);

    /// <summary>Returns the stored topics that these purges would delete.</summary>
    Task<TopicInfo[]> FindAsync(DirectoryEdit edit, IEnumerable<PurgeRequest> purges);

    /// <summary>Returns the answers of at least n − f members that have applied the tips, and at which the records count.</summary>
    Task<IReadOnlyDictionary<WitnessIndex, DirectoryAnswer>> AskAsync(DirectoryQuestion question, DirectoryRecord[] records);

    /// <summary>X1: collects the signatures of a quorum for the purges of one change.</summary>
    Task<PurgeConsent> ConsentAsync(DirectoryEdit edit, List<DirectoryRecord> purges);

    /// <summary>Signs and publishes changes, and returns their slots.</summary>
    Task<List<Slot>> PublishAsync(List<DirectoryChange> changes);
}
