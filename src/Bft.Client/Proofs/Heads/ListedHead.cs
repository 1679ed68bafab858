using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>A verified head with its whole list, in the order of the stream ids.</summary>
internal sealed record ListedHead(SignedHead Head, HeadEntry[] Entries)
{
    public static QueryFrame QueryFor(Topic topic, Digest nonce) => new() { Topic = topic, HeadNonce = nonce };

    public static bool Answers(SignedHead head, QueryFrame query, Committee committee, WitnessIndex witness, ISignatureScheme scheme) =>
        head.Topic == query.Topic && head.Nonce == query.HeadNonce && head.Epoch == committee.Epoch && head.Witness == witness
        && head.IsSigned(committee, scheme);

    /// <summary>Returns null if a witness's answer has no valid head for the query.</summary>
    public static ListedHead? Verify(ListingFrame answer, QueryFrame query, Committee committee, WitnessIndex witness, ISignatureScheme scheme) =>
        SignedHead.Parse(answer.Head.Span) is { } head && Answers(head, query, committee, witness, scheme)
        && HeadEntry.ParseAll(answer.HeadEntries.Span, head.Cluster, head.Topic) is { } entries && head.Lists(entries)
            ? new ListedHead(head, entries)
            : null;
}
