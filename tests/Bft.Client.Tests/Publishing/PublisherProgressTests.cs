using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Publishing;

/// <summary>What a publisher's driver makes of certificates, tips and refusals, its witnesses' and its earlier runs'.</summary>
public sealed class PublisherProgressTests : IDisposable
{
    private static readonly PublisherTimeouts Patience = new() { RetiredTicks = 5 };

    private readonly TestCluster _cluster = new();
    private readonly Ed25519Signer _signer = TestCluster.SignerOf('p', 0);
    private readonly SentFrames _sent = new();
    private readonly PublisherDriver _driver;

    public PublisherProgressTests()
    {
        Topic topic = new("orders");
        _driver = new PublisherDriver(_cluster.Committee, topic, _signer, Ed25519.Instance, Patience, journal: null, () => 7, nowMs: 1000, _sent);
        foreach (int witness in _cluster.Quorum)
        {
            _driver.OnConnected(new WitnessIndex(witness));
            _driver.OnFrame(new WitnessIndex(witness), new StandingFrame(topic, [], []));
        }
    }

    public void Dispose()
    {
        _driver.End();
        _signer.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    public void P5_what_is_covered_is_told_to_other_threads_stream_by_stream()
    {
        Slot first = Submit().Reference.Slot;
        Slot second = Submit().Reference.Slot;
        Assert.False(_driver.IsCovered(first));

        Certify(_driver.Uncovered.First());

        Assert.True(_driver.IsCovered(first));
        Assert.False(_driver.IsCovered(second));
        Assert.False(_driver.IsCovered(first with { Stream = new StreamId(Sha256.Hash([1])) }));
    }

    [Fact]
    public void P5_what_a_witness_shows_in_its_tip_need_not_be_sent_to_it()
    {
        BatchRef batch = Submit().Reference;
        WitnessIndex witness = new(2);

        _driver.OnFrame(witness, new TipFrame(_cluster.Certify(batch).Certificate.Bytes));
        _driver.OnTick(nowMs: 1000);

        Assert.Equal([(witness, batch.Slot)], _sent.Tips);
        Assert.True(_driver.IsCovered(batch.Slot));
    }

    [Fact]
    public void P3_a_witness_that_comes_back_is_sent_at_once_what_is_not_covered()
    {
        Slot slot = Submit().Reference.Slot;
        WitnessIndex witness = new(2);
        _driver.OnDisconnected(witness);
        _sent.Batches.Clear();

        _driver.OnConnected(witness);

        Assert.Equal([(witness, slot)], _sent.Batches);
    }

    [Fact]
    public void P6_what_was_left_is_certified_by_its_acks_beside_the_new_incarnation()
    {
        BatchRef left = Submit().Reference;
        Retire();
        Assert.NotEqual(left.Stream, _driver.Header!.Id);

        foreach (int witness in _cluster.Quorum)
        {
            _driver.OnFrame(new WitnessIndex(witness), new AcksFrame(_cluster.Bundle(witness, [new AckStatement(left, Sequence.Zero)]).Encode()));
        }

        Tick(Patience.HandOverTicks);
        Assert.Contains(_sent.Frames, sent => sent.Frame is CertifiedFrame frame && QuorumCertificate.TryParse(frame.Certificate.Span, out QuorumCertificate? shown) && shown.Batch == left);
    }

    [Fact]
    public void P3_a_batch_goes_again_and_P5_its_certificate_at_once_to_those_that_are_connected()
    {
        VerifiedBatch batch = Submit();
        _driver.OnDisconnected(new WitnessIndex(2));
        _sent.Batches.Clear();
        Tick(Patience.ResendFirstTicks);
        Assert.Equal([0, 1], _sent.Batches.Select(sent => sent.To.Value));

        Certify(batch);

        Assert.Equal([0, 1], _sent.Frames.Where(sent => sent.Frame is CertifiedFrame).Select(sent => sent.To.Value));
    }

    [Fact]
    public void P6_each_new_incarnation_links_to_what_was_certified_last_whatever_came_between()
    {
        AckStatement[] acks = [.. new[] { Submit(), Submit() }.Select(batch => new AckStatement(batch.Reference, batch.Sequence))];
        foreach (int witness in _cluster.Quorum)
        {
            _driver.OnFrame(new WitnessIndex(witness), new AcksFrame(_cluster.Bundle(witness, acks).Encode())); // two certificates at once
        }

        Ancestor link = Ancestor.Link(_driver.Header!.Incarnation, new Sequence(1), acks[1].Batch.Digest);
        Submit();
        for (int retired = 0; retired < 2; retired++)
        {
            StreamId before = _driver.Header.Id;
            Retire();
            Assert.NotEqual(before, _driver.Header.Id);
            Assert.Equal(link, _driver.Uncovered.First().Statement.Statement.Ancestor);
        }
    }

    [Fact]
    public void W11_a_new_incarnation_is_above_those_that_a_refusal_shows()
    {
        Submit();

        Retire(_cluster.Stream(incarnation: 9000).Append());

        Assert.Equal(9001UL, _driver.Header!.Incarnation.Counter);
    }

    private VerifiedBatch Submit()
    {
        BodyBuilder body = new(_cluster.Committee.Limits);
        Assert.True(body.TryAdd(new Message(new byte[10])));
        _driver.Submit(body, ticket: null);
        return _driver.Uncovered.Last();
    }

    private void Certify(VerifiedBatch batch) => _driver.OnFrame(new WitnessIndex(0), new CertifiedFrame(_cluster.Certify(batch.Reference).Certificate.Bytes, []));

    /// <summary>f + 1 witnesses say that the stream is retired, and which ones live.</summary>
    private void Retire(params VerifiedBatch[] live)
    {
        Refusal refusal = new(_driver.Uncovered.First().Reference.Slot, RefusalReason.Retired) { Live = [.. live.Select(batch => SignedStatement.From(batch.Statement))] };
        for (int witness = 0; witness < _cluster.Size.OneCorrect; witness++)
        {
            _driver.OnFrame(new WitnessIndex(witness), RefusalFrame.From(refusal));
        }

        Tick(Patience.RetiredTicks);
    }

    private void Tick(int count)
    {
        for (int i = 0; i < count; i++)
        {
            _driver.OnTick(nowMs: 1000);
        }
    }
}
