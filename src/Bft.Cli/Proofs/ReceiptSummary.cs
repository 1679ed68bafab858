using System.Collections;
using System.Security.Cryptography;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Cli.Proofs;

/// <summary>What the receipts of one file prove together.</summary>
internal sealed class ReceiptSummary
{
    private readonly Dictionary<Slot, BitArray> _proven = []; // by position in the batch
    private readonly Dictionary<StreamId, StreamHeader> _streams = [];
    private readonly IncrementalHash _digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private long _messages;
    private long _unreadable;
    private long _bytes;
    private readonly Certifiers _certifiers = new();
    private bool _isCompared;
    private bool _hasLarge;

    /// <summary>Verifies and counts the receipt that the file's reader returned last.</summary>
    /// <exception cref="CommandException">It is invalid, or repeats a message.</exception>
    public VerifiedReceipt Verify(ReceiptVerifier verifier, Receipt receipt, ReceiptFileReader file, PayloadComparison? comparison)
    {
        if (!verifier.TryVerify(receipt, out VerifiedReceipt? verified, out RejectReason reason))
        {
            throw new CommandException(ExitCode.Invalid, $"receipt {file.Count} (at byte {file.Offset}) is invalid: {RejectSentence.Of(reason)}.");
        }

        return Add(verified, comparison) is not { } repeated ? verified : throw new CommandException(
            ExitCode.Invalid,
            $"receipt {file.Count} (at byte {file.Offset}) repeats message {repeated} of its batch. "
            + "A receipt file may contain each message only once.");
    }

    /// <summary>Counts what a receipt proves.</summary>
    /// <param name="receipt">The next one of the file.</param>
    /// <param name="comparison">Gets the payloads; null when none was asked for.</param>
    /// <returns>The position of a message that a receipt before proved already: twice the proof is not twice the message. Null when there is none.</returns>
    public int? Add(VerifiedReceipt receipt, PayloadComparison? comparison)
    {
        _isCompared = comparison is not null;
        if (!_proven.TryGetValue(receipt.Statement.Reference.Slot, out BitArray? proven))
        {
            _proven.Add(receipt.Statement.Reference.Slot, proven = new BitArray(0));
        }

        _streams.TryAdd(receipt.Header.Id, receipt.Header);
        _certifiers.Add(receipt.Certificate);
        foreach (ProvenMessage message in receipt.Messages)
        {
            proven.Length = Math.Max(proven.Length, message.Position + 1);
            if (proven[message.Position])
            {
                return message.Position;
            }

            proven[message.Position] = true;
            if (message.Content.Error != DecodeError.None)
            {
                // A publisher's fault that every receiver sees alike (R1): it has a place, but no payload.
                _unreadable++;
                continue;
            }

            ReadOnlySpan<byte> payload = message.Content.Message.Payload.Span;
            _messages++;
            _digest.AppendData(payload);
            if (Manifest.In(message.Content.Message) is { } manifest)
            {
                (_bytes, _hasLarge) = (_bytes + manifest.Length, true);
                comparison?.Append(manifest);
                continue;
            }

            _bytes += payload.Length;
            comparison?.Append(payload);
        }

        return null;
    }

    public void Show(Session session, ClusterFile cluster, Action<string> say)
    {
        string sha256 = Convert.ToHexStringLower(_digest.GetHashAndReset());
        int quorum = _certifiers.Size.Quorum;
        if (session.IsJson)
        {
            session.Json.Write("verified", fields =>
            {
                fields.WriteString("kind", "receipt");
                fields.WriteNumber("messages", _messages);
                fields.WriteNumber("unreadable", _unreadable);
                fields.WriteNumber("batches", _proven.Count);
                fields.WriteNumber("bytes", _bytes);
                fields.WriteString("sha256", sha256);
                fields.WriteNumber("witnessesMin", _certifiers.WitnessesMin);
                fields.WriteNumber("quorum", quorum);
                fields.WriteNumber("epoch", _certifiers.LastEpoch);
                fields.WriteBoolean("payloadMatches", _isCompared);
                fields.WriteStartArray("streams");
                foreach (StreamHeader stream in _streams.Values)
                {
                    fields.WriteStartObject();
                    fields.WriteString("stream", stream.Id.ToString());
                    fields.WriteString("topic", stream.Topic.Name);
                    fields.WriteString("publisher", stream.Publisher.ToString());
                    fields.WriteString("name", cluster.ClientOf(stream.Publisher)?.Name);
                    fields.WriteEndObject();
                }

                fields.WriteEndArray();
            });
            return;
        }

        say($"✓ Valid receipt: {Counted.Messages(_messages)}, {Counted.Bytes(_bytes)}, in {Counted.Batches(_proven.Count)}.");
        foreach (StreamHeader stream in _streams.Values.DistinctBy(stream => (stream.Topic, stream.Publisher)))
        {
            say($"  Topic {stream.Topic}, published by {cluster.ClientOf(stream.Publisher)?.Name ?? "a key that is not in cluster.yaml:"} {stream.Publisher}");
        }

        say($"  Certified by at least {_certifiers.WitnessesMin} of {_certifiers.Size.Count} witnesses (a quorum is {quorum}).");
        if (_certifiers.Epochs is { } epochs)
        {
            say($"  {epochs}");
        }

        say(_isCompared ? $"  The payload file matches the messages. SHA-256: {sha256}" : $"  SHA-256 of the concatenated messages: {sha256}");
        if (_hasLarge)
        {
            say("  For a large message, this hash covers the list of its parts' hashes, not its content.");
        }

        if (_unreadable > 0)
        {
            say($"  Also certified, but malformed and unreadable: {Counted.Messages(_unreadable)}.");
        }
    }
}
