using System.Reflection;
using Bft.Crypto;
using Bft.Protocol.Verification;
using Bft.Sim.Tests.Checking;
using Bft.Wire.Frames;

namespace Bft.Sim.Tests.Adversaries;

public sealed class ForgeryTests
{
    /// <summary>A statement counts with the signature beside it, as one original.</summary>
    private static readonly string[] PartsOfOtherFields = ["BatchFrame.Batch.Statement"];

    /// <summary>These hold votes, which <see cref="VoteLiar"/> forges in runs that change the committee.</summary>
    private static readonly string[] Votes = ["ChallengeFrame.Chain", "CommitteeFrame.Extension", "CommitteeFrame.Message", "HelloFrame.NextChange"];

    /// <summary><see cref="ReleaseLiar"/> forges what witnesses say of releases. A witness relies on no signature in a claim.</summary>
    private static readonly string[] Releases =
        ["ClaimFrame.Release", "GrantFrame.Certificate", "GrantFrame.Offer.Releases", "StandingFrame.Offer.Releases"];

    /// <summary>Nothing in these is signed. <see cref="DirectoryLiar"/> falsifies them.</summary>
    private static readonly string[] Unsigned = ["DirectoryFrame.Message", "HeartbeatFrame.Directory"];

    /// <summary><see cref="ReaderLiar"/> forges heads, in runs with proofs.</summary>
    private static readonly string[] Heads = ["ListingFrame.Head", "ListingFrame.HeadEntries"];

    /// <summary>Witnesses pass these on unread. The members' checks have tests of their own, in Bft.Messaging.Tests.</summary>
    private static readonly string[] Relayed = ["RelayFrame.Payload"];

    /// <summary>The wire format has no place for these.</summary>
    private static readonly string[] Unsent = ["BatchFrame.HandOver.Statements"];

    private static IEnumerable<(SignedField Field, Flaw Flaw)> AllForgeries =>
        SignedFields.All.SelectMany(one => SignedFields.FlawsOf(one.Credential).Select(flaw => (one, flaw)));

    /// <summary>Any field of bytes may hold something signed, so a new one fails this test until it has a forgery.</summary>
    [Fact]
    public void Every_signed_field_of_every_frame_has_forgeries()
    {
        IEnumerable<string> fields = typeof(IFrame).Assembly.GetTypes()
            .Where(type => type.IsClass && type.IsAssignableTo(typeof(IFrame)))
            .SelectMany(frame => SignedParts(frame, frame.Name, depth: 0));

        Assert.Equal(
            fields.Except([.. PartsOfOtherFields, .. Votes, .. Releases, .. Heads, .. Unsigned, .. Relayed, .. Unsent], StringComparer.Ordinal)
                .Order(StringComparer.Ordinal),
            SignedFields.All.Select(one => one.Name).Order(StringComparer.Ordinal),
            StringComparer.Ordinal);
    }

    [Fact]
    public void Every_forgery_turns_a_valid_frame_into_an_invalid_one()
    {
        History history = new(faulty: 3);
        ForgersKeys keys = history.KeysOf(3, History.Publisher);
        IFrame[] genuine = GenuineFrames(history);
        Assert.All(genuine, frame => Assert.Null(WhyInvalid(history, genuine, frame)));

        foreach ((SignedField field, Flaw flaw) in AllForgeries)
        {
            IFrame[] forged =
            [
                .. from frame in genuine
                   where frame.GetType() == field.Frame
                   from seed in Enumerable.Range(1, 20)
                   select field.Forge(frame, new Forgery(keys, flaw, new Lot((ulong)seed, default))) into result
                   where result is not null
                   select result,
            ];

            // An outsider's own signature is valid. It is the policy that must refuse it.
            bool isValidlySigned = flaw == Flaw.OutsidersName
                && field.Credential is Credential.Original or Credential.Hello or Credential.Evidence;
            string name = SignedFields.Describe(field, flaw);
            Assert.True(forged.Length > 0, $"Nothing {name}.");
            Assert.True(
                isValidlySigned || forged.All(frame => WhyInvalid(history, genuine, frame) is not null), $"Valid: {name}.");
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Runs_send_every_forgery_and_no_correct_party_accepts_one()
    {
        RunPlan plan = new()
        {
            Byzantine = [AdversaryKind.Colluder],

            // A receiver turns away from a forger until it starts again.
            Receivers = 4,
            CrashPpm = 20_000,
            DownMilliseconds = 50,
            QuietMilliseconds = 0,
            Broadcasts = 20,
            BroadcastEveryMicroseconds = 200_000,
            ForgeryPpm = 600_000,
            CarriesCertificates = true,
        };
        HashSet<string> unsent = [.. AllForgeries.Select(one => SignedFields.Describe(one.Field, one.Flaw))];

        for (ulong seed = 1; seed <= 100 && unsent.Count > 0; seed++)
        {
            RunResult result = Run.Perform(new RunRequest(seed, plan), withTrace: true);
            Assert.True(result.Violation is null, $"seed {seed}: {result.Violation}");
            unsent.ExceptWith(result.Trace!.Events.Where(one => one.Kind == TraceKind.Attack).Select(one => one.Text));
        }

        Assert.Empty(unsent);
    }

    private static IEnumerable<string> SignedParts(Type type, string path, int depth)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (type == typeof(Signature) || type == typeof(SignedStatement) || type == typeof(ReadOnlyMemory<byte>)
            || type == typeof(byte[]))
        {
            return [path];
        }

        return type.IsArray ? SignedParts(type.GetElementType()!, path, depth)
            : type.IsGenericType ? type.GetGenericArguments().SelectMany(item => SignedParts(item, path, depth))
            : depth > 3 || type.Namespace?.StartsWith("Bft.", StringComparison.Ordinal) != true ? []
            : type.GetProperties(BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance)
                .SelectMany(property => SignedParts(property.PropertyType, $"{path}.{property.Name}", depth + 1));
    }

    private static IFrame[] GenuineFrames(History history)
    {
        VerifiedBatch batch = history.Batch();
        VerifiedBatch other = history.Batch(content: "another");
        SignedStatement original = SignedStatement.From(batch.Statement);
        AckBundle ack = history.SignAck(3, batch, 0);
        ReadOnlyMemory<byte> certificate =
            History.CertificateOf(
                history.SignAck(0, batch, 0), history.SignAck(1, batch, 0), history.SignAck(2, batch, 0)).Bytes;
        ISigner client = history.KeysOf(History.Publisher).Held[0];
        return
        [
            new BatchFrame(new SignedBatch(original.Bytes, original.Signature, batch.Body)) { HandOver = new(certificate, []) },
            new HelloFrame(client.PublicKey, Hellos.StatementFor(history.Cluster, client.PublicKey, 0).Sign(client)),
            new BodyFrame(batch.Reference.Slot, batch.Body),
            new AcksFrame(ack.Encode()),
            new RecallFrame(ack.Encode()),
            new TipFrame(certificate),
            new FloorFrame(batch.Reference.Slot, certificate),
            new CertifiedFrame(certificate, [original]),
            new EvidenceFrame(new PublisherEquivocation(original, SignedStatement.From(other.Statement)).Encode()),
            new EvidenceFrame(new WitnessEquivocation(new(ack, []), new(history.SignAck(3, other, 0), [])).Encode()),
            new RefusalFrame(batch.Reference.Slot, default)
            {
                Original = original, Live = [original], Acks = ack.Encode(), Certificate = certificate,
            },
            new StandingFrame(History.Topic, [certificate], [original]),
        ];
    }

    private static string? WhyInvalid(History history, IFrame[] genuine, IFrame frame)
    {
        OwnVerifier verify = history.Verify;
        return frame switch
        {
            HelloFrame hello => verify.Hello(0, hello),
            BatchFrame { Batch: var batch, HandOver: var handOver } =>
                verify.Original(new(batch.Statement, batch.Signature))
                    ?? verify.Body(batch.Statement.Span, batch.Body.Span)
                    ?? (handOver is null ? null : verify.Certificate(handOver.Certificate.Span)),
            BodyFrame body => verify.Body(((BatchFrame)genuine[0]).Batch.Statement.Span, body.Body.Span),
            AcksFrame acks => verify.Acks(acks.Bundle.Span),
            RecallFrame recall => verify.Acks(recall.Bundle.Span),
            TipFrame tip => verify.Certificate(tip.Certificate.Span),
            FloorFrame floor => verify.Certificate(floor.Certificate.Span),
            CertifiedFrame range => verify.Certificate(range.Certificate.Span) ?? verify.Original(range.Statements[0]),
            EvidenceFrame evidence => verify.Evidence(evidence.Proof.Span),
            RefusalFrame refusal => verify.Original(refusal.Original!) ?? verify.Original(refusal.Live[0])
                ?? verify.Acks(refusal.Acks.Span) ?? verify.Certificate(refusal.Certificate.Span),
            StandingFrame standing =>
                verify.Certificate(standing.Certificates[0].Span) ?? verify.Original(standing.Originals[0]),
            _ => throw new ArgumentException($"No case for {frame}.", nameof(frame)),
        };
    }
}
