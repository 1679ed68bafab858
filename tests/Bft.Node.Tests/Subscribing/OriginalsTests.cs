using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Store;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Subscribing;

/// <summary>A witness shows the originals of batches whose bodies it cannot give.</summary>
public sealed class OriginalsTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("bft-originals");
    private readonly TestStream _stream;
    private readonly ClusterFile _file;

    public OriginalsTests()
    {
        _stream = _cluster.Stream();
        _file = PolicyFile.Of(_cluster, "  orders:\n    publish: [publisher]\n    read: [publisher]\n", new ClientEntry("publisher", _stream.Signer.PublicKey));
    }

    public void Dispose()
    {
        _folder.Delete(recursive: true);
        _cluster.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void E6_the_original_stands_in_for_a_damaged_body(bool isCertified)
    {
        using StoringWitness witness = new(_cluster, FileDisk.At(_folder.FullName), segmentBytes: 1 << 20);
        witness.OnBatch(_stream.Append("a body that will be damaged"));
        if (isCertified)
        {
            witness.Certify(_cluster, _stream[0]);
        }

        Assert.Equal(_stream[0].Body.ToArray(), Fetch(witness, _stream[0], withBodies: false)!.Body.ToArray());
        Damage("will be damaged"u8);

        AssertOriginal(_stream[0], Fetch(witness, _stream[0], withBodies: false));
    }

    [Fact]
    public void E6_the_original_stands_in_for_a_deleted_body_only_if_the_peer_allows_it()
    {
        using StoringWitness witness = new(_cluster, new SimulatedDisk(), new RetentionPolicy { Age = TimeSpan.FromSeconds(10) });
        witness.OnBatch(_stream.Append());
        witness.Certify(_cluster, _stream[0]);
        witness.Pass(60_000);

        AssertOriginal(_stream[0], Fetch(witness, _stream[0], withBodies: false));
        Assert.Null(Fetch(witness, _stream[0], withBodies: true));
        Assert.Null(Fetch(witness, _stream.Batch(0, Ancestor.None, "another"), withBodies: false));
    }

    [Theory]
    [InlineData(0, 256)]
    [InlineData(250, 6)]
    [InlineData(256, 4)]
    [InlineData(260, 0)]
    public void E8_statements_are_shown_up_to_the_next_multiple_of_256_and_only_to_who_may_see_the_stream(int from, int count)
    {
        using StoringWitness witness = new(_cluster, new SimulatedDisk(), segmentBytes: 1 << 20);
        foreach (VerifiedBatch[] range in _stream.AppendMany(260).Chunk(130))
        {
            witness.OnBatch(range);
            witness.Certify(_cluster, range[^1], range[0].Sequence.Value);
        }

        BatchQuestion question = StatementsAnswer.QuestionFor(new Slot(_stream.Id, new Sequence((ulong)from)));

        Assert.True(CommitteeMessage.TryParse(_cluster.Committee.Cluster, StoredBatches.Answer(witness.Store, question, _ => true).Encode(), out CommitteeMessage? answer));
        Assert.Equal(
            _stream.Batches.Skip(from).Take(count).Select(batch => batch.Reference),
            Assert.IsType<StatementsAnswer>(answer).Statements.Select(statement => statement.Reference));
        Assert.Empty(Assert.IsType<StatementsAnswer>(StoredBatches.Answer(witness.Store, question, _ => false)).Statements);
    }

    private static void AssertOriginal(VerifiedBatch expected, SignedBatch? shown)
    {
        Assert.NotNull(shown);
        Assert.Equal((expected.Digest, expected.Statement.Signature, 0), (Sha256.Hash(shown.Statement.Span), shown.Signature, shown.Body.Length));
    }

    private SignedBatch? Fetch(StoringWitness witness, VerifiedBatch batch, bool withBodies)
    {
        FetchFrame fetch = new(_stream.Id, batch.Sequence, batch.Sequence, withBodies, batch.Digest);
        Assert.True(new FetchAnswers(_file, witness.Store, default, new WitnessIndex(1)).TryAnswer(fetch, out IEnumerable<Served<IFetchReply>>? frames));
        return frames.Select(served => served.Frame).OfType<BatchFrame>().SingleOrDefault()?.Batch;
    }

    private void Damage(ReadOnlySpan<byte> text)
    {
        using FileStream journal = new(Assert.Single(Directory.GetFiles(_folder.FullName, "*.journal")), FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        byte[] bytes = new byte[journal.Length];
        journal.ReadExactly(bytes);
        journal.Position = bytes.AsSpan().IndexOf(text);
        journal.WriteByte(0);
    }
}
