using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using Bft.Node;
using Bft.Protocol.Publishing;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// A correct party never accepts, records or passes on anything forged. The checker looks at the output of the
/// validators, so it sees a forgery that passes even if nothing comes of it.
/// </summary>
internal sealed class Authenticity : Checker
{
    private static readonly ConcurrentDictionary<Type, FieldInfo[]> Fields = new();

    private IFrame? _lastSent;

    public override string Name => "authenticity";

    private OwnVerifier Verify => Facts.Verify;

    public override void OnAccepted(int party, object? accepted) => Judge(party, "accepted", WhyForged(accepted));

    public override void OnAdmitted(int witness, HelloFrame hello) =>
        Judge(witness, "accepted", Verify.Hello(witness, hello));

    public override void OnReceipt(int receiver, string? forgery, bool isAccepted)
    {
        if (isAccepted != (forgery is null))
        {
            Judge(receiver, isAccepted ? "accepted" : "rejected", $"a receipt with {forgery ?? "nothing wrong"}");
        }
    }

    public override void OnEvidence(int party, VerifiedEvidence evidence) => Judge(party, "holds", WhyForged(evidence));

    public override void OnRecord(int witness, WitnessRecord record)
    {
        // S1: a witness keeps originals as evidence, so it must have checked their signatures.
        string? why = record switch
        {
            BatchRecord { Batch: var batch } => Verify.Original(SignedStatement.From(batch.Statement)) ?? WhyForged(batch),
            ReservedRecord reserved => Verify.Original(SignedStatement.From(reserved.Original)),
            SkippedRecord skipped => Verify.Original(SignedStatement.From(skipped.Statement)),
            PeerRootRecord root => Verify.Acks(root.Bundle.Encode()),
            JumpRecord jump => WhyForged(jump.Certificate),
            _ => null,
        };
#if PLANTED
        why ??= Crypto.Planted.Is("canary-authenticity") ? "a canary" : null;
#endif
        Judge(witness, "recorded", why);
    }

    /// <summary>Receivers are exempt: they pass statements on without checking the publisher's signature (S1).</summary>
    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (ReferenceEquals(frame, _lastSent) || !Facts.IsCorrect(from) || Facts.IsReceiver(from))
        {
            return;
        }

        _lastSent = frame;
        Judge(from, "sent", frame switch
        {
            BatchFrame { Batch: var batch } => Verify.Original(new SignedStatement(batch.Statement, batch.Signature))
                ?? (batch.Body.IsEmpty && Facts.IsWitness(from) ? null : Verify.Body(batch.Statement.Span, batch.Body.Span)),
            CertifiedFrame certified => WhyForged(certified.Statements),
            RefusalFrame refusal => WhyForged(refusal.Original) ?? WhyForged(refusal.Live),
            StandingFrame standing => WhyForged(standing.Originals),
            EvidenceFrame evidence => Verify.Evidence(evidence.Proof.Span),
            _ => null,
        });
    }

    private string? WhyForged(object? part) => part switch
    {
        SignedStatement original => Verify.Original(original),
        VerifiedStatement { IsSigned: true } statement => Verify.Original(SignedStatement.From(statement)),
        VerifiedBatch batch => WhyForged(batch.Statement)
            ?? Verify.Body(batch.Statement.Statement.Bytes.Span, batch.Body.Span),
        VerifiedAck ack => Verify.Acks(ack.ToBundle().Encode()),
        VerifiedCertificate certificate => Verify.Certificate(certificate.Certificate.Bytes.Span),
        VerifiedEvidence evidence => Verify.Evidence(evidence.Evidence.Encode()),
        CertifiedRange range => WhyForged(range.Certificate),
        IList items => FirstForged(items.Cast<object?>()),

        // These hide what they carry. Reading their fields also covers the inputs that are added later.
        CoreInput or Client.VerifiedReply or CheckedRefusal or CheckedStanding =>
            FirstForged(FieldsOf(part.GetType()).Select(field => field.GetValue(part))),
        _ => null,
    };

    private string? FirstForged(IEnumerable<object?> parts) =>
        parts.Select(WhyForged).FirstOrDefault(why => why is not null);

    private static FieldInfo[] FieldsOf(Type type) => Fields.GetOrAdd(
        type, static type => type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic));

    private void Judge(int party, string verb, string? forgery)
    {
        if (forgery is not null)
        {
            Fail($"{NameOf(party)} {verb} {forgery}.", party);
        }
    }
}
