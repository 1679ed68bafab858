using System.Buffers;
using System.Text;
using System.Text.Json.Serialization.Metadata;
using Bft.Client;
using Bft.Messaging;

namespace Bft.Gateway;

/// <summary>Formats Server-Sent Events. JSON has no raw line ends, so a payload cannot end its event or begin another.</summary>
internal sealed class EventWriter(IBufferWriter<byte> output) : IDisposable
{
    private const string GapAdvice = "Retention or a restore has taken messages that this reader has not read. "
        + "To go on without them, POST /cursors/NAME?acceptGaps, or read with the parameter allowGaps.";

    private const string LargeAdvice = "The next message is large, and an event stream cannot carry it. Read it as a job or with "
        + "`bft subscribe`. To go on without its content, read with the parameter allowGaps.";

    private readonly JsonOutput _json = new(output);

    public void WritePlain(string name) => Write(name, new PlainEvent(name), AnswerJson.Default.PlainEvent);

    /// <param name="gap">What is missing.</param>
    /// <param name="isEnd">Whether the stream ends here.</param>
    public void WriteGap(SlotsSkipped gap, bool isEnd)
    {
        GapEvent data = new(isEnd ? "gap" : "skipped", gap.Stream.ToString(), gap.First.Value, gap.Floor.Value, isEnd ? GapAdvice : null);
        Write(data.Event, data, AnswerJson.Default.GapEvent);
    }

    public void WriteLarge(Entry entry, string? publisherName)
    {
        MessagePosition at = entry.Position;
        LargeEvent data = new("large", entry.Publisher.ToString(), publisherName, at.Stream.ToString(), at.Sequence.Value, at.Index, LargeAdvice);
        Write(data.Event, data, AnswerJson.Default.LargeEvent);
    }

    public void WriteMessage(Entry entry, string? publisherName, string? id, bool hasExpired = false)
    {
        string? error = entry.Error ?? (hasExpired ? Entry.Expired : null);
        MessagePosition at = entry.Position;
        MessageEvent data = new(
            "message", entry.Publisher.ToString(), publisherName, at.Stream.ToString(), at.Sequence.Value, at.Index,
            entry.Place?.Position.ToString(), Redelivery: false, entry.IsPossibleRepeat, error);
        Encoding.UTF8.GetBytes(id is null ? "data: " : $"id: {id}\ndata: ", output);
        if (error is null)
        {
            MessageJson.Write(_json.Begin(data, AnswerJson.Default.MessageEvent), entry.Message);
            _json.End();
        }
        else
        {
            _json.Write(data, AnswerJson.Default.MessageEvent);
        }

        output.Write("\n\n"u8);
    }

    public void Dispose() => _json.Dispose();

    private void Write<T>(string name, T data, JsonTypeInfo<T> format)
    {
        Encoding.UTF8.GetBytes($"event: {name}\ndata: ", output);
        _json.Write(data, format);
        output.Write("\n\n"u8);
    }
}
