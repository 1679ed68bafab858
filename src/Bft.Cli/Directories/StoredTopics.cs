using System.CommandLine;
using System.Text;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Directories;

/// <summary>The first table of `bft topic list`: the topics that have messages, and that this identity may read.</summary>
internal static class StoredTopics
{
    private const int LimitByDefault = 100;

    public static Argument<string?> Prefix { get; } = new("PREFIX")
    {
        Description = "List only the topics whose names start with this text.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private static readonly Option<int?> Limit = new("--limit", "-n") { HelpName = "N", Description = "List at most this many topics. Default: 100." };
    private static readonly Option<string?> After = new("--after") { HelpName = "TOPIC", Description = "Continue the list after this name." };
    private static readonly Option<bool> All = new("--all") { Description = "List all topics, however many there are." };

    public const string Explanation = """
        A topic appears with its first certified message. The figures count what retention keeps. They are the
        witnesses' claims and not proofs: the command merges at least n - f answers, so that f lying witnesses can
        neither invent a topic nor inflate a figure. A ~ marks a count that the witnesses have not finished.
        """;

    public static Symbol[] Choices => [Prefix, Limit, After, All];

    /// <exception cref="CommandException">An option is invalid.</exception>
    public static void Check(Session session)
    {
        (string prefix, string? after) = (session.Get(Prefix) ?? "", session.Get(After));
        string? problem = session.Get(Limit) < 1 ? "--limit must be at least 1."
            : session.Get(All) && session.Has(Limit) ? "use only one of --all and --limit."
            : Math.Max(Encoding.UTF8.GetByteCount(prefix), Encoding.UTF8.GetByteCount(after ?? "")) > Topic.LengthMax
                ? $"a topic name has at most {Topic.LengthMax} bytes."
            : null;
        CommandException.ThrowIfAny(problem);
    }

    public static async Task ShowAsync(Session session, Connection connection)
    {
        string prefix = session.Get(Prefix) ?? "";
        string? after = session.Get(After);
        int left = session.Get(All) ? int.MaxValue : session.Get(Limit) ?? LimitByDefault;
        TextTable table = new("Topic", ">Publishers", ">Streams", ">Messages", ">Size", ">Last activity");
        long listed = 0;
        await using (new ProgressLine(session, () => $"{Amounts.Number(Volatile.Read(ref listed))} topics listed"))
        {
            do
            {
                TopicPage page = await connection.Client.GetTopicsAsync(prefix, after, Math.Min(left, BftClient.TopicsPerPageMax), session.Interrupted);
                foreach (TopicInfo topic in page.Topics)
                {
                    Add(session, table, topic);
                }

                (after, left, listed) = (page.Next, left - page.Topics.Count, listed + page.Topics.Count);
            }
            while (after is not null && left > 0);
        }

        table.Show(session, prefix.Length == 0 ? "No topic that this identity may read has messages." : $"No topic that starts with '{prefix}' has messages.");
        if (after is not null)
        {
            session.Note($"There are more topics. Continue with --after {Screen.Quoted(after)}, or use --all.");
            session.Event(new MoreTopicsEvent(after));
        }

        if (listed > 0 && !session.IsJson)
        {
            session.Note("The figures are the witnesses' claims, merged from a quorum. They are not verified.");
            session.Note("The size is that of the messages alone. `bft status` shows what the largest topics take with their proofs.");
        }
    }

    private static void Add(Session session, TextTable table, TopicInfo topic)
    {
        table.Add(
            topic.Topic.Name, Amounts.Number(topic.Publishers), Amounts.Number(topic.Streams), Amounts.Number(topic.Messages, topic.IsEstimate),
            Amounts.Size(topic.Bytes), $"{Amounts.Age(topic.LastActivity, session.Now)} ago");
        session.Event(new StoredTopicEvent(
            Topic: topic.Topic.Name,
            Publishers: topic.Publishers,
            Streams: topic.Streams,
            Messages: topic.Messages,
            Bytes: topic.Bytes,
            LastActivity: topic.LastActivity.UtcDateTime,
            Estimated: topic.IsEstimate));
    }
}
