using System.Collections.Immutable;
using Bft.Crypto;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>An order that the directory has given a topic at some time.</summary>
internal readonly record struct BegunOrder(string Topic, Digest Id);

/// <summary>O12: the id of every order that the directory has ever named. It never changes.</summary>
/// <remarks>
/// Neither a later record (D1) nor the removal of an admin (D2) takes an id away, and a take-over hands the records on (E13).
/// So a correct witness that has stated one order of a topic never states another as its only one.
/// </remarks>
/// <param name="Ids">By the topic's name.</param>
internal sealed record OrderHistory(
    ImmutableSortedDictionary<string, ImmutableSortedSet<Digest>> Ids) // bound: what D7 has allowed each admin
{
    private const int OrdersPerNote = 64;

    public static OrderHistory None { get; } =
        new(ImmutableSortedDictionary.Create<string, ImmutableSortedSet<Digest>>(StringComparer.Ordinal));

    public static IEnumerable<AdminPart> NotesOf(IEnumerable<BegunOrder> orders) =>
        orders.Chunk(OrdersPerNote).Select(part => AdminPart.OfNote(AdminPart.OrderNote) with { Orders = part });

    public ImmutableSortedSet<Digest> Of(string topic) => Ids.GetValueOrDefault(topic, []);

    /// <summary>Returns what a head says about a topic's orders.</summary>
    public Digest StatementOf(string topic) => Of(topic) switch
    {
        [] => SignedHead.NoOrder,
        [var only] => only,
        _ => SignedHead.SeveralOrders,
    };

    public OrderHistory With(AdminPart note)
    {
        ImmutableSortedDictionary<string, ImmutableSortedSet<Digest>> ids = Ids;
        foreach ((string topic, Digest id) in note.Orders)
        {
            ids = ids.SetItem(topic, ids.GetValueOrDefault(topic, []).Add(id));
        }

        return new OrderHistory(ids);
    }

    public IEnumerable<AdminPart> Save() => NotesOf(Ids.SelectMany(topic => topic.Value, (topic, id) => new BegunOrder(topic.Key, id)));
}
