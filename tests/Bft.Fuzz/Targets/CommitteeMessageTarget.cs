using Bft.Crypto;
using Bft.Fuzz.Samples;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Fuzz.Targets;

/// <summary>The messages about a change of committee, which witnesses, operators and receivers exchange.</summary>
internal sealed class CommitteeMessageTarget() : Target<CommitteeMessage?>("committee-message")
{
    public override int LengthMax => 64 * 1024;

    public override IEnumerable<Seed> Seeds()
    {
        BatchRef[] batches = [.. World.Batches.Take(3).Select(batch => batch.Reference)];
        InventoryCursor cursor = new(new Epoch(1), Reading: 7, batches[0], List: 2);
        InventoryPage page = new(cursor, cursor with { List = 3 }, new Run(9), Epoch.Zero, batches[..1], batches[1..], [World.Stream.Header]);
        WitnessSet some = new(0b1011);
        (string Name, CommitteeMessage Message)[] samples =
        [
            ("votes", new VotesMessage([Changes.Approvals, Changes.TooFewConfirmations])),
            ("inventory-request", new InventoryRequest(cursor)),
            ("inventory-page", page),
            ("question", new BatchQuestion(batches)),
            ("answer", new BatchAnswer(batches)),
            ("statements", new StatementsAnswer([.. World.Batches.Take(3).Select(batch => batch.Statement.Statement)])),
            ("cancel-request", new CancelRequest(Changes.Proposal)),
            ("readiness-answer", new ReadinessAnswer(Changes.Possession, AskedAtMs: 1000, StoredBatches: 5)),
            ("report-request", new ReportRequest(Changes.Proposal)),
            ("approval-request", new ApprovalRequest(Changes.Proposal)),
            ("report", new CommitteeReport(new Epoch(1), Epoch.Zero, some, some, 5, [Changes.Approvals, Changes.Possession]) { Refusal = "größer" }),
        ];
        (string Name, CommitteeMessage Message)[] edges =
        [
            ("no-votes", new VotesMessage([])),
            ("most-votes", new VotesMessage([.. Enumerable.Repeat(Changes.Proposal, VotesMessage.CountMax)])),
            ("too-many-votes", new VotesMessage([.. Enumerable.Repeat(Changes.Proposal, VotesMessage.CountMax + 1)])),
            ("longest-question", new BatchQuestion([.. Enumerable.Repeat(batches[0], BatchQuestion.CountMax)])),
            ("too-long-question", new BatchQuestion([.. Enumerable.Repeat(batches[0], BatchQuestion.CountMax + 1)])),
            ("last-page", page with { Next = null, Tips = [], Open = [], Retired = [] }),
            ("many-retired", page with { Retired = [.. Enumerable.Repeat(World.Stream.Header, 300)] }),
            ("plain-report-request", new ReportRequest()),
        ];
        return samples.SelectMany(sample => Edges.Of(sample.Name, sample.Message.Encode()))
            .Concat(edges.Select(edge => new Seed(edge.Name, edge.Message.Encode())));
    }

    protected override CommitteeMessage? Decode(byte[] input) =>
        CommitteeMessage.TryParse(World.Committee.Cluster, input, out CommitteeMessage? message) ? message : null;

    protected override Outcome Judge(byte[] input, CommitteeMessage? decoded)
    {
        if (decoded is null)
        {
            return Outcome.Rejected(input.FirstOrDefault());
        }

        // A report is only shown, so its reader repairs a broken text and caps a count instead of refusing it.
        if (decoded is not CommitteeReport report || (report.StoredBatches < long.MaxValue && !report.Refusal.Contains('\ufffd', StringComparison.Ordinal)))
        {
            OracleException.RequireSame(input, decoded.Encode(), "A committee message");
        }

        IReadOnlyList<Votes> all = decoded switch
        {
            VotesMessage message => message.Votes,
            CommitteeReport message => message.Votes,
            ApprovalRequest message => [message.Proposal],
            CancelRequest message => [message.Proposal],
            ReadinessAnswer message => [message.Possession],
            ReportRequest { Proposal: { } proposal } => [proposal],
            _ => [],
        };
        Outcome outcome = Outcome.Accepted.With(input[0]).Sized(input.Length).Sized(all.Count);
        foreach (Votes votes in all.Take(4))
        {
            if (votes.TryVerify(World.Committee, Ed25519.Instance, out _, out RejectReason reason))
            {
                Changes.RequireSigned(votes);
            }

            outcome = outcome.With((ulong)reason);
        }

        return outcome;
    }
}
