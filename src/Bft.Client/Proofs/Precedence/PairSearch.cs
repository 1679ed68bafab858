using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Finds the two messages of a question while their files are verified.</summary>
/// <param name="names">The two names, or none if the files are to have exactly two messages.</param>
/// <param name="cluster">Names the publishers.</param>
internal sealed class PairSearch(IReadOnlyList<MessageName> names, ClusterFile? cluster)
{
    /// <summary>One more than any question wants, which is enough to show that it is ambiguous.</summary>
    private const int FoundMax = 3;

    private readonly List<ComparedMessage>[] _found = names is [] ? [[]] : [[], []]; // bound: FoundMax each
    private readonly Dictionary<StreamId, Slot> _links = []; // bound: the certified streams in the files

    public IReadOnlyList<ComparedMessage> Found => [.. _found.SelectMany(messages => messages)];

    public void Add(int file, DeliveredBatch batch)
    {
        VerifiedOrder? order = batch.Placement is { } placement ? new VerifiedOrder(placement.Chain) : null;
        Add(new ProvenBatch(file, batch.Statement, order, batch.OrderPosition?.Batch), Enumerable.Range(0, batch.Count), []);
    }

    public void Add(int file, VerifiedReceipt receipt) => Add(
        new ProvenBatch(file, receipt.Statement.Statement, receipt.Order, receipt.OrderPosition?.Batch),
        receipt.Messages.Select(message => message.Position),
        receipt.Neighbours.Select(message => message.Position));

    /// <summary>Returns null if exactly two messages were found.</summary>
    public Precedence? FindProblem()
    {
        if (names is [])
        {
            return _found[0].Count switch
            {
                < 2 => Precedence.NotProven("not-found", "There are fewer than two different messages."),
                > 2 => Precedence.NotProven("ambiguous", "There are more than two messages. Name two of them."),
                _ => null,
            };
        }

        foreach ((MessageName name, List<ComparedMessage> found) in names.Zip(_found))
        {
            if (found is [])
            {
                return Precedence.NotProven("not-found", $"There is no message {ProofWords.Name(name.Text)}.");
            }

            if (found.Count > 1)
            {
                return Precedence.NotProven(
                    "ambiguous",
                    $"Several messages are called {ProofWords.Name(name.Text)}, such as {Describe(found[0])} and {Describe(found[1])}. "
                        + "Name one as \"order BATCH:INDEX\" or as STREAM:SEQUENCE:INDEX.");
            }
        }

        return null;
    }

    public string Describe(ComparedMessage message)
    {
        (StreamId stream, Sequence sequence, int index) = message.Position;
        string place = message.OrderPosition is { } position
            ? $"order {position}"
            : FormattableString.Invariant($"{stream.ToString()[..8]}:{sequence.Value}:{index}");
        return $"{place} of {ProofWords.Name(message.Header.Publisher, cluster)}";
    }

    /// <summary>R2: every reader gets a stream in its sequence, and after the batch that it continues.</summary>
    public bool IsPublishedBefore(ComparedMessage one, ComparedMessage other)
    {
        if (one.Slot == other.Slot)
        {
            return one.Position.Index < other.Position.Index;
        }

        // A link leads to a lower incarnation, so this ends.
        Slot later = other.Slot;
        while (later.Stream != one.Slot.Stream)
        {
            if (!_links.TryGetValue(later.Stream, out later))
            {
                return false;
            }
        }

        return one.Slot.Sequence <= later.Sequence;
    }

    /// <summary>Two files can have one message, and only one of them its position. Two different positions make two entries.</summary>
    private static void Keep(List<ComparedMessage> found, ComparedMessage message)
    {
        int known = found.FindIndex(other => other.IsSameAs(message) && (other.Order is null || message.Order is null
            || (other.Order.Id == message.Order.Id && other.OrderPosition == message.OrderPosition)));
        if (known >= 0 && found[known].Order is null)
        {
            found[known] = message;
        }
        else if (known < 0 && found.Count < FoundMax)
        {
            found.Add(message);
        }
    }

    private void Add(ProvenBatch batch, IEnumerable<int> messages, IEnumerable<int> neighbours)
    {
        StreamHeader header = batch.Statement.Header;
        if (batch.Statement.Ancestor is { Kind: AncestorKind.Link } link)
        {
            StreamHeader target = new(header.Cluster, header.Publisher, header.Topic, link.Incarnation);
            _links[header.Id] = new Slot(target.Id, link.Sequence);
        }

        if (names is [])
        {
            foreach (int index in messages.Take(FoundMax))
            {
                Keep(_found[0], new ComparedMessage(batch, index));
            }
        }

        foreach ((MessageName name, List<ComparedMessage> found) in names.Zip(_found))
        {
            if (name.Matches(batch, cluster?.NameOf(header.Publisher)) && messages.Concat(neighbours).Contains(name.Index))
            {
                Keep(found, new ComparedMessage(batch, name.Index));
            }
        }
    }
}
