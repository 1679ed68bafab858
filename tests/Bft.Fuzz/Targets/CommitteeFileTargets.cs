using System.Security.Cryptography;
using System.Text;
using Bft.Configuration;
using Bft.Fuzz.Samples;
using Bft.Protocol.Membership;

namespace Bft.Fuzz.Targets;

/// <summary>A text file with one PEM block, which operators send to each other.</summary>
internal abstract class CommitteeFileTarget<T>(string name, string sample) : Target<(T? Value, string? Refusal)>(name), IDisposable
    where T : class
{
    private readonly string _path = Path.Combine(Path.GetTempPath(), $"bft-fuzz-{Guid.NewGuid():N}");

    public override IReadOnlyList<byte[]> Words { get; } =
        [.. new[] { "-----BEGIN ", "-----END ", "-----", "BFT COMMITTEE CHAIN", "BFT COMMITTEE PROPOSAL", "=", "\r\n", "\t", "\ufeff" }.Select(Encoding.UTF8.GetBytes)];

    /// <summary>The text is held as bytes and as characters. An empty file cannot be told from a pipe, which gets a buffer of the largest size.</summary>
    public override long AllocatedMax(int length) => (16L * length) + (64 * 1024) + (length == 0 ? ClusterFile.LengthMax : 0);

    public override IEnumerable<Seed> Seeds() =>
    [
        .. Edges.Of("sample", Encoding.UTF8.GetBytes(sample)),
        new("two-blocks", Encoding.UTF8.GetBytes(sample + sample)),
        new("crlf", Encoding.UTF8.GetBytes(sample.ReplaceLineEndings("\r\n"))),
        new("utf-16", [.. Encoding.Unicode.Preamble, .. Encoding.Unicode.GetBytes(sample)]),
        new("other-label", Encoding.UTF8.GetBytes(sample.Replace("BFT COMMITTEE", "OTHER", StringComparison.Ordinal))),
        new("empty", []),
    ];

    /// <summary>Changes the bytes inside the block, because most changes of the text only break its base64.</summary>
    public override byte[]? Change(byte[] input, Mutator mutator)
    {
        string text = Encoding.UTF8.GetString(input);
        if (!PemEncoding.TryFind(text, out PemFields fields))
        {
            return null;
        }

        byte[] block = Convert.FromBase64String(text[fields.Base64Data]);
        return Encoding.UTF8.GetBytes(PemEncoding.WriteString(text[fields.Label], mutator.Change(block, block, [], LengthMax / 2)));
    }

    public void Dispose() => File.Delete(_path);

    protected abstract T Load(string path);

    protected abstract Outcome Judge(T value);

    protected sealed override (T? Value, string? Refusal) Decode(byte[] input)
    {
        File.WriteAllBytes(_path, input);
        try
        {
            return (Load(_path), null);
        }
        catch (ClusterFileException refusal)
        {
            return (null, refusal.Message.Replace(_path, "", StringComparison.Ordinal));
        }
    }

    protected sealed override Outcome Judge(byte[] input, (T? Value, string? Refusal) decoded) =>
        decoded.Value is { } value ? Judge(value) : Outcome.Rejected(string.Concat(decoded.Refusal!.Where(char.IsAsciiLetter)));
}

/// <summary>committee.bft.</summary>
internal sealed class ChainFileTarget() : CommitteeFileTarget<Committee>("chain-file", CommitteeFiles.ChainText(Changes.Last))
{
    protected override Committee Load(string path) => CommitteeFiles.LoadChain(path, World.Committee);

    protected override Outcome Judge(Committee value)
    {
        Changes.RequireCertified(value);
        return Outcome.Accepted.With(value.Epoch.Value);
    }
}

/// <summary>The file that <c>bft committee approve</c> reads. Nobody has signed it, so its checks see any change.</summary>
internal sealed class ProposalFileTarget() : CommitteeFileTarget<Votes>("proposal-file", CommitteeFiles.ProposalText(Changes.Proposal))
{
    protected override Votes Load(string path) => CommitteeFiles.LoadProposal(path);

    protected override Outcome Judge(Votes value)
    {
        OracleException.Require(value is { Kind: VoteKind.Approval, Signatures: [] }, "Votes were taken for a proposal.");
        if (CommitteeFiles.WhyInvalid(value.Change, World.Committee) is { } why)
        {
            return Outcome.Accepted.With(why[..Math.Min(why.Length, 20)]);
        }

        Committee next = World.Committee.After(value);
        OracleException.Require(
            next.Size.Count >= CommitteeSize.Min && next.Keys.Distinct().Count() == next.Size.Count && next.Set.Count == next.Size.Count,
            "A proposal passed that leaves too few witnesses, or one of them twice.");
        return Outcome.Accepted.Sized(next.Size.Count);
    }
}
