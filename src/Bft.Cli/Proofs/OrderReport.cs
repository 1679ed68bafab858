using System.CommandLine;
using Bft.Cli.Orders;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receipts;

namespace Bft.Cli.Proofs;

/// <summary>O10: describes the orders in a file that the verifier has accepted.</summary>
internal sealed class OrderReport(Session session, ClusterFile cluster)
{
    private readonly OrderedDictionary<Digest, Part> _orders = []; // bound: the orders that the owners' admins have signed

    public static Option<string?> Expected { get; } = new("--order")
    {
        HelpName = "ID",
        Description = "Reject a file unless it proves positions in the order with this id, which `bft order status` shows.",
    };

    public static void CheckOption(Session session) => CommandException.ThrowIf(
        session.Get(Expected) is { } id && !Digest.TryParse(id, out _), "--order takes an order's whole id, which has 64 hex digits.");

    /// <summary>Whether the file is an export with heads, whose verdict says all about other orders.</summary>
    public bool HasHeads { get; set; }

    public void Add(Topic topic, ExportedOrder? export)
    {
        if (export is { FirstBatch: { } first, LastBatch: { } last })
        {
            _orders.Add(export.Order.Id, new Part(topic, export.Order, first, last, export.MissingBatches, [.. export.Charters]));
        }
    }

    public void Add(VerifiedReceipt receipt)
    {
        if (receipt is not { Order: { } order, OrderPosition.Batch: var position })
        {
            return;
        }

        Part known = _orders.GetValueOrDefault(order.Id) ?? new Part(receipt.Header.Topic, order, position, position, 0, []);
        if (!known.Charters.Exists(order.Orderers.SequenceEqual))
        {
            known.Charters.Add(order.Orderers);
        }

        _orders[order.Id] = known with
        {
            Order = order.Replacements > known.Order.Replacements ? order : known.Order,
            First = Math.Min(position, known.First),
            Last = Math.Max(position, known.Last),
        };
    }

    public void Say(Action<TerminalText> say)
    {
        foreach ((Topic topic, VerifiedOrder order, long first, long last, long missing, var charters) in _orders.Values)
        {
            string positions = first == last ? $"the batch {first}" : $"batches from {first} to {last}";
            say($"  The file has {positions} in the order {order.Id} of {topic}.");
            IEnumerable<string> signers = charters.Select(orderers => $"a quorum of {OrderCommand.NamesOf(cluster, orderers)}");
            say($"  The positions are signed by {string.Join(", and by ", signers)}.");
            int begun = cluster.Directory.OrderHistory.Of(topic.Name).Count;
            if (begun > 1)
            {
                say("  The directory shows that the topic has had another order too, in which the positions can differ.");
            }
            else if (begun == 0 && !HasHeads && !session.Has(Expected))
            {
                say("  The topic's owner could sign for other orders too. --directory or --order rules those out.");
            }

            if (charters.SelectMany(orderers => orderers).Any(key => cluster.NameOf(key) is null))
            {
                say("  Some of those keys have no names here. --directory names only the clients that still count.");
            }

            if (missing > 0)
            {
                say($"  The file lacks {Counted.Batches(missing)} between those positions.");
            }
        }
    }

    public IEnumerable<ProvenOrderJson> ToJson() => _orders.Values.Select(part => new ProvenOrderJson(
        Order: part.Order.Id.ToString(),
        Topic: part.Topic.Name,
        Admin: part.Order.Admin.ToString(),
        Orderers: part.Order.Orderers.Select(key => key.ToString()),
        Charters: part.Charters.Select(orderers => orderers.Select(key => key.ToString())),
        Replacements: part.Order.Replacements,
        FirstBatch: part.First,
        LastBatch: part.Last,
        MissingBatches: part.Missing));

    private sealed record Part(
        Topic Topic, VerifiedOrder Order, long First, long Last, long Missing, List<IReadOnlyList<PublicKey>> Charters);
}
