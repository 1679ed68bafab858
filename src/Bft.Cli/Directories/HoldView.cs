using Bft.Cli.Directories;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli;

/// <summary>Says how much a topic keeps for each of its consumers.</summary>
internal static class HoldView
{
    public static async Task ShowAsync(Session session, BftClient client, Topic topic)
    {
        if (topic.Name.EndsWith('*') || !client.Cluster.RulesOf(topic).MayList(client.Identity))
        {
            return;
        }

        foreach (ConsumerHold hold in await client.GetHoldsAsync(topic, session.Interrupted))
        {
            session.Answer($"{TextOf(hold, session.Now)}.");
            session.Event(new HoldEvent(
                topic.Name, hold.Consumer, hold.Messages, hold.Bytes, hold.CopiedBytes, hold.Oldest?.UtcDateTime.ToString("O")));
        }
    }

    public static string TextOf(ConsumerHold hold, DateTimeOffset now) => hold.CopiedBytes > 0
        ? $"{InTopic(hold, now)}, apart from {Amounts.Size(hold.CopiedBytes)} of copies of older messages"
        : InTopic(hold, now);

    private static string InTopic(ConsumerHold hold, DateTimeOffset now) => hold.Oldest is { } oldest
        ? $"{hold.Consumer} holds {Amounts.Size(hold.Bytes)} in {Counted.Messages(hold.Messages)}, the oldest from {Amounts.Age(oldest, now)} ago"
        : $"{hold.Consumer} holds nothing";
}
