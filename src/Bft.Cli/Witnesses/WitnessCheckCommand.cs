using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Node;
using Bft.Protocol.Model;

namespace Bft.Cli.Witnesses;

/// <summary>`bft witness check`: reads a stopped witness's data directory, or a backup of it, and names what is damaged.</summary>
internal static class WitnessCheckCommand
{
    private static readonly Argument<string> Data = new("DIR")
    {
        Description = "The data directory of a witness that is not running, or a copy of it.",
    };

    private static readonly Option<string?> Tiering = new("--tiering")
    {
        HelpName = "FILE",
        Description = "The witness's tiering file, if some of its history is only in an object store.",
    };

    public static Command Create() => new Subcommand("check", "Check a witness's data directory, or a backup of it, for damage.", Run)
    {
        Takes = [Data, Options.Cluster, Tiering],
        Examples = """
            Examples:
              bft witness check witness/data
              bft witness check /mnt/snapshot --cluster cluster.yaml --tiering tiering.yaml

            The check reads every record, needs no key, asks no witness and changes nothing. It exits with 34 if a
            witness could not start on the directory, or could not read all that it stores there.
            """,
    };

    private static void Run(Session session)
    {
        string directory = session.Get(Data);
        CommandException.ThrowIf(!Directory.Exists(directory), $"{directory} is no directory.");
        DataReport report = new DataCheck(directory, ClusterFolder.Of(session).Load(), session.Get(Tiering)).Run(session.Interrupted);
        Write(session, report);
        CommandException.ThrowIf(
            report.Findings.Unreadable.Count > 0,
            $"{directory} is damaged, and cannot serve all its messages. Use another copy, unless other witnesses have them.",
            ExitCode.NodeJournalDamaged);
        string batches = Counted.Batches(report.Batches);
        string topics = Counted.Of(report.Topics, "topic", "topics");
        session.Say($"✓ All records can be read. {directory} belongs to witness {report.Witness.Value} in epoch {report.Epoch}, "
            + $"and holds {batches} in {topics}.");
    }

    private static void Write(Session session, DataReport report)
    {
        StoreFindings findings = report.Findings;
        foreach ((string file, string fault) in findings.Files)
        {
            session.Answer($"{file}: {fault}");
        }

        foreach ((Topic topic, long records) in findings.Unreadable)
        {
            session.Answer($"Topic '{topic}': {Counted.Of(records, "record", "records")} cannot be read.");
        }

        session.Event(new CheckedEvent(
            Ok: findings.Unreadable.Count == 0,
            Witness: report.Witness.Value,
            Epoch: report.Epoch,
            Topics: report.Topics,
            Batches: report.Batches,
            Files: findings.Files.Select(file => new DamagedFileJson(file.Key, file.Value)),
            Unreadable: findings.Unreadable.Select(topic => new UnreadableTopicJson(topic.Key.Name, topic.Value))));
    }
}
