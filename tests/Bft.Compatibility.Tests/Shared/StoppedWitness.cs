using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Roles;
using Bft.Storage;

namespace Bft.Compatibility.Tests;

/// <summary>Writes into the journal of a witness that does not run.</summary>
internal static class StoppedWitness
{
    /// <summary>
    /// Writes a checkpoint with small index pages. A running witness writes its first page at 512 batches of one stream,
    /// which would make the fixture several times as large.
    /// </summary>
    public static void WriteCheckpointWithPages(ClusterFolder folder, int index) =>
        Commit(folder, index, (journal, role) => journal.SealCheckpoint(role));

    /// <summary>Replays the journal as a start does, and writes the commit that the function seals.</summary>
    public static void Commit(ClusterFolder folder, int index, Func<WitnessJournal, WitnessRole, JournalCommit> seal)
    {
        Committee committee = ClusterFile.Load(folder.Yaml).Committee;
        WitnessIndex self = new(index);
        using Ed25519Signer signer = FixtureKeys.Signer($"witness-{index}");
        WitnessRole role = new(committee, self, signer, NodeLimits.Default);
        using WitnessJournal journal = WitnessJournal.Open(
            FileDisk.At(folder.WitnessData(index)),
            new JournalOptions { NewId = new JournalId(1) },
            committee,
            self,
            Ed25519.Instance,
            role,
            new BatchStore(pageRows: 8));
        JournalCommit commit = seal(journal, role);
        commit.Perform();
        journal.OnDurable(commit);
    }
}
