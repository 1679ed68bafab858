using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Cli.Proofs;

/// <summary>`bft evidence`: who is proven faulty, as the witnesses know it.</summary>
internal static class EvidenceCommand
{
    private static readonly Option<string?> Out = new("--out", "-o")
    {
        HelpName = "DIR",
        Description = "Save each piece of evidence as a file in this directory, for `bft verify`.",
    };

    public static Command Create() => new Subcommand(
        "evidence", "List the publishers and witnesses that are proven faulty.", RunAsync)
    {
        Takes = [Options.Cluster, Options.Identity, Connection.AnswerTime, Out, .. HostOptions.OfClient],
        Examples = """
            Examples:
              bft evidence --cluster cluster/cluster.yaml
              bft evidence --out proofs; bft verify proofs/witness-2-….evidence
              bft evidence --json

            Evidence is a pair of conflicting signatures by one publisher or witness. This command fetches it from
            the witnesses and verifies it locally, so a faulty witness can hide evidence but cannot invent it.

            Exit codes:
               0  a quorum of witnesses answered, and none has evidence
               2  no witness answered
              10  the witnesses refused this identity
              12  fewer than a quorum answered, and none has evidence
              13  evidence was found
            """,
    };

    private static async Task<ExitCode> RunAsync(Session session)
    {
        await using Connection connection = Connection.OpenToAsk(session);
        WitnessEvidence[] answers = await connection.Client.GetEvidenceAsync(session.Interrupted);
        EvidenceFolder? folder = session.Get(Out) is { } path ? new EvidenceFolder(path) : null;
        int pieces = 0;
        foreach (IGrouping<(Bft.Crypto.PublicKey, Slot), (VerifiedEvidence Piece, int Witness)> copies in answers
            .SelectMany(answer => answer.Evidence.Select(piece => (Piece: piece, Witness: answer.Witness.Value)))
            .GroupBy(one => (one.Piece.Offender, one.Piece.Slot)))
        {
            pieces++;
            EvidenceReport.Of(copies.First().Piece, connection.Cluster)
                .Show(session, "evidence", [.. copies.Select(one => one.Witness)], folder?.Save(copies.First().Piece));
        }

        foreach (WitnessEvidence answer in answers.Where(answer => answer.Problem is not null))
        {
            session.Note($"Witness {answer.Witness.Value}: {WitnessWatch.Sentence(answer.Problem!)}");
            session.Event(new WitnessProblemEvent(answer.Witness.Value, answer.Problem!));
        }

        int answering = answers.Count(answer => answer.Problem is null);
        int quorum = connection.Cluster.Committee.Size.Quorum;
        session.Say($"{pieces} proven fault{(pieces == 1 ? "" : "s")}; {answering} of {answers.Length} witnesses sent a complete answer.");
        session.Event(new FaultsEvent(pieces, answers.Length, answering, quorum));

        return pieces > 0 ? ExitCode.Evidence
            : answers.Count(answer => answer.IsRefusal) >= connection.Cluster.Committee.Size.OneCorrect ? ExitCode.Invalid
            : answering == 0 ? ExitCode.Unreachable
            : answering < quorum ? ExitCode.UnderQuorum
            : ExitCode.Ok;
    }
}
