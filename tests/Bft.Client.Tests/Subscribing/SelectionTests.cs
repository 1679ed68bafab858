using Bft.Client.Tests.Support;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

/// <summary>What a filtered reader accepts from a witness that says it has left out only other subjects.</summary>
public sealed class SelectionTests : DriverFixture
{
    private static readonly SubjectFilter Wanted = new("s/1", "s/3");

    [Theory]
    [InlineData("s/1")]
    [InlineData("s/3")]
    [InlineData("nothing")]
    [InlineData("s/1 s/2")]
    [InlineData("s/1 s/2 s/3")]
    [InlineData("s/1 s/3 s/4")]
    public void R8_a_witness_that_selects_other_chunks_than_those_that_match_is_replaced(string patterns)
    {
        VerifiedBatch batch = Begin(seed: 1, BodyEncoding.Identity, out _);

        Send(batch, Select(batch, new SubjectFilter(patterns.Split(' '))));
        Run(500);

        Assert.Empty(Outputs.Delivered);
        Assert.Contains(Outputs.Notices, notice => notice is WitnessMisbehaved misbehaved && misbehaved.Witness == Server);
        Assert.NotEqual(Server, Outputs.Serving!.Value);
    }

    [Fact]
    public void R8_a_selection_with_any_changed_or_missing_byte_delivers_nothing()
    {
        Random random = new(8);
        for (int round = 0; round < 60; round++)
        {
            VerifiedBatch batch = Begin(round, BodyEncoding.Identity, out _);
            byte[] selection = Select(batch, Wanted);
            int at = random.Next(selection.Length);
            selection[at] ^= (byte)(1 << random.Next(8));

            Send(batch, round % 3 == 0 ? selection[..at] : selection);

            Assert.Empty(Outputs.Delivered);
            Assert.Null(Outputs.Serving);
        }
    }

    [Fact]
    public void R8_a_reader_without_a_filter_accepts_no_selection()
    {
        VerifiedBatch batch = Begin(seed: 1, BodyEncoding.Identity, out _, Options);

        Send(batch, Select(batch, Wanted));

        Assert.Empty(Outputs.Delivered);
        Assert.Null(Outputs.Serving);
    }

    /// <summary>An older witness ignores the filter and sends the whole body.</summary>
    [Theory]
    [InlineData(BodyEncoding.Identity, true)]
    [InlineData(BodyEncoding.Identity, false)]
    [InlineData(BodyEncoding.Lz4, true)]
    [InlineData(BodyEncoding.Lz4, false)]
    internal void R8_a_selection_and_a_whole_body_deliver_exactly_the_matching_messages(BodyEncoding encoding, bool isSelection)
    {
        VerifiedBatch batch = Begin(seed: 2, encoding, out Message[] sent);

        Driver.OnFrame(Server, SubscriptionChannel.Bodies, new BodyFrame(batch.Reference.Slot, isSelection ? Select(batch, Wanted) : batch.Body)
        {
            IsSelection = isSelection,
        });

        DeliveredBatch delivered = new(Assert.Single(Outputs.Delivered), 0, false, ClusterLimits.Default, Wanted);
        for (int position = 0; position < sent.Length; position++)
        {
            bool matches = sent[position].Subject is "s/1" or "s/3";
            Assert.Equal(matches ? DecodeError.None : DecodeError.NotSelected, delivered[position].Error);
            Assert.Equal(matches ? sent[position].Payload.ToArray() : [], delivered[position].Message.Payload.ToArray());
        }
    }

    private static byte[] Select(VerifiedBatch batch, SubjectFilter filter) =>
        BodySelection.TryEncode(batch.Body.Span, batch.Statement.Statement.Body.MessageCount, ClusterLimits.Default, filter)!;

    private void Send(VerifiedBatch batch, byte[] selection) =>
        Driver.OnFrame(Server, SubscriptionChannel.Bodies, new BodyFrame(batch.Reference.Slot, selection) { IsSelection = true });

    /// <summary>Starts a subscription that has a batch's statement and tips, and lacks only its body.</summary>
    private VerifiedBatch Begin(int seed, BodyEncoding encoding, out Message[] sent, SubscriptionOptions? options = null)
    {
        Random random = new(seed);
        sent = [.. Enumerable.Range(0, 400).Select(_ => new Message(random.GetItems<byte>([1, 2], 50).SelectMany(one => Enumerable.Repeat(one, 20)).ToArray())
        {
            Subject = $"s/{random.Next(10)}",
        })];
        BodyBuilder builder = new(ClusterLimits.Default, encoding);
        Assert.All(sent, message => Assert.True(builder.TryAdd(message)));
        byte[] body = new byte[builder.BodyLength];
        BodyDescription description = builder.Build(body);
        TestStream stream = Cluster.Stream();
        VerifiedBatch batch = BatchVerifier.Sign(
            BatchStatement.Create(stream.Header, Sequence.Zero, Ancestor.None, description), stream.Signer, body.AsMemory(0, description.Length), null);

        Outputs.Open.Clear();
        Driver = NewDriver(options ?? Options with { Subjects = Wanted.Patterns });
        Run(100);
        TipFromAll(batch);
        ServeRange(Server, batch);
        return batch;
    }
}
