using System.Collections.Immutable;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>A1: the promises that a party has read. They count whoever the admins are by now. It never changes.</summary>
/// <param name="Made">What the witnesses enforce.</param>
/// <param name="Confirmed">A2: what a quorum has confirmed, and heads state.</param>
/// <param name="Slots">The last batch with a promise in each stream of the directory.</param>
internal sealed record Promises(
    ImmutableSortedDictionary<Topic, AppendOnlyPromise> Made,
    ImmutableSortedDictionary<Topic, AppendOnlyPromise> Confirmed,
    ImmutableSortedDictionary<StreamId, Sequence> Slots)
{
    public static Promises None { get; } = new(
        ImmutableSortedDictionary<Topic, AppendOnlyPromise>.Empty,
        ImmutableSortedDictionary<Topic, AppendOnlyPromise>.Empty,
        ImmutableSortedDictionary<StreamId, Sequence>.Empty);

    /// <summary>O1: the order that each topic of records is promised to. It is all zeros if the owner has promised two.</summary>
    private ImmutableSortedDictionary<Topic, Digest> Orders { get; init; } = ImmutableSortedDictionary<Topic, Digest>.Empty;

    public IEnumerable<Slot> Tips => Slots.Select(slot => new Slot(slot.Key, slot.Value));

    public static AdminPart NoteOf(IEnumerable<TopicPromise> promises, params Slot[] slots) =>
        AdminPart.OfNote(AdminPart.PromiseNote) with { Tips = slots, Records = [.. promises.Select(promise => promise.Record)] };

    /// <summary>Returns the slot of a stream from which on it may have promises that are not known.</summary>
    public Sequence NextOf(StreamId stream) => Slots.TryGetValue(stream, out Sequence last) ? last.Following : default;

    /// <summary>Returns the only order that a topic can have, or null if there is no such promise.</summary>
    public Digest? OrderOf(string topic) =>
        Ownership.WhyNoOrder(topic) is null && Orders.TryGetValue(new Topic(BuiltInTopics.Order + topic), out Digest order) ? order : null;

    public bool HasOtherOrderThan(TopicPromise wanted) => Orders.GetValueOrDefault(new Topic(wanted.Name), wanted.Order) != wanted.Order;

    public Promises With(AdminPart note)
    {
        TopicPromise[] all = [.. note.Records.Select(record => record.Entry).OfType<TopicPromise>()];
        IEnumerable<Slot> later = note.Tips.Where(tip => tip.Sequence >= NextOf(tip.Stream));
        return new Promises(
            all.Select(one => one with { Promise = one.Promise with { FirstCounter = AppendOnlyPromise.Unconfirmed } }).Aggregate(Made, Merge),
            all.Where(one => one.Promise.IsConfirmed).Aggregate(Confirmed, Merge),
            Slots.SetItems(later.Select(tip => KeyValuePair.Create(tip.Stream, tip.Sequence))))
        {
            Orders = all.Where(one => BuiltInTopics.OrderedBy(one.Name) is not null).Aggregate(Orders, MergeOrder),
        };
    }

    public IEnumerable<AdminPart> Save() => Made.Concat(Confirmed)
        .Select(one => new TopicPromise(one.Key.Name, one.Value) { Order = Orders.GetValueOrDefault(one.Key) })
        .Chunk(AdminPart.RecordsMax).Select(promises => NoteOf(promises))
        .Concat(Tips.Chunk(1024).Select(slots => NoteOf([], slots)));

    private static ImmutableSortedDictionary<Topic, Digest> MergeOrder(ImmutableSortedDictionary<Topic, Digest> known, TopicPromise next) =>
        known.SetItem(new Topic(next.Name), known.GetValueOrDefault(new Topic(next.Name), next.Order) == next.Order ? next.Order : default);

    private static ImmutableSortedDictionary<Topic, AppendOnlyPromise> Merge(
        ImmutableSortedDictionary<Topic, AppendOnlyPromise> known, TopicPromise next) =>
        known.SetItem(new Topic(next.Name), next.Promise.And(known.GetValueOrDefault(new Topic(next.Name))));
}
