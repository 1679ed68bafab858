using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A field of a frame that holds something signed, and how to forge it.</summary>
/// <param name="Frame">The frame's type.</param>
/// <param name="Property">The field's property.</param>
/// <param name="Credential">What the field holds.</param>
/// <param name="Forge">Gives the frame with this field forged, or null if the field is empty or the flaw does not fit.</param>
internal sealed record SignedField(Type Frame, string Property, Credential Credential, Func<IFrame, Forgery, IFrame?> Forge)
{
    public string Name => $"{Frame.Name}.{Property}";

    /// <summary>Whether a frame of that type has the field at all.</summary>
    public Predicate<IFrame> IsIn { get; init; } = _ => true;
}

/// <summary>Every signed field of every frame. A test compares this table with the frames' types.</summary>
internal static class SignedFields
{
    private static readonly Flaw[] OfAnySigner =
    [
        Flaw.BadSignature, Flaw.OtherPartysSignature, Flaw.OutsidersSignature, Flaw.OtherPartysName, Flaw.OutsidersName,
        Flaw.OtherContent, Flaw.OtherCluster,
    ];

    public static IReadOnlyList<SignedField> All { get; } =
    [
        Field<HelloFrame>(nameof(HelloFrame.Signature), Credential.Hello, (frame, forgery) => forgery.Hello(frame)),
        Field<BatchFrame>("Batch.Signature", Credential.Original, (frame, forgery) =>
            forgery.Original(new SignedStatement(frame.Batch.Statement, frame.Batch.Signature)) is { } forged
                ? new BatchFrame(new SignedBatch(forged.Bytes, forged.Signature, frame.Batch.Body))
                : null),
        Bytes<BatchFrame>("Batch.Body", Credential.Body, frame => frame.Batch.Body,
            (frame, body) => new BatchFrame(frame.Batch with { Body = body, BodyOwner = null })),
        Bytes<BatchFrame>("HandOver.Certificate", Credential.Certificate, frame => frame.HandOver?.Certificate ?? default,
            (frame, certificate) => frame with { HandOver = new CertifiedFrame(certificate, []) })
            with { IsIn = frame => frame is BatchFrame { HandOver: not null } },
        Bytes<BodyFrame>(nameof(BodyFrame.Body), Credential.Body, frame => frame.Body,
            (frame, body) => new BodyFrame(frame.Slot, body)),
        Bytes<AcksFrame>(nameof(AcksFrame.Bundle), Credential.Acks, frame => frame.Bundle,
            (_, acks) => new AcksFrame(acks)),
        Bytes<RecallFrame>(nameof(RecallFrame.Bundle), Credential.Acks, frame => frame.Bundle,
            (frame, acks) => frame with { Bundle = acks }),
        Bytes<TipFrame>(nameof(TipFrame.Certificate), Credential.Certificate, frame => frame.Certificate,
            (_, certificate) => new TipFrame(certificate)),
        Bytes<FloorFrame>(nameof(FloorFrame.Certificate), Credential.Certificate, frame => frame.Certificate,
            (frame, certificate) => frame with { Certificate = certificate }),
        Bytes<CertifiedFrame>(nameof(CertifiedFrame.Certificate), Credential.Certificate, frame => frame.Certificate,
            (frame, certificate) => frame with { Certificate = certificate }),
        Originals<CertifiedFrame>(nameof(CertifiedFrame.Statements), frame => frame.Statements,
            (frame, originals) => frame with { Statements = originals }),
        Bytes<EvidenceFrame>(nameof(EvidenceFrame.Proof), Credential.Evidence, frame => frame.Proof,
            (_, proof) => new EvidenceFrame(proof)),
        Originals<RefusalFrame>(nameof(RefusalFrame.Original), frame => frame.Original is { } one ? [one] : [],
            (frame, originals) => frame with { Original = originals[0] }),
        Originals<RefusalFrame>(nameof(RefusalFrame.Live), frame => frame.Live,
            (frame, originals) => frame with { Live = originals }),
        Bytes<RefusalFrame>(nameof(RefusalFrame.Acks), Credential.Acks, frame => frame.Acks,
            (frame, acks) => frame with { Acks = acks }),
        Bytes<RefusalFrame>(nameof(RefusalFrame.Certificate), Credential.Certificate, frame => frame.Certificate,
            (frame, certificate) => frame with { Certificate = certificate }),
        Originals<StandingFrame>(nameof(StandingFrame.Originals), frame => frame.Originals,
            (frame, originals) => frame with { Originals = originals }),
        Field<StandingFrame>(nameof(StandingFrame.Certificates), Credential.Certificate, (frame, forgery) =>
            forgery.Pick(frame.Certificates.Count) is { } at
            && forgery.Bytes(Credential.Certificate, frame.Certificates[at]) is { } forged
                ? frame with { Certificates = [.. frame.Certificates.Select((one, i) => i == at ? forged : one)] }
                : null),
    ];

    public static Flaw[] FlawsOf(Credential credential) => credential switch
    {
        Credential.Body => [Flaw.OtherContent],
        Credential.Original or Credential.Hello => OfAnySigner,
        Credential.Acks => [.. OfAnySigner, Flaw.OtherEpoch, Flaw.IllegalBase],
        Credential.Evidence => [.. OfAnySigner, Flaw.OtherEpoch, Flaw.IllegalBase, Flaw.SameSignerTwice],
        _ => Enum.GetValues<Flaw>(),
    };

    /// <summary>Forges one field of a frame, both chosen by lot. Returns null if that choice does not fit the frame.</summary>
    /// <param name="frame">A genuine frame.</param>
    /// <param name="keys">What the forger may sign with.</param>
    /// <param name="lot">Decides.</param>
    /// <param name="addressee">The witness that a hello is meant for.</param>
    public static (IFrame Frame, string What)? Forge(IFrame frame, ForgersKeys keys, ref Lot lot, int addressee = 0)
    {
        SignedField[] fields = [.. All.Where(field => field.Frame == frame.GetType() && field.IsIn(frame))];
        if (fields.Length == 0)
        {
            return null;
        }

        SignedField field = lot.Of(fields);
        Flaw flaw = lot.Of(FlawsOf(field.Credential));
        Forgery forgery = new(keys, flaw, new Lot(lot.Bits(), lot.Id)) { Addressee = addressee };
        return field.Forge(frame, forgery) is { } forged ? (forged, Describe(field, flaw)) : null;
    }

    public static string Describe(SignedField field, Flaw flaw) => $"forges {field.Name} ({flaw})";

    private static SignedField Field<T>(string property, Credential credential, Func<T, Forgery, IFrame?> forge) =>
        new(typeof(T), property, credential, (frame, forgery) => forge((T)frame, forgery));

    private static SignedField Bytes<T>(
        string property, Credential credential, Func<T, ReadOnlyMemory<byte>> read, Func<T, byte[], IFrame> write) =>
        Field<T>(property, credential, (frame, forgery) =>
            forgery.Bytes(credential, read(frame)) is { } forged ? write(frame, forged) : null);

    private static SignedField Originals<T>(
        string property, Func<T, IReadOnlyList<SignedStatement>> read, Func<T, SignedStatement[], IFrame> write) =>
        Field<T>(property, Credential.Original, (frame, forgery) =>
            forgery.Pick(read(frame).Count) is { } at && forgery.Original(read(frame)[at]) is { } forged
                ? write(frame, [.. read(frame).Select((one, i) => i == at ? forged : one)])
                : null);
}
