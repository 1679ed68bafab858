using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Bft.Wire.Services;

namespace Bft.Client.Tests.Subscribing;

public sealed class ReceiverValidatorTests : IDisposable
{
    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    /// <summary>Signatures cost time, and what is known adds nothing: a witness could take all of a receiver's processor with it.</summary>
    [Fact]
    public void R6_what_is_served_costs_a_witness_nothing_and_the_same_again_what_it_costs_here()
    {
        ReceiverValidator validator = new(_cluster.Committee, Ed25519.Instance, new ByteCredit(1000));
        VerifiedBatch[] batches = _cluster.Stream().AppendMany(2);
        CertifiedFrame[] frames = [.. batches.Select(batch => new CertifiedFrame(_cluster.Certify(batch.Reference).Certificate.Bytes, [SignedStatement.From(batch.Statement)]))];
        FloorFrame floor = new(batches[1].Reference.Slot, frames[0].Certificate);

        Assert.Equal(Allowance.Frame, CostOf(floor));
        Assert.True(CostOf(floor) >= _cluster.Committee.Size.Quorum * Allowance.Signature);
        Assert.All(frames, frame => Assert.Equal(0, CostOf(frame)));
        Assert.All(frames, frame => Assert.True(CostOf(frame) >= _cluster.Committee.Size.Quorum * Allowance.Signature));
        Assert.Equal(Allowance.Frame, CostOf(new HeartbeatFrame()));

        long CostOf(ISubscribeReply frame)
        {
            ReceivedFrame received = validator.Read(new WitnessIndex(0), SubscriptionChannel.Bodies, frame);
            Assert.Null(received.Fault);
            return received.Cost;
        }
    }
}
