using System.Text;
using System.Text.Json;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Groups;

/// <summary>Prints dead letters, as text and as JSON.</summary>
internal static class DeadLetterView
{
    private const int PreviewBytes = 32;

    public static string SenderOf(DeadLetter letter) => letter.SenderName ?? letter.Sender.ToString()[..8];

    public static string ReasonOf(DeadLetter letter) => (letter.IsFromMember ? "" : "(not from a member) ") + letter.Reason;

    public static string PreviewOf(DeadLetter letter) => PayloadText.Preview(letter.Preview.Span, PreviewBytes, PayloadText.AsLine);

    public static string WhyNoPayload(DeadLetterDetails details) =>
        details.Job?.Error?.Description
        ?? (details.IsLarge ? "The job is a large message, which only a worker or `bft subscribe` assembles."
            : "The job cannot be read from its topic, and the letter has no copy.");

    public static void WriteName(Utf8JsonWriter fields, string group, DeadLetter letter)
    {
        fields.WriteString("group", group);
        fields.WriteString("id", letter.Id);
        fields.WriteString("topic", letter.Topic.Name);
        MessageJson.WritePosition(fields, letter.JobPosition);
    }

    public static void ShowList(Session session, string group, IReadOnlyList<DeadLetter> letters)
    {
        TextTable table = new("Id", "Topic", "Sender", ">Deliveries", "Job", "Reason");
        foreach (DeadLetter letter in letters)
        {
            table.Add(letter.Id, letter.Topic.Name, SenderOf(letter), Amounts.Number(letter.Deliveries), PreviewOf(letter), ReasonOf(letter));
            session.Event("deadLetter", fields => Write(fields, group, letter));
        }

        table.Show(session, $"The group '{group}' has no dead letters.");
    }

    public static void ShowDetails(Session session, string group, DeadLetterDetails details)
    {
        (DeadLetter letter, ReceivedMessage? job) = (details.Letter, details.Job);
        (string Name, string? Text)[] lines =
        [
            ("Id", letter.Id), ("Topic", letter.Topic.Name), ("Position", letter.JobPosition.ToString()), ("Sender", SenderOf(letter)),
            ("Deliveries", Amounts.Number(letter.Deliveries)), ("Reason", ReasonOf(letter)),
            ("Retry", details.WhyNotRetryable is { } why ? $"Not possible. {why}" : "Possible, because the topic still has the job."),
            ("Subject", job?.Subject), ("Key", PayloadText.AsLine((job?.Key ?? default).Span)), ("Type", job?.ContentType),
            .. (job?.Headers ?? []).Select(header => ("Header", TextOf(header))),
            ("Payload", job is { Error: null } ? Counted.Bytes(job.Length) + (job.IsEncrypted ? ", decrypted" : "") : WhyNoPayload(details)),
        ];
        session.Answer(TerminalText.Lines(lines.Where(line => !string.IsNullOrEmpty(line.Text)).Select(line => $"{line.Name + ":",-12}{line.Text}")));
        if (job is { Error: null, Length: > 0 })
        {
            session.Answer(TerminalText.Lines(["", .. PayloadText.WithLineEnds(job.Payload.Span).ReplaceLineEndings("\n").TrimEnd('\n').Split('\n')]));
        }

        session.Event("deadLetter", fields =>
        {
            Write(fields, group, letter);
            fields.WriteString("notRetryable", details.WhyNotRetryable);
            fields.WriteBoolean("large", details.IsLarge);
            if (job is not null)
            {
                fields.WriteStartObject("job");
                MessageJson.Write(fields, job);
                fields.WriteEndObject();
            }
        });
    }

    private static string TextOf(MessageHeader header) => $"{header.Name}: {PayloadText.AsLine(header.Value.Span)}";

    private static void Write(Utf8JsonWriter fields, string group, DeadLetter letter)
    {
        WriteName(fields, group, letter);
        MessageJson.WritePublisher(fields, letter.Sender, letter.SenderName);
        fields.WriteNumber("deliveries", letter.Deliveries);
        fields.WriteString("reason", letter.Reason);
        fields.WriteString("preview", Encoding.UTF8.GetString(letter.Preview.Span));
        fields.WriteString("letter", letter.Position.ToString());
        fields.WriteBoolean("fromMember", letter.IsFromMember);
    }
}
