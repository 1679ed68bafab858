using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Proofs;

/// <summary>`bft verify` for an export: reads it to its end, and reports its streams or its problems.</summary>
internal sealed class ExportCheck(Session session, ClusterFile cluster)
{
    private const int StreamsShown = 20;

    private long _messages;
    private long _batches;
    private readonly Certifiers _certifiers = new();

    /// <param name="file">The export.</param>
    /// <param name="length">Its length for the progress bar, or 0 if it is unknown.</param>
    /// <param name="shown">Prints the messages, if that was asked for.</param>
    /// <param name="comparison">Gets the payloads, if that was asked for.</param>
    /// <exception cref="CommandException">The export is invalid.</exception>
    public async Task RunAsync(Stream file, long length, MessageWriter? shown, PayloadComparison? comparison)
    {
        ExportReader reader = new(file, cluster.Committee);
        await using (new ProgressLine(
            session, () => $"{Amounts.Bar(reader.Position, length)}{Counted.Messages(_messages)} verified", shown is not null && !Console.IsOutputRedirected))
        {
            while (reader.ReadNext() is { } batch)
            {
                session.Interrupted.ThrowIfCancellationRequested();
                Take(batch, shown, reader.Problems.Count == 0 ? comparison : null);
            }
        }

        if (reader.Problems.Count > 0)
        {
            throw Rejection(reader.Problems);
        }

        comparison?.Complete();
        Report(reader.Topic!.Value, [.. reader.Spans], shown is null ? session.Say : session.Note);
    }

    private void Take(DeliveredBatch batch, MessageWriter? shown, PayloadComparison? comparison)
    {
        (_messages, _batches) = (_messages + batch.Count, _batches + 1);
        _certifiers.Add(batch.Certificate);
        for (int position = 0; position < batch.Count && (shown is not null || comparison is not null); position++)
        {
            shown?.Write(ShownMessage.Of(batch[position]));
            comparison?.Append(batch.Messages[position].Message.Payload.Span);
        }

        shown?.Flush();
    }

    private CommandException Rejection(IReadOnlyList<ExportProblem> problems)
    {
        foreach (ExportProblem problem in problems)
        {
            session.Event("problem", fields =>
            {
                fields.WriteString("kind", problem.Kind.ToString().ToLowerInvariant());
                fields.WriteNumber("offset", problem.Offset);
                fields.WriteString("message", problem.Description);
                if (problem.Slot is { } slot)
                {
                    fields.WriteString("stream", slot.Stream.ToString());
                    fields.WriteNumber("sequence", slot.Sequence.Value);
                }
            });
        }

        return new CommandException(ExitCode.Invalid, string.Join("\n  ", problems.Select(problem => problem.Description).Prepend("the export is invalid.")))
        {
            HasLines = true,
        };
    }

    private void Report(Topic topic, ExportedSpan[] spans, Action<TerminalText> say)
    {
        if (session.IsJson)
        {
            WriteJson(topic, spans);
            return;
        }

        say($"✓ Valid export of topic {topic}: {Counted.Messages(_messages)} in {Counted.Batches(_batches)}.");
        foreach (ExportedSpan span in spans.Take(StreamsShown))
        {
            string publisher = cluster.ClientOf(span.Header.Publisher)?.Name ?? span.Header.Publisher.ToString();
            say($"  Stream {span.Header.Id.ToString()[..8]} of {publisher}: batches {span.First} to {span.Last}, {Counted.Messages(span.Messages)}");
        }

        if (spans.Length > StreamsShown)
        {
            say($"  … and {spans.Length - StreamsShown:N0} more streams; --json lists them.");
        }

        if (spans.Length > 0)
        {
            say($"  Each stream is complete and in order between these batches, and certified by at least {_certifiers.WitnessesMin} of {_certifiers.Size.Count} witnesses.");
        }

        if (_certifiers.Epochs is { } epochs)
        {
            say($"  {epochs}");
        }

        say($"  An export cannot prove that the topic has no other streams, or no earlier or later batches.");
    }

    private void WriteJson(Topic topic, ExportedSpan[] spans) => session.Event("verified", fields =>
    {
        fields.WriteString("kind", "export");
        fields.WriteString("topic", topic.Name);
        fields.WriteNumber("messages", _messages);
        fields.WriteNumber("batches", _batches);
        fields.WriteNumber("epoch", _certifiers.LastEpoch);
        fields.WriteStartArray("streams");
        foreach (ExportedSpan span in spans)
        {
            fields.WriteStartObject();
            fields.WriteString("stream", span.Header.Id.ToString());
            fields.WriteString("publisher", span.Header.Publisher.ToString());
            fields.WriteString("name", cluster.ClientOf(span.Header.Publisher)?.Name);
            fields.WriteNumber("first", span.First.Value);
            fields.WriteNumber("last", span.Last.Value);
            fields.WriteNumber("messages", span.Messages);
            fields.WriteEndObject();
        }

        fields.WriteEndArray();
    });
}
