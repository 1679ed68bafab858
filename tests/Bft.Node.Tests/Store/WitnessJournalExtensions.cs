using Bft.Protocol.Roles;
using Bft.Storage;

namespace Bft.Node.Tests.Store;

internal static class WitnessJournalExtensions
{
    /// <summary>A checkpoint, durable, and what it gives back deleted.</summary>
    public static void Checkpoint(this WitnessJournal journal, WitnessRole role)
    {
        JournalCommit commit = journal.SealCheckpoint(role);
        commit.Perform();
        journal.OnDurable(commit);
    }
}
