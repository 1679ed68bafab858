using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>O15: decides which of two found messages came first. The TypeScript package follows it step by step.</summary>
/// <param name="search">It has found exactly two messages.</param>
/// <param name="verdicts">Those of the files, of which none is invalid.</param>
/// <param name="cluster">It names the keys, and its directory may name the topic's orders.</param>
/// <param name="expectsOrder">Whether the caller has given the order's id.</param>
internal sealed class PrecedenceRules(PairSearch search, IReadOnlyList<ProofVerdict> verdicts, ClusterFile? cluster, bool expectsOrder)
{
    private readonly ComparedMessage _one = search.Found[0];
    private readonly ComparedMessage _other = search.Found[1];

    private Topic Topic => _one.Header.Topic;

    public Precedence Judge()
    {
        if (Topic != _other.Header.Topic)
        {
            return Precedence.NotProven(
                "different-topics",
                $"The messages are of different topics, {ProofWords.Name(Topic)} and {ProofWords.Name(_other.Header.Topic)}.");
        }

        if (_one.IsSameAs(_other))
        {
            return Precedence.NotProven("same-message", "Both are the same message.");
        }

        bool sharePosition = _one.Order is not null && _one.Order.Id == _other.Order?.Id && _one.Batch.Position == _other.Batch.Position;
        if (_one.Digest != _other.Digest && (_one.Slot == _other.Slot || sharePosition))
        {
            return Precedence.NotProven("conflict", "Two different batches have the same place. Keep the files as evidence.");
        }

        bool isBefore = search.IsPublishedBefore(_one, _other);
        return isBefore || search.IsPublishedBefore(_other, _one)
            ? Proven(isBefore, "Their publisher gave them that sequence.")
            : JudgeByOrder();
    }

    private Precedence JudgeByOrder()
    {
        if (_one.Order is not { } order || _other.Order is not { } second)
        {
            string unplaced = search.Describe(_one.Order is null ? _one : _other);
            return Precedence.NotProven("no-position", $"The messages are of different streams, and no position of {unplaced} is proven.");
        }

        if (order.Id != second.Id)
        {
            return Precedence.NotProven("different-orders", $"The positions are in different orders, {order.Id} and {second.Id}.");
        }

        // The verifier has already refused an order that the caller or the directory contradicts.
        bool isVouchedFor = expectsOrder || cluster?.Directory.OrderHistory.Of(Topic.Name) is [_, ..];
        ProofVerdict[] own = [verdicts[_one.File], verdicts[_other.File]];
        if (!isVouchedFor && own.Any(verdict => verdict.Reasons.Contains(PartialReason.OtherOrders)))
        {
            return Precedence.NotProven(
                "other-orders",
                "The witnesses do not confirm that this is the only order of the topic. "
                    + "Add the directory, or the id of the order that you expect.");
        }

        string why = $"That order rests on {string.Join(", ", order.Orderers.Union(second.Orderers).Select(NameOf))}.";
        if (!isVouchedFor && own.All(verdict => verdict.AsOf is null))
        {
            why += " The topic's owner could sign for other orders too. To rule those out, add an export of the directory.";
        }

        return Proven(_one.Batch.Position < _other.Batch.Position, why);
    }

    private Precedence Proven(bool isBefore, string why)
    {
        string first = search.Describe(isBefore ? _one : _other);
        string second = search.Describe(isBefore ? _other : _one);
        return new Precedence(
            isBefore ? PrecedenceKind.Before : PrecedenceKind.After,
            $"The message {first} came before {second} in the topic {ProofWords.Name(Topic)}. {why}");
    }

    private string NameOf(PublicKey key) => ProofWords.Name(key, cluster);
}
