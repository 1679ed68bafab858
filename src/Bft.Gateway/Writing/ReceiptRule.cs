using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Gateway;

/// <summary>G5: a sender gets a receipt only for a batch that holds nothing but its message.</summary>
/// <remarks>
/// All users publish with one key, and a sender may have no right to read. A chunk of its own would not be enough, because
/// each receipt has the batch's table, which names the subjects and sizes of all messages.
/// </remarks>
internal static class ReceiptRule
{
    /// <summary>Returns the options of a publisher whose receipts go to the gateway's users.</summary>
    public static PublisherOptions ForUsers(PublisherOptions options) => options with
    {
        OwnBatchPerReceipt =
#if PLANTED
            !Crypto.Planted.Is("gateway-shares-receipt-batch") &&
#endif
            true,
    };

    /// <summary>Tells whether a sender may get a receipt that another client has made, as a recipient's acceptance is.</summary>
    public static bool ShowsOneMessage(ClusterId cluster, Receipt receipt) =>
        BatchStatement.TryParse(cluster, receipt.Statement.Bytes.Span, out BatchStatement? statement, out _)
        && statement.Body.MessageCount == 1;
}
