using System.Security.Cryptography;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;

namespace Bft.Cli.Proofs;

/// <summary>What the receipts of one file prove together.</summary>
internal sealed class ReceiptSummary(Session session, ClusterFile cluster, ShownProof shown, PayloadComparison? comparison)
{
    private readonly ReceiptContents _contents = new();
    private readonly OrderReport _orders = new(session, cluster);
    private readonly Dictionary<StreamId, StreamHeader> _streams = [];
    private readonly IncrementalHash _digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private long _messages;
    private long _unreadable;
    private long _bytes;
    private readonly Certifiers _certifiers = new();
    private bool _hasLarge;
    private long _existedByMs;
    private uint _timestampEpoch = uint.MaxValue;
    private long _receipts;
    private long _timestamps;
    private long _ordered;

    /// <summary>The time by which all messages existed, or null unless each receipt has a timestamp.</summary>
    public DateTimeOffset? ExistedBy => _timestamps == _receipts ? DateTimeOffset.FromUnixTimeMilliseconds(_existedByMs) : null;

    /// <summary>Counts what the next receipt of the file proves.</summary>
    public void Add(VerifiedReceipt receipt)
    {
        session.Interrupted.ThrowIfCancellationRequested();
        _streams.TryAdd(receipt.Header.Id, receipt.Header);
        _certifiers.Add(receipt.Certificate);
        _receipts++;
        _ordered += receipt.Order is null ? 0 : 1;
        _orders.Add(receipt);
        if (receipt is { ExistedByMs: { } time, TimestampEpoch: { } epoch })
        {
            _timestamps++;
            _existedByMs = Math.Max(_existedByMs, time);
            _timestampEpoch = Math.Min(_timestampEpoch, epoch.Value);
        }

        foreach (ProvenMessage message in receipt.Messages)
        {
            if (message.Content.Error != DecodeError.None)
            {
                // A publisher's fault that every receiver sees alike (R1): it has a place, but no payload.
                _unreadable++;
                continue;
            }

            ReadOnlySpan<byte> payload = message.Content.Message.Payload.Span;
            _messages++;
            _digest.AppendData(payload);
            if (LargeMessages.LengthOf(message.Content.Message) is { } length)
            {
                (_bytes, _hasLarge) = (_bytes + length, true);
                comparison?.AppendLarge(message.Content.Message, length);
                continue;
            }

            _bytes += payload.Length;
            comparison?.Append(payload);
        }

        shown.Write(_contents.Add(receipt).Select(message => ShownMessage.Of(receipt, message)));
    }

    public void Show(ProofVerdict verdict, Action<TerminalText> say)
    {
        string sha256 = Convert.ToHexStringLower(_digest.GetHashAndReset());
        int quorum = _certifiers.Size.Quorum;
        Authors authors = new(cluster);
        if (session.IsJson)
        {
            session.Event(EventOf(sha256, authors));
            return;
        }

        say(ExportSummary.FirstLineOf(verdict));
        say($"  It has {Counted.Bytes(_bytes)} in {Counted.Batches(_contents.Batches)}.");
        foreach (StreamHeader stream in _streams.Values.DistinctBy(stream => (stream.Topic, stream.Publisher)))
        {
            string author = authors.Describe(stream.Publisher) ?? "a key that is not in cluster.yaml:";
            say($"  Topic {ProofWords.Name(stream.Topic)}, published by {author} {stream.Publisher}");
        }

        _contents.Say(say);
        authors.Explain(_streams.Values.Select(stream => stream.Publisher), say);
        say($"  Certified by at least {_certifiers.WitnessesMin} of {_certifiers.Size.Count} witnesses (a quorum is {quorum}).");
        _certifiers.SayWho(cluster, say);
        if (ExistedBy is { } existedBy)
        {
            string retired = _timestampEpoch < Math.Max(cluster.Committee.Epoch.Value, _certifiers.LastEpoch)
                ? $", unless retired keys of epoch {_timestampEpoch} were stolen"
                : "";
            say($"  The messages existed by {ProofWords.Time(existedBy)}{retired}.");
        }
        else if (_timestamps > 0)
        {
            say($"  Only {_timestamps:N0} of the {_receipts:N0} receipts have a timestamp, so the file as a whole proves no time.");
        }

        if (_certifiers.DescribeEpochs(cluster.Committee) is { } epochs)
        {
            say($"  {epochs}");
        }

        _certifiers.Restores(cluster).Say(say);
        _orders.Say(say);
        if (_ordered > 0 && _ordered < _receipts)
        {
            say($"  Only {_ordered:N0} of the {_receipts:N0} receipts have a position in an order.");
        }

        say(comparison is not null ? $"  The payload file matches the messages. SHA-256: {sha256}" : $"  SHA-256 of the concatenated messages: {sha256}");
        if (_hasLarge)
        {
            say("  For a large message, this hash covers the list of its parts' hashes, not its content.");
        }

        if (_unreadable > 0)
        {
            say($"  Also certified, but malformed and unreadable: {Counted.Messages(_unreadable)}.");
        }
    }

    private VerifiedReceiptEvent EventOf(string sha256, Authors authors) => new(
        Kind: "receipt",
        Verdict: "valid",
        Messages: _messages,
        Unreadable: _unreadable,
        Neighbours: _contents.Neighbours > 0 ? _contents.Neighbours : null,
        OtherSubjects: _contents.OtherSubjects.Count > 0 ? _contents.OtherSubjects : null,
        Batches: _contents.Batches,
        Bytes: _bytes,
        Sha256: sha256,
        WitnessesMin: _certifiers.WitnessesMin,
        Quorum: _certifiers.Size.Quorum,
        Epoch: _certifiers.LastEpoch,
        Epochs: _certifiers.Epochs,
        Signers: _certifiers.SignersIn(cluster),
        Restores: _certifiers.Restores(cluster).Epochs,
        ExistedBy: ExistedBy?.UtcDateTime,
        TimestampEpoch: ExistedBy is null ? null : _timestampEpoch,
        Orders: _orders.ToJson(),
        PayloadMatches: comparison is not null,
        Streams: _streams.Values.Select(stream => new ReceiptStreamJson(
            Stream: stream.Id.ToString(),
            Topic: stream.Topic.Name,
            Publisher: stream.Publisher.ToString(),
            Name: authors.NameOf(stream.Publisher),
            Names: authors.NamesOf(stream.Publisher),
            KeyRetired: authors.IsRetired(stream.Publisher),
            SeveralKeys: authors.SharesName(stream.Publisher))));
}
