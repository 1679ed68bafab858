using System.Security.Cryptography;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Configuration;

/// <summary>B1: the operators' signatures under a restore from backups. They sign while their witnesses are stopped.</summary>
internal sealed class RestoreDeclaration
{
    private const string Label = "BFT RESTORE DECLARATION";
    private const string Source = "`bft committee restore` writes a declaration.";

    private Votes _votes;

    public RestoreDeclaration(Committee restored)
    {
        Restored = restored;
        _votes = new Votes(CommitteeChange.RestoreOf(restored), VoteKind.Confirmation, Votes.RestoreAttempt, []);
    }

    /// <summary>The committee whose members sign.</summary>
    public Committee Restored { get; }

    public IEnumerable<WitnessIndex> Signers => _votes.Signatures.Select(vote => vote.Witness);

    /// <summary>The committee after the restore, or null until a quorum has signed.</summary>
    public Committee? Declared => _votes.Signatures.Count >= Restored.Size.Quorum ? Restored.After(_votes) : null;

    public string Text =>
        $"The operators of the Bft cluster {Restored.Cluster} declare a restore from backups. This file contains no secrets.\n"
        + $"{PemEncoding.WriteString(Label, _votes.Encode())}\n";

    /// <summary>Reads the declaration of the known committee's restore, or of one that is in its chain already.</summary>
    /// <exception cref="ClusterFileException">The file is damaged, or does not fit the chain.</exception>
    public static RestoreDeclaration Load(string path, Committee known)
    {
        if (!Votes.TryParseAll(CommitteeFiles.Read(path, Label, Source), out IReadOnlyList<Votes>? all)
            || all is not [{ Kind: VoteKind.Confirmation, Change: { IsRestore: true } change } votes])
        {
            throw new ClusterFileException(path, 0, $"the declaration is damaged. {Source}");
        }

        if (change.Cluster != known.Cluster)
        {
            throw new ClusterFileException(path, 0, $"the declaration belongs to the cluster {change.Cluster}, and not to {known.Cluster}.");
        }

        Committee restored = known.At(change.Epoch) is { } declared && declared.Head == change.Digest ? declared.Previous! : known;
        if (change.Previous != restored.Head)
        {
            throw new ClusterFileException(path, 0,
                $"the declaration follows epoch {change.Epoch.Value - 1} of another chain than yours, which ends in epoch {known.Epoch.Value}. "
                + $"Give all operators the newest {ClusterFile.ChainFileName}, and begin a new declaration.");
        }

        if (votes.WhyRejected(restored, Ed25519.Instance) != default)
        {
            throw new ClusterFileException(path, 0, "the declaration has an invalid signature. Begin a new one.");
        }

        // B8: a declaration of release 0.4.0 would let nobody wait, so an unfinished one is signed anew.
        bool isUsable = votes.Attempt == Votes.RestoreAttempt || votes.Signatures.Count >= restored.Size.Quorum;
        return isUsable ? new RestoreDeclaration(restored) { _votes = votes } : new RestoreDeclaration(restored);
    }

    /// <summary>Adds a signature. Returns false if the key is no member's.</summary>
    public bool TrySign(ISigner key)
    {
        if (Restored.IndexOf(key.PublicKey) is not { } witness)
        {
            return false;
        }

        Votes own = _votes.SignedBy(witness, key);
        _votes = _votes with { Signatures = [.. _votes.Signatures.UnionBy(own.Signatures, vote => vote.Witness).OrderBy(vote => vote.Witness)] };
        return true;
    }
}
