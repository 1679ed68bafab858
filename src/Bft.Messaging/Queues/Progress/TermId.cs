using System.Globalization;
using System.Text;
using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Q2: names the time in which one member leads a group in one topic.</summary>
/// <param name="Counter">It is above all that the member had seen, and not below its clock.</param>
/// <param name="Run">The member, which decides between equal counters.</param>
internal readonly record struct TermId(long Counter, ulong Run)
{
    public static bool operator <(TermId left, TermId right) => (left.Counter, left.Run).CompareTo((right.Counter, right.Run)) < 0;

    public static bool operator >(TermId left, TermId right) => right < left;
}

/// <summary>What the messages of a group record say about terms.</summary>
/// <param name="Own">The counter of the writer's term, or 0 if it has none.</param>
/// <param name="Highest">The highest counter that the writer has seen in any topic, which so outlasts the deletion of its claim.</param>
internal readonly record struct TermHeader(long Own, long Highest)
{
    private const string Name = "term";

    public IEnumerable<MessageHeader> Headers => this == default
        ? []
        : [new MessageHeader(Name, Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{Own}/{Highest}")))];

    /// <summary>Returns zeros for a message without a valid header.</summary>
    public static TermHeader In(in Message record)
    {
        ReadOnlySpan<byte> text = (record.Headers ?? []).FirstOrDefault(header => header.Name == Name).Value.Span;
        int slash = text.IndexOf((byte)'/');
        return slash > 0 && TryParse(text[..slash], out long own) && TryParse(text[(slash + 1)..], out long highest)
            ? new TermHeader(own, highest)
            : default;
    }

    private static bool TryParse(ReadOnlySpan<byte> digits, out long counter) =>
        long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out counter) && counter <= SectionCodec.TimeMsMax;
}
