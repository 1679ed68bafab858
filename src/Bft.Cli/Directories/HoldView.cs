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
            session.Answer($"{TextOf(hold)}.");
            session.Event("hold", fields =>
            {
                fields.WriteString("topic", topic.Name);
                fields.WriteString("consumer", hold.Consumer);
                fields.WriteNumber("messages", hold.Messages);
                fields.WriteNumber("bytes", hold.Bytes);
                fields.WriteNumber("copiedBytes", hold.CopiedBytes);
                fields.WriteString("oldest", hold.Oldest?.UtcDateTime.ToString("O"));
            });
        }
    }

    public static string TextOf(ConsumerHold hold) =>
        hold.CopiedBytes > 0 ? $"{InTopic(hold)}, apart from {Amounts.Size(hold.CopiedBytes)} of copies of older messages" : InTopic(hold);

    private static string InTopic(ConsumerHold hold) => hold.Oldest is { } oldest
        ? $"{hold.Consumer} holds {Amounts.Size(hold.Bytes)} in {Counted.Messages(hold.Messages)}, the oldest from {Amounts.Age(oldest)} ago"
        : $"{hold.Consumer} holds nothing";
}
