using Bft.Client.Tests.Support;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Roles;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Publishing;

public sealed class FinishingStreamsTests : IDisposable
{
    private const int FetchTicks = 25;
    private readonly TestCluster _cluster = new(limits: ClusterLimits.Default with { WindowSlots = 1 });
    private readonly SentFrames _sent = new();
    private readonly FinishingStreams _streams;

    public FinishingStreamsTests() => _streams = new FinishingStreams(_cluster.Committee, _cluster.Batches, _sent);

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void P7_the_newest_four_are_finished_and_the_bodies_of_the_others_are_given_back()
    {
        TestStream[] streams = [.. Enumerable.Range(0, 7).Select(incarnation => _cluster.Stream(incarnation: (ulong)incarnation + 1))];
        SharedBody[] bodies = new SharedBody[streams.Length];
        foreach (int at in new[] { 1, 2, 4, 3, 6, 5, 0 })
        {
            VerifiedBatch held = SharedBodies.Owned(_cluster, streams[at].Append());
            bodies[at] = (SharedBody)held.BodyOwner!;
            PublisherRole role = RoleOf(streams[at]);
            role.Restore(null, [held]);
            _streams.Add(role, []);
        }

        Assert.Equal([false, false, false, true, true, true, true], streams.Select(stream => _streams.Has(stream.Header.Incarnation)));
        Assert.Equal([true, true, true, false, false, false, false], bodies.Select(SharedBodies.IsGivenBack));
        _streams.End();
        Assert.All(bodies, body => Assert.True(SharedBodies.IsGivenBack(body)));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(4)]
    public void P7_each_run_asks_every_witness_for_the_bodies_that_it_lacks(int runs)
    {
        foreach (WitnessIndex witness in _cluster.Committee.Members)
        {
            _streams.OnConnected(witness);
        }

        TestStream[] streams = [.. Enumerable.Range(1, runs).Select(incarnation => _cluster.Stream(incarnation: (ulong)incarnation))];
        foreach (TestStream stream in streams)
        {
            PublisherRole role = RoleOf(stream);
            role.Restore(null, []);
            _streams.Add(role, [stream.Append().Statement]);
        }

        for (int tick = 0; tick < 5 * FetchTicks; tick++)
        {
            _streams.OnTick();
        }

        Assert.All(streams, stream => Assert.Equal(4, _sent.Frames.Where(sent => sent.Frame is FetchFrame fetch && fetch.Stream == stream.Id).Select(sent => sent.To).Distinct().Count()));
    }

    [Fact]
    public void P5_what_is_covered_gives_its_body_back_and_is_finished_when_n_minus_f_have_the_certificate()
    {
        TestStream stream = _cluster.Stream();
        VerifiedBatch held = SharedBodies.Owned(_cluster, stream.Append());
        PublisherRole role = RoleOf(stream);
        role.Restore(null, [held]);
        _streams.Add(role, []);
        foreach (WitnessIndex witness in _cluster.Committee.Members)
        {
            _streams.OnConnected(witness);
        }

        Assert.Equal(4, _sent.Batches.Count);
        VerifiedCertificate certificate = _cluster.Certify(held.Reference);
        _streams.On(stream.Id, (publisher, effects) => publisher.OnCertificate(certificate, effects));
        Assert.True(SharedBodies.IsGivenBack((SharedBody)held.BodyOwner!));
        Assert.True(_streams.Has(stream.Header.Incarnation));

        for (int witness = 0; witness < _cluster.Size.Responsive; witness++)
        {
            _streams.On(stream.Id, (publisher, effects) => publisher.OnTip(new WitnessIndex(witness), certificate, effects));
        }

        Assert.False(_streams.Has(stream.Header.Incarnation));
    }

    [Fact]
    public void P7_bodies_that_lack_are_asked_of_one_witness_after_the_other_and_taken_as_far_as_the_window_goes()
    {
        TestStream stream = _cluster.Stream();
        stream.AppendMany(2);
        PublisherRole role = RoleOf(stream);
        role.Restore(null, []);
        _streams.OnConnected(new WitnessIndex(1));
        _streams.OnConnected(new WitnessIndex(3));
        _streams.Add(role, stream.Batches.Select(batch => batch.Statement));
        Tick(2 * FetchTicks);

        FetchFrame both = new(stream.Id, Sequence.Zero, new Sequence(1), WithBodies: true);
        Assert.Equal([(1, both), (3, both), (1, both)], _sent.Frames.Select(sent => (sent.To.Value, sent.Frame)));

        PooledBuffer wrong = Offer(stream[0].Reference.Slot, stream[1].Body.Span);
        Assert.Empty(role.Uncovered);
        PooledBuffer right = Offer(stream[0].Reference.Slot, stream[0].Body.Span);
        Assert.Equal(stream[0].Body.ToArray(), Assert.Single(role.Uncovered).Body.ToArray());
        PooledBuffer beyond = Offer(stream[1].Reference.Slot, stream[1].Body.Span); // P4: the window is one slot
        Assert.Single(role.Uncovered);
        Assert.All([wrong, right, beyond], buffer => Assert.Throws<ObjectDisposedException>(() => buffer.Memory));

        VerifiedCertificate certificate = _cluster.Certify(stream[0].Reference);
        _streams.On(stream.Id, (publisher, effects) => publisher.OnCertificate(certificate, effects));
        Offer(stream[1].Reference.Slot, stream[1].Body.Span);
        Assert.Equal(stream[1].Reference, Assert.Single(role.Uncovered).Reference);
        _streams.End();
    }

    [Fact]
    public void P3_what_is_not_acked_is_sent_again_and_what_lacks_is_asked_for_where_there_is_a_connection()
    {
        AddOne();
        _streams.OnConnected(new WitnessIndex(1));
        _streams.OnConnected(new WitnessIndex(2));
        _streams.OnDisconnected(new WitnessIndex(2));
        _sent.Batches.Clear();
        Tick(PublisherTimeouts.Default.ResendFirstTicks);

        Assert.Equal([1], _sent.Batches.Select(sent => sent.To.Value));
        Assert.Equal([1], _sent.Frames.Where(sent => sent.Frame is FetchFrame).Select(sent => sent.To.Value).Distinct());
    }

    [Fact]
    public void P5_acks_certify_it_and_the_certificate_is_handed_to_those_that_do_not_show_it()
    {
        (_, VerifiedBatch held) = AddOne();
        _streams.OnConnected(new WitnessIndex(1));
        _streams.OnConnected(new WitnessIndex(2));

        _streams.OnAcks([.. _cluster.Quorum.Select(witness => _cluster.Ack(witness, held.Reference))]);
        Tick(PublisherTimeouts.Default.HandOverTicks);

        Assert.True(SharedBodies.IsGivenBack((SharedBody)held.BodyOwner!));
        Assert.Equal([1, 2], _sent.Frames.Where(sent => sent.Frame is CertifiedFrame).Select(sent => sent.To.Value));
    }

    [Theory]
    [InlineData(RefusalReason.Retired, false)]
    [InlineData(RefusalReason.Full, true)] // there may be a place later
    public void P6_what_f_plus_1_call_retired_is_given_up(RefusalReason reason, bool isTriedOn)
    {
        (TestStream stream, VerifiedBatch held) = AddOne();
        CheckedRefusal refusal = new(new Refusal(held.Reference.Slot, reason), Original: null, Certificate: null, Live: []);
        for (int witness = 0; witness < _cluster.Size.OneCorrect; witness++)
        {
            _streams.On(stream.Id, (publisher, effects) => publisher.OnRefusal(new WitnessIndex(witness), refusal, effects));
        }

        Assert.Equal(isTriedOn, _streams.Has(stream.Header.Incarnation));
        Assert.Equal(!isTriedOn, SharedBodies.IsGivenBack((SharedBody)held.BodyOwner!));
    }

    [Fact]
    public void P6_what_another_holder_of_the_key_got_certified_is_given_up()
    {
        (TestStream stream, VerifiedBatch held) = AddOne();
        VerifiedCertificate other = _cluster.Certify(stream.Batch(0, Ancestor.None, "another").Reference);

        _streams.On(stream.Id, (publisher, effects) => publisher.OnCertificate(other, effects));

        Assert.False(_streams.Has(stream.Header.Incarnation));
        Assert.True(SharedBodies.IsGivenBack((SharedBody)held.BodyOwner!));
    }

    private PublisherRole RoleOf(TestStream stream) => new(_cluster.Committee, stream.Header, stream.Signer, new PublisherTimeouts());

    /// <summary>A stream of which one batch is here, and of the next one the statement alone.</summary>
    private (TestStream Stream, VerifiedBatch Held) AddOne()
    {
        TestStream stream = _cluster.Stream();
        stream.AppendMany(2);
        VerifiedBatch held = SharedBodies.Owned(_cluster, stream[0]);
        PublisherRole role = RoleOf(stream);
        role.Restore(null, [held]);
        _streams.Add(role, [stream[1].Statement]);
        return (stream, held);
    }

    private void Tick(int count)
    {
        for (int i = 0; i < count; i++)
        {
            _streams.OnTick();
        }
    }

    private PooledBuffer Offer(Slot slot, ReadOnlySpan<byte> body)
    {
        PooledBuffer buffer = PooledBuffer.Rent(body.Length);
        body.CopyTo(buffer.Memory.Span);
        _streams.OnBody(new BodyFrame(slot, buffer.Memory, buffer));
        return buffer;
    }
}
