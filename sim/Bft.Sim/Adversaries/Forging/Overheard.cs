using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>The latest genuine credentials that parties sent. Adversaries may read all traffic.</summary>
internal sealed class Overheard(ClusterId cluster)
{
    private readonly Dictionary<Digest, SignedStatement> _originals = [];
    private readonly Dictionary<int, SignedStatement> _lastOriginals = [];
    private readonly Dictionary<int, ReadOnlyMemory<byte>> _lastAcks = [];
    private readonly HashSet<BatchRef> _certified = [];
    private readonly List<QuorumCertificate> _certificates = [];
    private IFrame? _last;

    /// <summary>Called when a batch's certificate is sent for the first time, while it is still news to most.</summary>
    public Action<QuorumCertificate>? Certified { get; set; }

    /// <summary>The latest batch that a publisher sent.</summary>
    public SignedBatch? LastBatch { get; private set; }

    /// <summary>One of the latest certificates, or null.</summary>
    public QuorumCertificate? Certificate(ref Lot lot) =>
        _certificates.Count == 0 ? null : _certificates[^(1 + lot.Below(Math.Min(3, _certificates.Count)))];

    /// <summary>A certificate of any age, or null.</summary>
    public QuorumCertificate? AnyCertificate(ref Lot lot) => _certificates.Count == 0 ? null : lot.Of(_certificates);

    /// <summary>The latest certificate in a stream of this publisher, or null.</summary>
    public QuorumCertificate? CertificateOf(PublicKey publisher) => _certificates.FindLast(certificate =>
        OriginalOf(certificate.Batch) is { } original && Parse(original)?.Header.Publisher == publisher);

    public SignedStatement? OriginalOf(BatchRef batch) => _originals.GetValueOrDefault(batch.Digest);

    public SignedStatement? LastOriginalOf(int publisher) => _lastOriginals.GetValueOrDefault(publisher);

    /// <summary>Empty if the witness has sent none.</summary>
    public ReadOnlyMemory<byte> LastAcksOf(int witness) => _lastAcks.GetValueOrDefault(witness);

    public BatchStatement? Parse(SignedStatement original) =>
        BatchStatement.TryParse(cluster, original.Bytes.Span, out BatchStatement? statement, out _) ? statement : null;

    /// <summary>A certificate with the statement of its own batch, as a witness or a receiver would show it.</summary>
    public CertifiedFrame FrameOf(QuorumCertificate certificate) =>
        new(certificate.Bytes, OriginalOf(certificate.Batch) is { } original ? [original] : []);

    public void OnSent(Party from, IFrame frame)
    {
        if (ReferenceEquals(frame, _last) || from.IsByzantine)
        {
            return;
        }

        _last = frame;
        switch (frame)
        {
            case BatchFrame { Batch: var batch }:
                SignedStatement original = new(batch.Statement.ToArray(), batch.Signature);
                _originals.TryAdd(Sha256.Hash(batch.Statement.Span), original);
                _lastOriginals[from.Id] = original;
                LastBatch = new SignedBatch(original.Bytes, batch.Signature, batch.Body.ToArray());
                break;
            case AcksFrame acks:
                _lastAcks[from.Id] = acks.Bundle;
                break;
            case TipFrame tip:
                Learn(tip.Certificate);
                break;
            case CertifiedFrame certified:
                Learn(certified.Certificate);
                break;
            default:
                break;
        }
    }

    private void Learn(ReadOnlyMemory<byte> bytes)
    {
        if (QuorumCertificate.TryParse(bytes.Span, out QuorumCertificate? certificate) && _certified.Add(certificate.Batch))
        {
            _certificates.Add(certificate);
            Certified?.Invoke(certificate);
        }
    }
}
