using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Bft.Wire.Services;

namespace Bft.Client.Tests.Publishing;

/// <summary>What a publisher believes of a witness's replies, and what looking at them costs.</summary>
public sealed class PublishRepliesTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly PublishReplies _replies;
    private readonly HashSet<Slot> _covered = [];

    public PublishRepliesTests()
    {
        _stream = _cluster.Stream();
        _replies = new PublishReplies(_cluster.Committee, _stream.Signer.PublicKey, _stream.Header.Topic, new CountedSignatures(Ed25519.Instance), _covered.Contains);
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void The_newest_tip_of_a_stream_waits_and_of_few_streams()
    {
        const int TipsMax = 8;
        VerifiedBatch[] others = [.. Enumerable.Range(2, TipsMax).Select(incarnation => _cluster.Stream(incarnation: (ulong)incarnation).Append())];
        _stream.AppendMany(2);
        Tip(others[0]);
        Tip(_stream[0]);
        Tip(_stream[1]);
        Assert.Equal([others[0].Reference, _stream[1].Reference], _replies.TakeTips().Select(tip => tip.Batch));
        Assert.Empty(_replies.TakeTips());

        Tip(_stream[1]);
        Array.ForEach(others, Tip);
        Assert.Equal(others.Select(batch => batch.Reference), _replies.TakeTips().Select(tip => tip.Batch)); // the oldest had to go
    }

    [Fact]
    public void P5_acks_of_what_is_covered_cost_nothing_and_others_beside_them_are_taken()
    {
        VerifiedBatch[] batches = _stream.AppendMany(2);
        AcksFrame both = new(_cluster.Bundle(1, [.. batches.Select(batch => new AckStatement(batch.Reference, Sequence.Zero))]).Encode());
        _covered.Add(batches[0].Reference.Slot);
        Assert.Equal(2, Assert.IsType<AcksReply>(_replies.Verify(both)).Acks.Length);
        Assert.Equal(Allowance.CostOf(both) + Allowance.Signature, _replies.TakeCost(both));

        _covered.Add(batches[1].Reference.Slot);
        Assert.Null(_replies.Verify(both));
        Assert.Equal(Allowance.CostOf(both), _replies.TakeCost(both));
    }

    [Fact]
    public void W2_a_certificate_of_what_is_covered_is_not_verified()
    {
        BatchRef batch = _stream.Append().Reference;
        CertifiedFrame frame = new(_cluster.Certify(batch).Certificate.Bytes, []);
        _covered.Add(batch.Slot);
        Assert.Null(_replies.Verify(frame));
        Assert.Equal(Allowance.Frame, _replies.TakeCost(frame));

        _covered.Clear();
        Assert.IsType<CertificateReply>(_replies.Verify(frame));
        Assert.IsType<BadReply>(_replies.Verify(new CertifiedFrame(frame.Certificate[1..], [])));
    }

    /// <summary>A thousand for each witness were more than a megabyte for each publisher.</summary>
    [Fact]
    public void Few_roots_are_remembered()
    {
        AcksFrame[] frames = [.. _stream.AppendMany(16).Select(batch => new AcksFrame(_cluster.Bundle(1, [new AckStatement(batch.Reference, Sequence.Zero)]).Encode()))];

        Assert.All(frames, frame => Assert.True(IsVerifiedAnew(frame)));
        Assert.False(IsVerifiedAnew(frames[^1]));
        Assert.True(IsVerifiedAnew(frames[0]));

        bool IsVerifiedAnew(AcksFrame frame) => _replies.Verify(frame) is AcksReply && _replies.TakeCost(frame) > Allowance.Signature;
    }

    [Fact]
    public void W11_live_incarnations_are_verified_once_for_each_stream_that_is_refused()
    {
        SignedStatement live = SignedStatement.From(_cluster.Stream(incarnation: 9).Append().Statement);

        Assert.Equal([0, 1, 0, 1], new[] { Taken(1), Taken(1, live), Taken(1, live), Taken(2, live) });

        int Taken(ulong incarnation, params SignedStatement[] shown)
        {
            Refusal refusal = new(new Slot(_cluster.Stream(incarnation: incarnation).Header.Id, Sequence.Zero), RefusalReason.Retired) { Live = shown };
            return Assert.IsType<RefusalReply>(_replies.Verify(RefusalFrame.From(refusal))).Refusal.Live.Count;
        }
    }

    [Fact]
    public void P7_a_standing_of_another_topic_is_no_answer()
    {
        Assert.IsType<StandingReply>(_replies.Verify(new StandingFrame(_stream.Header.Topic, [], [])));
        Assert.IsType<BadReply>(_replies.Verify(new StandingFrame(new Topic("another"), [], [])));
    }

    [Fact]
    public void P7_a_standing_full_of_forgeries_costs_few_verifications()
    {
        StandingFrame forged = new(_stream.Header.Topic, Originals: [.. Enumerable.Repeat(new SignedStatement(_stream.Append().Statement.Statement.Bytes, default), 4096)], Certificates: []);

        Assert.Empty(Assert.IsType<StandingReply>(_replies.Verify(forged)).Standing.Originals);
        Assert.InRange(_replies.TakeCost(forged), 0, 20 * Allowance.Signature);
    }

    private void Tip(VerifiedBatch batch) => Assert.Null(_replies.Verify(new TipFrame(_cluster.Certify(batch.Reference).Certificate.Bytes)));
}
