using System.Diagnostics.Metrics;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Counts each notice of a bus, and passes it to the application.</summary>
internal static class BusNotices
{
    private static readonly Meter Meter = new(Telemetry.SourceName);

    private static readonly Counter<long> Notices = Meter.CreateCounter<long>(
        "bft.bus.notices", "{notice}", "Messages that the bus skipped, and consumers that were held up, by cause.");

    public static void Report(this MessageBus bus, BusNoticeKind kind, Topic topic, MessagePosition? position, string description)
    {
        Notices.Add(1, new("bft.cause", kind.ToString()), new("messaging.destination.name", topic.Name));
        bus.Options.OnNotice?.Invoke(new BusNotice(kind, topic, position, description));
    }

    /// <summary>Reports a skipped message. The reason follows the word "because".</summary>
    public static void ReportSkipped(this MessageBus bus, BusNoticeKind kind, ReceivedMessage message, string reason) =>
        bus.Report(kind, message.Topic, message.Position, PlainText.Escape(
            $"The message {message.Position} from {message.SenderName ?? message.Sender.ToString()} was skipped because {reason}"));

    public static void ReportDuplicate(this MessageBus bus, ReceivedMessage message) =>
        bus.ReportSkipped(BusNoticeKind.Duplicate, message, $"an earlier one had the same payload and the id '{message.Envelope.Id}'.");

    /// <summary>Returns true, and reports it, if the message's expiry has passed.</summary>
    public static bool SkipsAsExpired(this MessageBus bus, ReceivedMessage message)
    {
        if (!(bus.Now - message.Envelope.Expires is { Ticks: >= 0 } late))
        {
            return false;
        }

        bus.Report(BusNoticeKind.Expired, message.Topic, message.Position, FormattableString.Invariant(
            $"The message {message.Position} was skipped because it expired {late.TotalSeconds:0.###} s ago. ")
            + "If that is unexpected, compare the clocks of its sender and of this machine.");
        return true;
    }
}
