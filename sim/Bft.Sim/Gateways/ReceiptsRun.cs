using System.Text;
using Bft.Client;
using Bft.Gateway;
using Bft.Protocol;
using Bft.Protocol.Bodies;

namespace Bft.Sim.Gateways;

/// <summary>G5: users post through one real batch filler with the gateway's options, and some ask for receipts.</summary>
/// <remarks>A receipt may show any byte of its batch, so that must have no trace of another user.</remarks>
internal sealed class ReceiptsRun(Random random, Ledger ledger)
{
    private const int Posts = 30;

    private static readonly string[] Users = ["ann", "ben", "cleo"];

    private readonly List<(PendingBatch Batch, string User)> _receipts = [];

    public void Run()
    {
        PublisherOptions options = ReceiptRule.ForUsers(PublisherOptions.Default);
        BatchFiller filler = new(ClusterLimits.Default, options, new PublishMemory(1 << 30).Join());
        ReceiptNeed own = options.OwnBatchPerReceipt ? ReceiptNeed.OwnBatch : ReceiptNeed.OwnChunk;
        for (int post = 0; post < Posts; post++)
        {
            string user = Users[random.Next(Users.Length)];
            Message message = new(Encoding.ASCII.GetBytes($"tip of {user}")) { Subject = random.Next(2) == 0 ? $"of {user}" : "" };
            Client.Sending sending = new(random.Next(3) == 0 ? own : ReceiptNeed.None);
            PendingBatch? batch;
            while (filler.TryAdd(message, sending, out _, out batch) == AddOutcome.NoRoom)
            {
                Send(filler);
            }

            if (sending.Receipt != ReceiptNeed.None)
            {
                _receipts.Add((batch!, user));
            }

            if (random.Next(5) == 0)
            {
                Send(filler);
            }
        }

        Send(filler);
    }

    private void Send(BatchFiller filler)
    {
        while (filler.TryTake(evenIfNotFull: true, _ => true, out FilledBatch filled))
        {
            byte[] body = new byte[filled.Builder.BodyLength];
            filled.Builder.Build(body);
            string shown = Encoding.ASCII.GetString(body);
            foreach ((_, string user) in _receipts.Where(receipt => receipt.Batch == filled.Pending))
            {
                if (Array.Find(Users, other => other != user && shown.Contains($"of {other}", StringComparison.Ordinal)) is { } seen)
                {
                    ledger.Fail("own-receipts", $"The batch of a receipt for {user} shows a message of {seen}.");
                }
            }
        }
    }
}
