using System.CommandLine;
using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Cli.Subscribing;

/// <summary>The options that say where reading starts. `subscribe`, `export` and `cursors reset` share them.</summary>
internal static class StartOptions
{
    public const string Earliest = "earliest";
    public const string Latest = "latest";

    private static readonly string[] DateFormats =
        ["yyyy-MM-dd", "yyyy-MM-dd'T'HH:mmK", "yyyy-MM-dd HH:mmK", "yyyy-MM-dd'T'HH:mm:ss.FFFFFFFK", "yyyy-MM-dd HH:mm:ss.FFFFFFFK"];

    public static Option<string?> From { get; } = new("--from")
    {
        HelpName = $"{Earliest}|{Latest}|TIME|POSITION",
        Description = "Start at the oldest retained message (the default), with new messages only, at a time as --since does, or at a position. "
            + "In an ordered topic that is BATCH[:MESSAGE]. Otherwise it is [STREAM:]BATCH[:MESSAGE], where STREAM is the start of "
            + "a stream id, or a publisher's name. Separate the positions of several streams with commas. Other streams are read "
            + "from their beginning.",
    };

    public static Option<int?> Tail { get; } = new("--tail") { HelpName = "N", Description = "Start with the topic's last N messages." };

    public static Option<string?> Since { get; } = new("--since")
    {
        HelpName = "TIME|DATE",
        Description = "Start with the messages that the witnesses stored within this time, such as 1h, or since this date, "
            + "such as 2026-12-24 or 2026-12-24T18:00Z. A date without a zone is local time.",
    };

    public static Option<bool> Ordered { get; } = new("--ordered")
    {
        Description = "Fail unless the topic is ordered, and take only messages with a position. See `bft order`.",
    };

    public static Option<bool> NoOrder { get; } = new("--no-order")
    {
        Description = "Read an ordered topic without waiting for its order. Two readers may then get different sequences.",
    };

    public static Option[] All { get; } = [From, Tail, Since];

    /// <summary>The option that chose the start, or null.</summary>
    public static Option? GivenIn(Session session) => Array.Find(All, session.Has);

    /// <summary>Checks the options, and applies all except a position, which needs <see cref="WithPositionsAsync"/>.</summary>
    /// <exception cref="CommandException">An option is invalid.</exception>
    public static SubscriptionOptions Of(Session session)
    {
        string? problem = All.Count(session.Has) > 1 ? "use only one of --from, --tail and --since."
            : session.Get(Tail) is < 0 or > SubscriptionOptions.TailMax ? "--tail must be from 0 to 1,000,000."
            : null;
        CommandException.ThrowIfAny(problem);
        CommandException.ThrowIf(session.Get(Ordered) && session.Get(NoOrder), "use only one of --ordered and --no-order.");
        CommandException.ThrowIf(
            PositionsIn(session).Length > 0 && session.Get(Ordered) && OrderPositionIn(session) is null,
            $"with --ordered, --from takes earliest, latest, a time, or a position such as 120 or 120:4, but got '{session.Get(From)}'.");
        return new SubscriptionOptions
        {
            Ordered = session.Get(Ordered),
            IgnoreOrder = session.Get(NoOrder),
            From = session.Get(From) is Latest ? StartFrom.Latest : StartFrom.Earliest,
            Tail = session.Get(Tail),
            Since = session.Get(Since) is { } since ? TimeOf(since, session.Now)
                : session.Get(From) is { } from && IsTime(from) ? TimeOf(from, session.Now, "--from")
                : null,
        };
    }

    /// <summary>Finds the streams that --from names.</summary>
    /// <exception cref="CommandException">A position does not name exactly one stream of the topic, or lies beyond its end.</exception>
    public static async Task<SubscriptionOptions> WithPositionsAsync(Session session, Connection connection, Topic topic, SubscriptionOptions options)
    {
        if (PositionsIn(session) is not { Length: > 0 } positions)
        {
            return options;
        }

        // A position without a stream is one that the command has printed, and in an ordered topic it prints those of the order.
        if (OrderPositionIn(session) is { } position && !options.IgnoreOrder
            && (options.Ordered || await connection.Client.Directory.CheckAsync(cluster => cluster.OrderOf(topic) is not null, session.Interrupted)))
        {
            if (position.Batch > 0)
            {
                await RequireBatchAsync(session, connection, topic, position.Batch);
            }

            return options with { Ordered = true, StartAtPosition = position };
        }

        IReadOnlyList<StreamInfo> streams = await connection.Client.GetStreamsAsync(topic, null, session.Interrupted);
        Cursor start = new(topic);
        foreach ((string name, CursorPosition at) in positions)
        {
            connection.LearnNames(streams.Select(stream => stream.Publisher));
            string publisher = connection.Cluster.ClientNamed(name, connection.Client.Identity)?.Name ?? name;
            StreamInfo[] named = [.. streams.Where(stream => connection.Cluster.NameOf(stream.Publisher) == publisher)];
            named = named.Length > 0 ? named : [.. streams.Where(stream => stream.Stream.ToString().StartsWith(name, StringComparison.OrdinalIgnoreCase))];
            string? problem = named switch
            {
                [] => $"topic '{topic}' has no stream{(name.Length == 0 ? "" : $" '{name}'")}.",
                [var one] => at.Next > one.End ? $"the stream ends at batch {one.End.Preceding}, so it has no batch {at.Next}." : null,
                _ => $"topic '{topic}' has several streams, so start the position with one of these ids: "
                    + $"{string.Join(", ", named.Take(8).Select(stream => stream.Stream.ToString()[..8]))}. `bft lag` lists all.",
            };
            start.Set(problem is null ? named[0].Stream : throw new CommandException(ExitCode.Usage, $"--from: {problem}"), at);
        }

        return options with { StartAt = start };
    }

    internal static DateTimeOffset TimeOf(string text, DateTimeOffset now, string option = "--since")
    {
        if (DateTimeOffset.TryParseExact(text.Trim(), DateFormats, CultureInfo.InvariantCulture, DateTimeStyles.AssumeLocal, out DateTimeOffset date))
        {
            return date <= now.AddSeconds(5) ? date : throw new CommandException(
                ExitCode.Usage, $"{option}: '{text}' lies in the future. Use --from latest to read only new messages.");
        }

        // A bare number could be meant as seconds, a year or a Unix time.
        return text.Any(char.IsLetter) && Quantity.Duration(text) is { } age && age >= TimeSpan.Zero
            ? (age < now - DateTimeOffset.UnixEpoch ? now - age : DateTimeOffset.UnixEpoch)
            : throw new CommandException(
                ExitCode.Usage, $"{option}: '{text}' is neither a duration, such as 90s, 1h or 7d, nor a date, such as 2026-12-24 or 2026-12-24T18:00Z.");
    }

    /// <summary>A bare number is a position.</summary>
    private static bool IsTime(string text) => (text.Any(char.IsLetter) && Quantity.Duration(text) is not null)
        || DateTimeOffset.TryParseExact(text.Trim(), DateFormats, CultureInfo.InvariantCulture, DateTimeStyles.AssumeLocal, out _);

    private static async Task RequireBatchAsync(Session session, Connection connection, Topic topic, long batch)
    {
        try
        {
            OrderStatus order = await connection.Client.Orders.GetStatusAsync(topic.Name, session.Interrupted);
            long end = order.OrderedBatches + (order.WaitingBatches ?? 0);
            CommandException.ThrowIf(batch > end, $"--from: the order's next batch is {end}, so it has no batch {batch}.");
        }
        catch (TooFewAnswersException failure) when (!failure.IsRefusal)
        {
            // The reader waits for the witnesses, and then for that position.
        }
    }

    private static OrderPosition? OrderPositionIn(Session session) =>
        OrderPosition.TryParse(session.Get(From)?.Trim(), out OrderPosition position) ? position : null;

    private static (string Stream, CursorPosition At)[] PositionsIn(Session session) =>
        session.Get(From) is { } from and not (Earliest or Latest) && !IsTime(from) ? [.. from.Split(',').Select(PositionOf)] : [];

    private static (string Stream, CursorPosition At) PositionOf(string text)
    {
        // Two numbers are a batch and a message. An id that has only digits is longer than any batch number.
        string[] parts = text.Trim().Split(':');
        parts = parts is [_] || (parts is [{ Length: < 20 } first, _] && first.All(char.IsAsciiDigit)) ? ["", .. parts] : parts;
        return parts is [_, _] or [_, _, _]
            && ulong.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out ulong batch) && Sequence.TryCreate(batch, out Sequence next)
            && int.TryParse(parts.ElementAtOrDefault(2) ?? "0", NumberStyles.None, CultureInfo.InvariantCulture, out int message)
                ? (parts[0], new CursorPosition(next, MessagesTaken: message))
                : throw new CommandException(
                    ExitCode.Usage,
                    $"--from takes earliest, latest, a time such as 1h, or a position such as 4:17 or 9f3a61c2:4:17, but got '{text}'. "
                        + "To resume at a cursor, give only --cursor NAME.");
    }
}
