using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>A batch of this publisher that a quorum of witnesses has stored and signed.</summary>
public sealed class CertifiedBatch
{
    private readonly ClusterLimits _limits;
    private readonly VerifiedBatch _batch;
    private readonly IReadOnlyList<VerifiedStatement> _upToCertificate;
    private readonly bool _hasBody;

    /// <param name="batch">The batch.</param>
    /// <param name="hasBody">Whether its body stays as it is.</param>
    /// <param name="certificate">Covers it.</param>
    /// <param name="upToCertificate">Its statement and those after it, up to the certificate's own.</param>
    /// <param name="limits">The cluster's.</param>
    internal CertifiedBatch(VerifiedBatch batch, bool hasBody, VerifiedCertificate certificate, IReadOnlyList<VerifiedStatement> upToCertificate, ClusterLimits limits)
    {
        _batch = batch;
        _hasBody = hasBody;
        _upToCertificate = upToCertificate;
        _limits = limits;
        Certificate = certificate;
    }

    /// <summary>The stream that the batch belongs to.</summary>
    public StreamHeader Header => _batch.Statement.Statement.Header;

    /// <summary>The batch's position in its stream, from 0.</summary>
    public Sequence Sequence => _batch.Sequence;

    /// <summary>The number of messages in the batch.</summary>
    public int MessageCount => _batch.Statement.Statement.Body.MessageCount;

    /// <summary>The size of the batch as it is sent and stored, in bytes.</summary>
    public int BodyBytes => _batch.Statement.Statement.Body.Length;

    /// <summary>The certificate that covers the batch. It may be that of a later batch of the stream.</summary>
    public VerifiedCertificate Certificate { get; }

    /// <summary>Makes a receipt for the messages at these positions, or for all if none is given.</summary>
    /// <remarks>It hashes the whole batch once.</remarks>
    /// <exception cref="InvalidOperationException">
    /// The batch's bytes were released. See <see cref="PublisherOptions.KeepReceipts"/>.
    /// </exception>
    /// <exception cref="SharedChunkException">The receipt would reveal other messages of the same chunk.</exception>
    /// <exception cref="ArgumentException">The batch has no message at one of the positions.</exception>
    public Receipt ToReceipt(params IReadOnlyCollection<int> positions)
    {
        if (_hasBody && ChunkTable.TryRead(_batch.Body.Span, MessageCount, _limits.TableBytesMax, out ChunkTable? table))
        {
            SharedChunkException.ThrowIfAny(Neighbours.Of(table.Entries, positions));
        }

        return ToReceiptWithNeighbours(positions);
    }

    /// <summary>Makes a receipt as <see cref="ToReceipt"/> does, even if it reveals other messages to whoever gets it.</summary>
    /// <exception cref="InvalidOperationException">The batch's bytes were released.</exception>
    /// <exception cref="ArgumentException">The batch has no message at one of the positions.</exception>
    public Receipt ToReceiptWithNeighbours(params IReadOnlyCollection<int> positions)
    {
        if (!_hasBody)
        {
            throw new InvalidOperationException("The batch's bytes were released when it was certified. Publish with PublishAsync, or set PublisherOptions.KeepReceipts.");
        }

        BatchVerifier verifier = new(Header.Cluster, _limits, Ed25519.Instance);
        return CertifiedRange.TryVerify(verifier, Certificate, [.. _upToCertificate.Select(SignedStatement.From)], out CertifiedRange? range, out RejectReason reason)
            ? Receipt.Create(_batch, range, _limits, positions)
            : throw new InvalidOperationException($"The certificate does not cover this batch: {reason}.");
    }
}

/// <summary>A message that a quorum of witnesses has certified.</summary>
/// <param name="Batch">The batch that contains the message.</param>
/// <param name="Position">The message's position in the batch, from 0.</param>
public readonly record struct PublishedMessage(CertifiedBatch Batch, int Position)
{
    /// <summary>The position of the message's batch in its stream.</summary>
    public Sequence Sequence => Batch.Sequence;

    /// <summary>The stream, sequence and position together, which identify the message.</summary>
    public MessagePosition MessagePosition => new(Batch.Header.Id, Sequence, Position);

    /// <summary>Makes a receipt that proves this message to anybody who has cluster.yaml.</summary>
    public Receipt ToReceipt() => Batch.ToReceipt(Position);
}

/// <summary>Stands for a message that the publisher has accepted. All tickets of a batch share one task.</summary>
public readonly struct PublishTicket
{
    private readonly Task<CertifiedBatch>? _certified;
    private readonly PendingBatch? _batch;

    internal PublishTicket(PendingBatch batch, int position)
        : this(batch.Certified, position) => _batch = batch;

    internal PublishTicket(Task<CertifiedBatch> certified, int position)
    {
        _certified = certified;
        Position = position;
    }

    /// <summary>The message's position in its batch, from 0.</summary>
    public int Position { get; }

    /// <summary>Completes when the message is certified, or fails with a <see cref="PublishException"/>.</summary>
    public Task<CertifiedBatch> Certified
    {
        get
        {
            _batch?.IsWatched = true;
            return Outcome;
        }
    }

    /// <summary>The same task, for code that does not pass a failure on to the application.</summary>
    internal Task<CertifiedBatch> Outcome =>
        _certified ?? throw new InvalidOperationException("default(PublishTicket) stands for no message.");

    /// <summary>
    /// Waits for the certificate and makes the receipt. It needs <see cref="PublisherOptions.KeepReceipts"/>.
    /// </summary>
    /// <exception cref="PublishException">The publisher has ended.</exception>
    /// <exception cref="InvalidOperationException">The batch's bytes were not kept.</exception>
    public async Task<Receipt> GetReceiptAsync(CancellationToken cancellationToken = default)
    {
        int position = Position;
        CertifiedBatch batch = await Certified.WaitAsync(cancellationToken).ConfigureAwait(false);
        return batch.ToReceipt(position);
    }
}
