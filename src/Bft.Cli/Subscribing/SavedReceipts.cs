using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Membership;

namespace Bft.Cli.Subscribing;

/// <summary>`bft subscribe --receipt`: appends the receipts of the printed messages to a file, unless it has them already.</summary>
internal sealed class SavedReceipts(string path, ReceiptReader earlier, bool withNeighbours)
{
    private const string Action = "write the receipt file";

    private readonly List<int> _positions = []; // bound: one batch
    private readonly HashSet<MessagePosition> _duplicates = []; // the same
    private DeliveredBatch? _batch;

    /// <summary>The messages that the next receipt would reveal, although nobody has asked for them.</summary>
    public int Unwanted => withNeighbours || _positions.Count == 0 ? 0 : _batch!.NeighboursOf(_positions)
        .Select(position => _batch[position].MessagePosition)
        .Count(position => !earlier.Proves(position) && !_duplicates.Contains(position));

    public static async Task<SavedReceipts> OpenAsync(string path, Committee committee, bool withNeighbours, CancellationToken cancellationToken)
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

            return new SavedReceipts(path, earlier, withNeighbours);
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

    /// <summary>Takes a delivery that is not printed. A duplicate reveals nothing that its first copy has not.</summary>
    public void Skip(in Delivery delivery)
    {
        if (Envelope.Read(delivery.Message, out Envelope envelope) is null && !envelope.IsLarge)
        {
            _duplicates.Add(delivery.MessagePosition);
        }
    }

    /// <summary>Call it before the loop leaves a batch, and before the cursor moves.</summary>
    public async Task SaveAsync()
    {
        if (Unwanted is > 0 and int unwanted)
        {
            throw new CommandException(
                ExitCode.Invalid,
                $"the last receipt was not saved, because it would also reveal {Counted.Messages(unwanted)} of the same chunk. "
                + "Read the whole batch, or accept that with --reveal-neighbours. A cursor has not moved past the batch.");
        }

        _duplicates.Clear();
        if (_positions.Count == 0)
        {
            return;
        }

        try
        {
            await ReceiptFile.AppendAsync(path, [_batch!.ToReceiptWithNeighbours(_positions)], CancellationToken.None);
            _positions.Clear();
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of(Action, path, error);
        }
    }
}
