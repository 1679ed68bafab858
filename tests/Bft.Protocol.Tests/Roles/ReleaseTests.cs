using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Roles;

public sealed class ReleaseTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestWitness _witness;
    private readonly TestStream _stream;
    private readonly Release _release;

    public ReleaseTests()
    {
        (_witness, _stream) = (new(_cluster, limits: NodeLimits.Default with { LiveIncarnationsMax = 2 }), _cluster.Stream());
        _release = Release.Sign(_stream.Header, Epoch.Zero, Store(_stream), 1, _stream.Signer);
        _witness.Do((role, effects) => role.Releases.OnRelease(_stream.Header, _release, effects));
    }

    private Release[] Offered => [.. _witness.Role.Releases.Offered(_stream.Header.Publisher, _stream.Header.Topic)];

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(16, 1, 2, true)]
    [InlineData(15, 1, 2, false)]
    [InlineData(64, 2, 2, false)]
    [InlineData(16, 1, 1, false)]
    public void P9_a_lower_stream_is_taken_only_if_16_of_one_day_lie_unused(int streams, int hoursApart, int witnesses, bool isTaken)
    {
        ReleaseOffers offers = new(_cluster.Committee.Size, PublisherTimeouts.Default.SpareStreams, _ => true, () => 0);
        Release[] free =
        [
            .. Enumerable.Range(1, streams).Select(i => _release with { Incarnation = new((ulong)(i * hoursApart) * 3_600_000, 0) }),
        ];
        for (int witness = 0; witness < 3; witness++)
        {
            offers.Add(new WitnessIndex(witness), new ReleaseOffer(witness < witnesses ? free : free[..1], null));
        }

        Incarnation highest = new(long.MaxValue, 0);
        Assert.Null(offers.Next(highest, isOverlapping: false));
        Assert.Equal(isTaken ? free[^1] : null, offers.Next(highest, isOverlapping: true));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W12_a_release_and_its_one_grant_survive_restarts(bool hasCheckpoint)
    {
        Restart(hasCheckpoint: false);
        Assert.Equal([_release], Offered);
        Assert.True(Claim(_release, nonce: 1));

        Restart(hasCheckpoint);

        Assert.Empty(Offered);
        Assert.False(Claim(_release, nonce: 2));
        Assert.True(Claim(_release, nonce: 1));
    }

    [Fact]
    public void W12_only_a_withdrawal_with_the_granted_nonce_frees_a_release()
    {
        Claim(_release, nonce: 1);
        _witness.Do((role, effects) => role.Releases.OnRelease(_stream.Header, _release, effects));
        _witness.Do((role, effects) => role.Releases.OnWithdrawal(_stream.Header, _release, Sha256.Hash([2]), effects));
        Assert.False(Claim(_release, nonce: 3));

        _witness.Do((role, effects) => role.Releases.OnWithdrawal(_stream.Header, _release, Sha256.Hash([1]), effects));

        Assert.True(Claim(_release, nonce: 3));
    }

    [Fact]
    public void W12_a_claim_brings_a_higher_release_and_ends_the_lower_one()
    {
        Assert.True(Claim(_release with { Number = 2 }, nonce: 1));
        Assert.False(Claim(_release, nonce: 1));
    }

    [Fact]
    public void W12_a_release_is_forgotten_and_never_granted_once_a_later_batch_is_stored()
    {
        Store(_stream);

        Assert.False(Claim(_release, nonce: 1));
        Assert.Empty(_witness.Role.Memory.Remembered().OfType<ReleaseRecord>());
    }

    [Fact]
    public void W12_a_release_of_another_epoch_is_not_granted() =>
        Assert.False(Claim(_release with { Epoch = new Epoch(1), Number = 2 }, nonce: 1));

    [Fact]
    public void W12_a_witness_that_has_lost_data_grants_nothing()
    {
        _witness.Do((role, effects) => role.LoseMemory(effects));

        Assert.Empty(Offered);
        Assert.False(Claim(_release, nonce: 1));
    }

    [Fact]
    public void W12_a_retired_stream_is_not_granted()
    {
        Store(_cluster.Stream(incarnation: 2));
        Store(_cluster.Stream(incarnation: 3));

        Assert.False(Claim(_release, nonce: 1));
    }

    [Fact]
    public void W12_a_key_can_name_only_its_own_streams()
    {
        Assert.Equal(_stream.Id, _witness.Role.Releases.StreamOf(_release, _stream.Header.Publisher)?.Id);
        Assert.Null(_witness.Role.Releases.StreamOf(_release, _cluster.Stream(publisher: 1).Header.Publisher));
    }

    [Fact]
    public void P8_the_signature_covers_every_byte_of_a_release_and_its_topic()
    {
        byte[] bytes = _release.Encode();
        Assert.True(Release.Parse(bytes)!.IsSigned(_stream.Header, Ed25519.Instance));
        Assert.False(_release.IsSigned(_cluster.Stream(topic: "other").Header, Ed25519.Instance));
        for (int i = 0; i < bytes.Length; i++)
        {
            byte[] changed = [.. bytes[..i], (byte)(bytes[i] ^ 2), .. bytes[(i + 1)..]];
            Assert.False(Release.Parse(changed)?.IsSigned(_stream.Header, Ed25519.Instance) ?? false);
        }
    }

    private BatchRef Store(TestStream stream)
    {
        VerifiedBatch batch = stream.Append();
        _witness.OnBatch(batch);
        _witness.Flush();
        _witness.OnCertificate(_cluster.Certify(batch.Reference), batch);
        _witness.Flush();
        return batch.Reference;
    }

    private bool Claim(Release release, byte nonce)
    {
        bool isGranted = false;
        _witness.Do((role, effects) => isGranted = role.Releases.OnClaim(_stream.Header, release, Sha256.Hash([nonce]), effects));
        return isGranted;
    }

    private void Restart(bool hasCheckpoint)
    {
        _witness.Flush();
        _witness.Restart(hasCheckpoint);
    }
}
