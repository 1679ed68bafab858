namespace Bft.Gateway.Amqp;

/// <summary>Why a queue gave up a message.</summary>
internal enum DeathCause : byte
{
    Rejected,
    Expired,
    TooLong,
    DeliveryLimit,
}

/// <summary>How often a message has left one queue for one cause, and how it had come there the first time.</summary>
/// <param name="Queue">The queue.</param>
/// <param name="Cause">The cause.</param>
/// <param name="Time">The first time, in seconds since 1970.</param>
/// <param name="Exchange">Null for the exchange to which the message was published.</param>
/// <param name="RoutingKey">Null for the keys with which it was published.</param>
/// <param name="Count">How often.</param>
internal sealed record Death(string Queue, DeathCause Cause, long Time, string? Exchange, string? RoutingKey, long Count)
{
    public string CauseName => Cause switch
    {
        DeathCause.Rejected => "rejected",
        DeathCause.Expired => "expired",
        DeathCause.TooLong => "maxlen",
        DeathCause.DeliveryLimit or _ => "delivery_limit",
    };
}

/// <summary>What dead-lettering has changed in a message. A dead letter is the certified original and this history.</summary>
/// <remarks>It names nothing of the message itself, so the dead letters of one second share one.</remarks>
/// <param name="Deaths">The newest comes first.</param>
/// <param name="Exchange">The last dead-letter exchange.</param>
/// <param name="RoutingKey">The last dead-letter routing key, or null if the message has kept its own.</param>
internal sealed record DeathHistory(IReadOnlyList<Death> Deaths, string Exchange, string? RoutingKey)
{
    private const string Header = "x-death";
    private const int CopiedKeyBytesMax = 1024;

    /// <summary>The product of the fan-outs since the last rejection, counting the queues that can pass it on.</summary>
    public int Copies { get; init; } = 1;

    /// <summary>
    /// The exchange that had led to the queue of the newest death, or null if that death names it. A death that repeats
    /// names only the exchange of its first time.
    /// </summary>
    public string? LastSource { get; init; }

    public static DeathHistory After(DeathHistory? before, MessageQueue queue, DeathCause cause, long time)
    {
        Death? same = before?.Deaths.FirstOrDefault(death => death.Queue == queue.Name && death.Cause == cause);
        Death newest = same is null
            ? new Death(queue.Name, cause, time, before?.Exchange, before?.RoutingKey, 1)
            : same with { Count = same.Count + 1 };
        return new(
            [newest, .. before?.Deaths.Where(death => death != same) ?? []],
            queue.Settings.DeadLetterExchange!,
            queue.Settings.DeadLetterKey ?? before?.RoutingKey)
        {
            LastSource = newest.Exchange == before?.Exchange ? null : before?.Exchange,
        };
    }

    /// <summary>Returns the queues that a dead letter has left since its last rejection. It may not return to those.</summary>
    /// <remarks>As in RabbitMQ 4, an x-death that a client has sent does not count, because the client has caused a new pass.</remarks>
    public HashSet<string> QueuesPassed() =>
        Deaths.TakeWhile(death => death.Cause != DeathCause.Rejected).Select(death => death.Queue).ToHashSet(StringComparer.Ordinal);

    /// <summary>Returns the dead letter. A client that has published one again keeps the counts in its x-death.</summary>
    public Content ApplyTo(Content original)
    {
        FieldTable headers = original.Properties.Headers;
        List<FieldValue> earlier = [.. headers[Header]?.Items ?? []];
        if (headers[Header] is null && Deaths.FirstOrDefault(death => death.Exchange is null) is { } first)
        {
            headers = headers.With("x-first-death-exchange", FieldValue.Of(original.Exchange))
                .With("x-first-death-queue", FieldValue.Of(first.Queue))
                .With("x-first-death-reason", FieldValue.Of(first.CauseName));
        }

        headers = headers.With("x-last-death-exchange", FieldValue.Of(LastSource ?? Deaths[0].Exchange ?? original.Exchange))
            .With("x-last-death-queue", FieldValue.Of(Deaths[0].Queue))
            .With("x-last-death-reason", FieldValue.Of(Deaths[0].CauseName));
        FieldValue[] own = [.. Deaths.Select(death => FieldValue.Of(EntryOf(death, original, earlier)))];
        headers = (RoutingKey is null ? headers : headers.Without(Content.CopyHeader))
            .With(Header, FieldValue.Of([.. own, .. earlier]));
        return new(Exchange, RoutingKey ?? original.RoutingKey,
            original.Properties.Without(Property.Expiration).With(headers), original.Body)
        {
            Copies = RoutingKey is null ? original.Copies : [],
            Original = original,
        };
    }

    /// <summary>The fields are sorted by name, as in RabbitMQ.</summary>
    private static FieldTable EntryOf(Death death, Content original, List<FieldValue> earlier)
    {
        int index = earlier.FindIndex(
            item => item.Table is { } table && table["queue"]?.Text == death.Queue && table["reason"]?.Text == death.CauseName);
        if (index >= 0)
        {
            FieldTable known = earlier[index].Table!.Value;
            earlier.RemoveAt(index);
            return known.With("count", FieldValue.Of(unchecked((known["count"]?.Integer ?? 1) + death.Count))).Sorted();
        }

        // The header must still fit a frame, however many keys the publisher has listed.
        int room = CopiedKeyBytesMax;
        IEnumerable<string> keys = death.RoutingKey is { } key
            ? [key]
            : [original.RoutingKey, .. Content.KeysIn(original.Properties.Headers, Content.CopyHeader)
                .TakeWhile(copy => (room -= copy.Length + 5) >= 0)];
        FieldTable entry = FieldTable.Of(
            ("count", FieldValue.Of(death.Count)),
            ("exchange", FieldValue.Of(death.Exchange ?? original.Exchange)),
            ("queue", FieldValue.Of(death.Queue)),
            ("reason", FieldValue.Of(death.CauseName)),
            ("routing-keys", FieldValue.Of(keys.Select(FieldValue.Of))),
            ("time", FieldValue.Timestamp(death.Time)));
        return death.Exchange is null && original.Properties.Text(Property.Expiration) is { } expiration
            ? entry.With("original-expiration", FieldValue.Of(expiration)).Sorted()
            : entry;
    }
}
