using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Store;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Publishing;

/// <summary>What a publisher sends goes to the core only as far as it may send it.</summary>
public sealed class PublishValidatorTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestStream _first;
    private readonly TestStream _second;
    private readonly ClusterFile _file;
    private readonly List<IPublishReply> _replies = [];

    public PublishValidatorTests()
    {
        (_first, _second) = (_cluster.Stream(), _cluster.Stream(publisher: 1));
        _file = PolicyFile.Of(
            _cluster, "  orders:\n    publish: [\"*\"]\n    read: [\"*\"]\n", new ClientEntry("first", _first.Signer.PublicKey), new ClientEntry("second", _second.Signer.PublicKey));
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_call_carries_the_batches_of_the_key_that_opened_it_and_no_others()
    {
        PooledBuffer body = PooledBuffer.Rent(100);
        SignedBatch batch = _first.Sign(0, Ancestor.None, "who may publish signed it");

        Assert.IsType<BatchInput>(IntakeOf(_first).Take(new BatchFrame(batch)).Input);
        ValidatedFrame relayed = IntakeOf(_second).Take(new BatchFrame(batch with { BodyOwner = body }));

        Assert.Null(relayed.Input);
        Assert.Equal(RefusalReason.NotAllowed, Assert.IsType<RefusalFrame>(relayed.Reply).Reason);
        Assert.Throws<ObjectDisposedException>(() => body.Memory);
    }

    /// <summary>Else a quiet publisher has to verify all that a busy one of its key is told, and its own acks wait behind that.</summary>
    [Fact]
    public void A_call_hears_of_a_stream_as_far_as_it_has_published_there()
    {
        PublishValidator validator = IntakeOf(_first);
        validator.Take(new InquiryFrame(_first.Header.Topic));
        Assert.False(validator.AckFilter.HearsTip(At(0)));

        validator.Take(new BatchFrame(_first.Sign(0, Ancestor.None, "m")));

        Assert.Equal([true, false, false], new[] { At(0), At(1), new Slot(_cluster.Stream(incarnation: 7).Header.Id, Sequence.Zero) }.Select(validator.AckFilter.Hears));
        Assert.Equal([true, false], new[] { At(AckFilter.TipsAheadMax), At(AckFilter.TipsAheadMax + 1) }.Select(validator.AckFilter.HearsTip));

        Slot At(ulong sequence) => new(_first.Header.Id, new Sequence(sequence));
    }

    [Fact]
    public void R5_a_body_is_taken_from_whoever_handed_its_certificate_over_last_and_no_other_batch()
    {
        VerifiedBatch batch = _first.Append("covered");
        VerifiedBatch next = _first.Append("covered later");
        SignedBatch other = _first.Sign(0, Ancestor.None, "another in its slot");
        PublishValidator validator = IntakeOf(_second);

        Assert.IsType<CertificateInput>(HandOver(validator, batch).Input);
        AssertRefused(validator.Take(new BatchFrame(other)));
        HandOver(validator, batch);
        Assert.IsType<BatchInput>(validator.Take(FrameOf(batch)).Input);
        AssertRefused(validator.Take(FrameOf(batch))); // once

        HandOver(validator, batch);
        HandOver(validator, next);
        AssertRefused(validator.Take(FrameOf(batch)));
        Assert.IsType<BatchInput>(validator.Take(FrameOf(next)).Input);
    }

    [Fact]
    public void A_batch_that_its_key_did_not_sign_is_an_offence_and_one_that_is_malformed_none()
    {
        SignedBatch batch = _first.Sign(0, Ancestor.None, "m");

        Assert.NotNull(IntakeOf(_first).Take(new BatchFrame(batch with { Signature = default })).Offence);
        ValidatedFrame malformed = IntakeOf(_first).Take(new BatchFrame(batch with { Body = batch.Body[1..] }));

        Assert.IsType<RefusalFrame>(malformed.Reply);
        Assert.Null(malformed.Offence);
    }

    [Fact]
    public void P5_a_publisher_hands_over_certificates_of_its_own_stream_and_what_is_stored_is_answered_with_the_tip()
    {
        using StoringWitness witness = new(_cluster, new SimulatedDisk());
        VerifiedBatch[] batches = _first.AppendMany(2);
        witness.OnBatch(batches);
        witness.Certify(_cluster, batches[0]);
        PublishValidator validator = IntakeOf(_first, witness.Store);

        Assert.IsType<CertificateInput>(HandOver(validator, batches[1]).Input);
        Assert.True(validator.AckFilter.HearsTip(batches[1].Reference.Slot));
        ValidatedFrame known = HandOver(validator, batches[0]);

        Assert.Null(known.Input);
        Assert.IsType<TipFrame>(known.Reply);
    }

    [Theory]
    [InlineData("second", 1)]
    [InlineData("first", 0)]
    public void Only_a_reader_learns_the_tip_of_another_publisher_by_showing_an_old_certificate(string reader, int answered)
    {
        using StoringWitness witness = new(_cluster, new SimulatedDisk());
        VerifiedBatch[] batches = _first.AppendMany(2);
        witness.OnBatch(batches);
        Array.ForEach(batches, batch => witness.Certify(_cluster, batch));
        ClusterFile file = PolicyFile.Of(_cluster, $"  orders:\n    publish: [\"*\"]\n    read: [{reader}]\n", [.. _file.Clients]);
        PublishValidator validator = new(
            file, witness.Store, _cluster.Batches, Ed25519.Instance, _second.Signer.PublicKey, new PendingWriteBacks(), (_, _) => { });

        TipFrame tip = Assert.IsType<TipFrame>(HandOver(validator, batches[0]).Reply);

        Assert.True(QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? certificate));
        Assert.Equal(batches[answered].Reference, certificate.Batch);
    }

    [Fact]
    public void A_call_that_is_too_far_behind_to_hear_the_tip_is_told_it_once()
    {
        using StoringWitness witness = new(_cluster, new SimulatedDisk());
        foreach (VerifiedBatch batch in _first.AppendMany((int)AckFilter.TipsAheadMax + 3))
        {
            witness.OnBatch([batch]);
            witness.Certify(_cluster, batch);
        }

        PublishValidator validator = IntakeOf(_first, witness.Store);
        validator.Take(FrameOf(_first[0]));
        validator.Take(FrameOf(_first[1]));

        Assert.IsType<TipFrame>(Assert.Single(_replies));
    }

    private static void AssertRefused(ValidatedFrame validator)
    {
        Assert.Null(validator.Input);
        Assert.Equal(RefusalReason.NotAllowed, Assert.IsType<RefusalFrame>(validator.Reply).Reason);
    }

    private static BatchFrame FrameOf(VerifiedBatch batch) => new(new SignedBatch(batch.Statement.Statement.Bytes, batch.Statement.Signature, batch.Body));

    private ValidatedFrame HandOver(PublishValidator validator, VerifiedBatch batch) =>
        validator.Take(new CertifiedFrame(_cluster.Certify(batch.Reference).Certificate.Bytes, [SignedStatement.From(batch.Statement)]));

    private PublishValidator IntakeOf(TestStream caller, BatchStore? store = null) =>
        new(_file, store ?? new BatchStore(), _cluster.Batches, Ed25519.Instance, caller.Signer.PublicKey, new PendingWriteBacks(), (reply, _) => _replies.Add(reply));
}
