using Bft.Fuzz.Samples;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Fuzz.Targets;

/// <summary>The extension of a committee message. The first byte chooses the message that the rest extends.</summary>
internal sealed class CommitteeExtensionTarget() : Target<CommitteeMessage?>("committee-extension")
{
    private static readonly ApprovalTerms Terms = new(ExpiresAtMs: 1_000_000, IsUrgent: true);

    private static readonly VoterState Voter = new()
    {
        Epoch = new Epoch(1),
        EndedAttempt = 1,
        BoundTo = Changes.Proposal.Change.Digest,
        ApprovedAttempt = 2,
        ApprovedChange = Changes.Proposal.Change.Digest,
        Terms = Terms,
        Unready = new WitnessSet(0b100),
    };

    private static readonly CommitteeMessage[] Messages =
    [
        new VotesMessage([Changes.Approvals]) { Voter = Voter },
        new CommitteeReport(new Epoch(1), Epoch.Zero, default, default, 0, [Changes.Approvals]) { Voter = Voter },
        new ApprovalRequest(Changes.Proposal) { Terms = Terms },
        new ReadinessQuestion(Changes.Proposal, AskedAtMs: 1000),
    ];

    public override IEnumerable<Seed> Seeds() =>
        Messages.SelectMany((message, index) => Edges.Of(message.GetType().Name, [(byte)index, .. message.EncodeExtension()]));

    protected override CommitteeMessage? Decode(byte[] input) => Parse(input, input.AsSpan(Math.Min(1, input.Length)));

    protected override Outcome Judge(byte[] input, CommitteeMessage? decoded)
    {
        CommitteeMessage carrier = CarrierOf(input);
        if (decoded is null)
        {
            // An approval depends on its terms, and a question about readiness consists of its extension.
            return carrier is ApprovalRequest or ReadinessQuestion
                ? Outcome.Rejected(1)
                : throw new OracleException("A malformed extension made a well-formed message count for nothing.");
        }

        OracleException.RequireSame(carrier.Encode(), decoded.Encode(), "The message beside an extension");
        byte[] written = decoded.EncodeExtension();
        OracleException.RequireSame(written, Parse(input, written)?.EncodeExtension() ?? [], "An extension");
        return Outcome.Accepted.With((ulong)Array.IndexOf(Messages, carrier)).Sized(written.Length);
    }

    private static CommitteeMessage CarrierOf(byte[] input) => Messages[input.FirstOrDefault() % Messages.Length];

    private static CommitteeMessage? Parse(byte[] input, ReadOnlySpan<byte> extension) =>
        CommitteeMessage.TryParse(World.Committee.Cluster, CarrierOf(input).Encode(), extension, out CommitteeMessage? message) ? message : null;
}
