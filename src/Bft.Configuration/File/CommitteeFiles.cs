using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Verification;
using Bft.Storage;

namespace Bft.Configuration;

/// <summary>The two text files of a change of committee: a proposal, and the chain of certified changes.</summary>
internal static class CommitteeFiles
{
    private const string ChainLabel = "BFT COMMITTEE CHAIN";
    private const string ProposalLabel = "BFT COMMITTEE PROPOSAL";
    private const string ChainSource = "`bft committee export` writes a chain.";
    private const string ProposalSource = "`bft committee propose` writes a proposal.";
    private const string EditedKeys = "If cluster.yaml was edited, undo that: its name, nonce, limits and the keys under 'witnesses' "
        + "must stay as they were, also after a key is rotated or a witness leaves.";
    private const string ExpiryPrefix = "Expires:";
    private const string ExpiryFormat = "yyyy-MM-dd'T'HH:mm:ss'Z'";

    /// <summary>A process that was suspended while it saved must not hold up the others for ever.</summary>
    private static readonly TimeSpan SaveTimeout = TimeSpan.FromSeconds(10);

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

    /// <summary>Returns the text of a proposal's file with its expiry, which stands outside the block.</summary>
    public static string ProposalText(Votes proposal, DateTimeOffset expires) =>
        $"{ProposalText(proposal)}{ExpiryPrefix} {expires.UtcDateTime.ToString(ExpiryFormat, CultureInfo.InvariantCulture)}\n";

    /// <summary>Reads the expiry in a proposal's file. A file of 0.2.0 has none.</summary>
    /// <exception cref="ClusterFileException">The file is unreadable, or its expiry is malformed.</exception>
    public static DateTimeOffset? LoadExpiry(string path) =>
        SettingsFile.Read(path, $"Check the path. {ProposalSource}").Split('\n', StringSplitOptions.TrimEntries)
            .Where(line => line.StartsWith(ExpiryPrefix, StringComparison.Ordinal)).ToArray() switch
        {
            [] => null,
            [var line] when DateTimeOffset.TryParseExact(
                line[ExpiryPrefix.Length..].Trim(), ExpiryFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal,
                    out DateTimeOffset time) => time,
            _ => throw new ClusterFileException(path, 0, $"the proposal's expiry is damaged. {ProposalSource}"),
        };

    /// <summary>Verifies the chain in a file, and returns the later of its last committee and the known one.</summary>
    /// <exception cref="ClusterFileException">The file is unreadable, malformed, or not a chain of this cluster.</exception>
    public static Committee LoadChain(string path, Committee known)
    {
        ArgumentNullException.ThrowIfNull(known);
        return known.TryFollow(Read(path, ChainLabel, ChainSource), Ed25519.Instance, out Committee? newest, out RejectReason reason)
            ? newest
            : throw new ClusterFileException(path, 0, $"the chain of committees is invalid: {RejectSentence.Of(reason)}. "
                + (reason == RejectReason.OtherCluster ? EditedKeys : ChainSource));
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

    /// <summary>Replaces a party's own copy of the chain durably, unless the copy is as new.</summary>
    /// <remarks>Threads and processes that save at once take turns at a lock file beside the copy.</remarks>
    /// <exception cref="IOException">The file cannot be written or flushed.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not write there.</exception>
    public static void SaveCopy(string path, Committee committee)
    {
        ArgumentNullException.ThrowIfNull(committee);
        if (IsSaved(path, committee))
        {
            return;
        }

        using FileStream turn = FileTurn.Open(path + ".lock", SaveTimeout);
        if (IsSaved(path, committee))
        {
            return;
        }

        string temporary = path + DurableFile.TemporarySuffix;
        File.Delete(temporary);
        try
        {
            using FileStream file = new(temporary, FileMode.CreateNew);
            file.Write(Encoding.ASCII.GetBytes(ChainText(committee)));
            DurableFile.Replace(path, file);
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    private static bool IsSaved(string path, Committee committee) =>
        LoadCopy(path, committee.At(default)!).Epoch.Value >= committee.Epoch.Value;

    internal static byte[] Read(string path, string label, string source)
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
