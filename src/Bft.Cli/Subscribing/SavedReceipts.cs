using Bft.Cli.Files;
using Bft.Client;
using Bft.Protocol.Membership;

namespace Bft.Cli.Subscribing;

/// <summary>`bft subscribe --receipt`: appends the receipts of the printed messages to a file, unless it has them already.</summary>
internal sealed class SavedReceipts(string path, ReceiptReader earlier)
{
    private const string Action = "write the receipt file";

    private readonly List<int> _positions = []; // bound: one batch
    private DeliveredBatch? _batch;

    public static async Task<SavedReceipts> OpenAsync(string path, Committee committee, CancellationToken cancellationToken)
    {
        try
        {
            // This creates the file, or removes what a crash has left of a receipt.
            await ReceiptFile.AppendAsync(path, [], cancellationToken);
            await using FileStream file = File.OpenRead(path);
            ReceiptReader earlier = new(file, committee);
            while (earlier.ReadNext() is not null)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            return new SavedReceipts(path, earlier);
        }
        catch (Exception error) when (error is InvalidDataException or NotSupportedException)
        {
            throw new CommandException(ExitCode.Usage, $"cannot add receipts to {path}: {error.Message}");
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of(Action, path, error);
        }
    }

    public void Add(in Delivery delivery)
    {
        if (!earlier.Proves(new MessagePosition(delivery.Stream, delivery.Sequence, delivery.Position)))
        {
            _batch = delivery.Batch;
            _positions.Add(delivery.Position);
        }
    }

    /// <summary>Call it before the loop leaves a batch, and before the cursor moves.</summary>
    public async Task SaveAsync()
    {
        if (_positions.Count == 0)
        {
            return;
        }

        try
        {
            await ReceiptFile.AppendAsync(path, [_batch!.ToReceipt(_positions)], CancellationToken.None);
            _positions.Clear();
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of(Action, path, error);
        }
    }
}
