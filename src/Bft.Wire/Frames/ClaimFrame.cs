using System.Buffers;
using Bft.Crypto;
using Bft.Wire.Encoding;

namespace Bft.Wire.Frames;

/// <summary>What a run does with a release. A witness ignores a number that it does not know.</summary>
internal enum ClaimStep
{
    Unspecified = 0,
    Release = 1,
    Claim = 2,
    Withdraw = 3,
}

/// <summary>Releases a stream, claims a release, or withdraws that claim (P8, P9).</summary>
/// <param name="Step">Which of these.</param>
/// <param name="Release">The bytes of the release.</param>
/// <param name="Nonce">Is random for each claim, and comes back in the answer.</param>
internal sealed record ClaimFrame(ClaimStep Step, ReadOnlyMemory<byte> Release, Digest Nonce) : IPublishRequest
{
    public const int ReleaseBytes = 164;

    FrameKind IFrame.Kind => FrameKind.Claim;

    public static ClaimFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        int step = 0;
        ReadOnlySequence<byte> release = default, nonce = default;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Number(1, ref step) || reader.Bytes(2, ref release) || reader.Bytes(3, ref nonce);
        }

        return reader.IsWhole && TryRelease(release, out ReadOnlyMemory<byte> copy) && nonce.TryDigest(out Digest value)
            ? new ClaimFrame((ClaimStep)step, copy, value)
            : null;
    }

    public static bool TryRelease(in ReadOnlySequence<byte> bytes, out ReadOnlyMemory<byte> release) =>
        bytes.TryOpaque(ReleaseBytes, ReleaseBytes, out release);

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Number(1, (int)Step);
        writer.Bytes(2, Release.Span);
        writer.Digest(3, Nonce);
    }
}

/// <summary>Answers a <see cref="ClaimFrame"/> once its effect is durable (W12).</summary>
/// <param name="Nonce">That frame's nonce.</param>
/// <param name="IsGranted">Whether it was a claim, and has the witness's grant.</param>
/// <param name="Certificate">With a grant, the certificate of the released batch if the witness stores it.</param>
/// <param name="Offer">With a denial, what else the run can claim.</param>
internal sealed record GrantFrame(Digest Nonce, bool IsGranted, ReadOnlyMemory<byte> Certificate, OfferFields? Offer) : IPublishReply
{
    FrameKind IFrame.Kind => FrameKind.Grant;

    public static GrantFrame? Read(in ReadOnlySequence<byte> bytes)
    {
        bool isGranted = false;
        ReadOnlySequence<byte> nonce = default, certificate = default;
        FieldReader reader = new(bytes);
        while (reader.Next())
        {
            _ = reader.Bytes(1, ref nonce) || reader.Flag(2, ref isGranted) || reader.Bytes(3, ref certificate);
        }

        return reader.IsWhole && nonce.TryDigest(out Digest value) && certificate.TryOptionalCertificate(out ReadOnlyMemory<byte> copy)
            && OfferFields.TryRead(bytes, out OfferFields? offer)
            ? new GrantFrame(value, isGranted, copy, offer)
            : null;
    }

    void IFrame.Write(ref FieldWriter writer)
    {
        writer.Digest(1, Nonce);
        writer.Flag(2, IsGranted);
        writer.Bytes(3, Certificate.Span);
        Offer?.Write(ref writer);
    }
}
