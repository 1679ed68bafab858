using System.Security.Cryptography;
using System.Text;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>The two text files of a change of committee: a proposal, and the chain of certified changes.</summary>
public static class CommitteeFiles
{
    private const string ChainLabel = "BFT COMMITTEE CHAIN";
    private const string ProposalLabel = "BFT COMMITTEE PROPOSAL";
    private const string ChainSource = "`bft committee export` writes a chain.";
    private const string ProposalSource = "`bft committee propose` writes a proposal.";

    /// <summary>Returns the text of a file with the changes that led to this committee.</summary>
    public static string ChainText(Committee committee)
    {
        ArgumentNullException.ThrowIfNull(committee);
        return $"The changes of committee of the Bft cluster {committee.Cluster}, up to epoch {committee.Epoch.Value}.\n"
            + $"Keep this file beside cluster.yaml, as {ClusterFile.ChainFileName}. It contains no secrets.\n"
            + $"{PemEncoding.WriteString(ChainLabel, committee.Chain.Span)}\n";
    }

    /// <summary>Returns the text of a proposal's file.</summary>
    public static string ProposalText(Votes proposal)
    {
        ArgumentNullException.ThrowIfNull(proposal);
        return "A proposed change of a Bft committee. `bft committee approve` shows what it changes. It contains no secrets.\n"
            + $"{PemEncoding.WriteString(ProposalLabel, proposal.Encode())}\n";
    }

    /// <summary>Verifies the chain in a file, and returns the later of its last committee and the known one.</summary>
    /// <exception cref="ClusterFileException">The file is unreadable, malformed, or not a chain of this cluster.</exception>
    public static Committee LoadChain(string path, Committee known)
    {
        ArgumentNullException.ThrowIfNull(known);
        return known.TryFollow(Read(path, ChainLabel, ChainSource), Ed25519.Instance, out Committee? newest, out RejectReason reason)
            ? newest
            : throw new ClusterFileException(path, 0, $"the chain of committees is invalid: {RejectSentence.Of(reason)}. {ChainSource}");
    }

    /// <summary>Reads a proposal. <see cref="WhyInvalid"/> says whether it fits a cluster.</summary>
    /// <exception cref="ClusterFileException">The file is unreadable or malformed.</exception>
    public static Votes LoadProposal(string path) =>
        Votes.TryParseAll(Read(path, ProposalLabel, ProposalSource), out IReadOnlyList<Votes>? all) && all is [{ Kind: VoteKind.Approval, Signatures: [] } proposal]
            ? proposal
            : throw new ClusterFileException(path, 0, $"the proposal is damaged. {ProposalSource}");

    /// <summary>Returns a sentence that says why a change cannot follow a committee, or null if it can.</summary>
    public static string? WhyInvalid(CommitteeChange change, Committee present)
    {
        ArgumentNullException.ThrowIfNull(change);
        return change.WhyNotAfter(present)
            ?? change.Members.Select(member =>
                !Ed25519.Instance.IsAcceptableKey(member.Key) ? $"The key of witness {member.Index} is not a valid Ed25519 public key."
                : WitnessAddress.Parse(member.Address) is null ? $"The address of witness {member.Index} is invalid. {WitnessAddress.Advice}"
                : null).FirstOrDefault(why => why is not null)
            ?? (change.Members.DistinctBy(member => WitnessAddress.Parse(member.Address)!.Authority, StringComparer.Ordinal).Count() < change.Members.Count
                ? "Two witnesses of the proposal have the same address."
                : null);
    }

    /// <summary>Reads a party's own copy of the chain. A copy that is missing or unusable counts as empty, as witnesses send the chain too.</summary>
    public static Committee LoadCopy(string path, Committee known)
    {
        try
        {
            return File.Exists(path) ? LoadChain(path, known) : known;
        }
        catch (ClusterFileException)
        {
            return known;
        }
    }

    /// <summary>Replaces a party's own copy of the chain, unless the copy is as new.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not write there.</exception>
    public static void SaveCopy(string path, Committee committee)
    {
        ArgumentNullException.ThrowIfNull(committee);
        if (LoadCopy(path, committee.At(default)!).Epoch.Value >= committee.Epoch.Value)
        {
            return;
        }

        string partial = $"{path}.{Guid.NewGuid():N}.partial";
        using (FileStream file = new(partial, FileMode.CreateNew))
        {
            file.Write(Encoding.ASCII.GetBytes(ChainText(committee)));
            file.Flush(flushToDisk: true);
        }

        File.Move(partial, path, overwrite: true);
    }

    private static byte[] Read(string path, string label, string source)
    {
        string text = SettingsFile.Read(path, $"Check the path. {source}");
        if (!PemEncoding.TryFind(text, out PemFields fields) || text[fields.Label] != label)
        {
            throw new ClusterFileException(path, 0, $"the file is damaged or of another kind: it has no complete '{label}' block. {source}");
        }

        return PemEncoding.TryFind(text.AsSpan(fields.Location.End.Value), out _)
            ? throw new ClusterFileException(path, 0, $"the file has more than one block. {source}")
            : Convert.FromBase64String(text[fields.Base64Data]);
    }
}
