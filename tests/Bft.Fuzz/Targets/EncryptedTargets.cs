using System.Text;
using Bft.Fuzz.Samples;
using Bft.Messaging;
using Bft.Protocol;
using Bft.Protocol.Bodies;

namespace Bft.Fuzz.Targets;

/// <summary>The payload of an encrypted message, as somebody without the secret can change it.</summary>
internal sealed class EncryptedTarget() : Target<(Message? Opened, string Reached)>("encrypted")
{
    private const int CountAt = 32;
    private const int OwnEphemeralKeyAt = CountAt + 1 + 88 + 8;

    public override IEnumerable<Seed> Seeds()
    {
        byte[] sample = Secrets.Seal(Secrets.Content);
        return
        [
            .. Edges.Of("two-recipients", sample, CountAt),
            new("header-alone", Secrets.Header),
            new("weak-ephemeral-key", [.. sample[..OwnEphemeralKeyAt], .. new byte[32], .. sample[(OwnEphemeralKeyAt + 32)..]]),
            new("other-commitment", [.. new byte[CountAt], .. sample[CountAt..]]),
        ];
    }

    protected override (Message? Opened, string Reached) Decode(byte[] input)
    {
        ReadOnlySpan<byte> header = ContentKey.HeaderIn(input);
        if (header.IsEmpty)
        {
            return (null, "nothing");
        }

        ContentKey? key = ContentKey.TryOpen(header, Secrets.Context, Secrets.PrivateKeys, out bool isRecipient);
        using IDisposable? memory = key?.Key;
        return key is null ? (null, isRecipient ? "own wrap" : "wraps") : (SealedMessage.TryOpen(Secrets.Outer(input), key, Secrets.Context), "ciphertext");
    }

    protected override Outcome Judge(byte[] input, (Message? Opened, string Reached) decoded)
    {
        if (decoded.Opened is not { } opened)
        {
            return Outcome.Rejected(decoded.Reached);
        }

        OracleException.Require(input.AsSpan().StartsWith(Secrets.Header.AsSpan(0, CountAt)), "A message opens with a secret that it is not committed to.");
        OracleException.Require(EncryptedContentTarget.Describe(opened) == "key|text/plain|name=value|payload", "A changed message opens.");
        return Outcome.Accepted.Sized(input[CountAt]);
    }
}

/// <summary>What is inside an encrypted message. A dishonest sender can encrypt any bytes, and no witness can check them.</summary>
internal sealed class EncryptedContentTarget() : Target<Message?>("encrypted-content")
{
    /// <summary>The target's own encryption copies the input, and a header of two bytes becomes an entry of an array.</summary>
    public override long AllocatedMax(int length) => base.AllocatedMax(length) + (4L * length) + (16 * 1024);

    public static string Describe(in Message message) => string.Join(
        '|',
        Encoding.Latin1.GetString(message.Key.Span),
        message.ContentType,
        string.Join(',', (message.Headers ?? []).Select(header => $"{header.Name}={Encoding.Latin1.GetString(header.Value.Span)}")),
        Encoding.Latin1.GetString(message.Payload.Span));

    public override IEnumerable<Seed> Seeds() =>
    [
        .. Edges.Of("every-field", Secrets.Content),
        new("no-field", [0, 0, 0]),
        new("longest-key", [0xff, 0xff, 0xff, 0xff, 0x07]),
        new("negative-length", [0xff, 0xff, 0xff, 0xff, 0x0f]),
        new("overlong-length", [0xff, 0xff, 0xff, 0xff, 0xff, 0]),
        new("most-headers", [0, 0, FormatLimits.HeaderCountMax, .. new byte[2 * FormatLimits.HeaderCountMax]]),
        new("too-many-headers", [0, 0, 255, .. new byte[2 * 255]]),
        new("reserved-header", [0, 0, 1, 6, .. "bft-id"u8, 1, .. "x"u8]),
    ];

    protected override Message? Decode(byte[] input) => SealedMessage.TryOpen(Secrets.Outer(Secrets.Seal(input)), Secrets.Key, Secrets.Context);

    protected override Outcome Judge(byte[] input, Message? decoded)
    {
        if (decoded is not { } message)
        {
            return Outcome.Rejected();
        }

        OracleException.Require(!message.Headers!.Any(header => Envelope.IsReserved(header.Name)), "The content brings an envelope of its own.");
        OracleException.Require(message.Headers!.Count <= FormatLimits.HeaderCountMax, "The content has more headers than any message may have.");
        Message? again = SealedMessage.TryOpen(SealedMessage.Seal(Envelope.None, message, Secrets.Key, Secrets.Context), Secrets.Key, Secrets.Context);
        OracleException.Require(again is { } same && Describe(same) == Describe(message), "The message changes when it is encrypted and opened again.");
        return Outcome.Accepted.Sized(message.Key.Length).Sized(message.ContentType.Length).Sized(message.Headers.Count).Sized(message.Payload.Length);
    }
}
