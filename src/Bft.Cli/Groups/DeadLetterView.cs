using System.Text;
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

    public static IEnumerable<string> WarningsOf(DeadLetterList list)
    {
        if (list.HasWithheld)
        {
            yield return "Some dead letters are left out, because this identity may not read their jobs, or those are purged.";
        }

        if (!list.IsComplete)
        {
            yield return "There are more dead letters. They appear when these are retried or removed.";
        }
    }

    public static void ShowList(Session session, string group, IReadOnlyList<DeadLetter> letters)
    {
        TextTable table = new("Id", "Topic", "Sender", ">Deliveries", "Job", "Reason");
        foreach (DeadLetter letter in letters)
        {
            table.Add(letter.Id, letter.Topic.Name, SenderOf(letter), Amounts.Number(letter.Deliveries), PreviewOf(letter), ReasonOf(letter));
            session.Event(EventOf(group, letter, details: null));
        }

        table.Show(session, $"The group '{group}' has no dead letters.");
    }

    /// <summary>Returns what is known of a letter, apart from its job's payload. The texts are not escaped.</summary>
    public static IEnumerable<(string Name, string Text)> FieldsOf(DeadLetterDetails details)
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
        return lines.Where(line => !string.IsNullOrEmpty(line.Text)).Select(line => (line.Name, line.Text!));
    }

    public static string? PayloadOf(DeadLetterDetails details) =>
        details.Job is { Error: null, Length: > 0 } job ? PayloadText.WithLineEnds(job.Payload.Span) : null;

    public static void ShowDetails(Session session, string group, DeadLetterDetails details)
    {
        session.Answer(TerminalText.Lines(FieldsOf(details).Select(line => $"{line.Name + ":",-12}{line.Text}")));
        if (PayloadOf(details) is { } payload)
        {
            session.Answer(TerminalText.Lines(["", .. payload.ReplaceLineEndings("\n").TrimEnd('\n').Split('\n')]));
        }

        DeadLetterDetailsJson more = new(details.WhyNotRetryable, details.IsLarge, details.Job is { } job ? new ContentJson(job) : null);
        session.Event(EventOf(group, details.Letter, more));
    }

    private static string TextOf(MessageHeader header) => $"{header.Name}: {PayloadText.AsLine(header.Value.Span)}";

    private static DeadLetterEvent EventOf(string group, DeadLetter letter, DeadLetterDetailsJson? details) => new(
        Subject: DeadLetterNameJson.Of(group, letter),
        Publisher: letter.Sender.ToString(),
        Name: letter.SenderName,
        Deliveries: letter.Deliveries,
        Reason: letter.Reason,
        Preview: Encoding.UTF8.GetString(letter.Preview.Span),
        Letter: letter.Position.ToString(),
        FromMember: letter.IsFromMember,
        Details: details);
}
