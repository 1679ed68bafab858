using Bft.Client;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Google.Protobuf;
using V1 = Bft.Wire.V1;

namespace Bft.Messaging.Tests;

/// <summary>What a worker makes of the frames that a hostile leader or a lying witness sends it.</summary>
public sealed class ForgedJobTests : GroupTest
{
    private static readonly JoinFrame Tunnel = new(new Topic("group/mill"), new Topic("jobs"));

    [Fact]
    public async Task Q4_a_job_counts_only_with_an_unchanged_receipt_of_its_topic()
    {
        V1.GroupAnswer genuine = Carry(await OfferAsync("jobs", "pay 100"));
        byte[] receipt = genuine.Receipts[0].ToByteArray();
        receipt[receipt.AsSpan().IndexOf("pay 100"u8) + 4] = (byte)'9';
        V1.GroupAnswer changed = new() { Jobs = { genuine.Jobs }, Receipts = { ByteString.CopyFrom(receipt) } };
        V1.GroupAnswer misplaced = genuine.Clone();
        misplaced.Jobs[0].Index = 1;
        V1.GroupAnswer foreign = Carry(await OfferAsync("other", "pay 900"));

        Assert.Equal("pay 100", Assert.IsType<ReceivedMessage>(Take(genuine)).GetText());
        Assert.All([changed, misplaced, foreign], forged => Assert.Throws<InvalidDataException>(() => Take(forged)));

        object Take(V1.GroupAnswer answer) => new JobProofs(Alice, Tunnel.Jobs).Verify(answer)(answer.Jobs[0]);
    }

    [Fact]
    public async Task Q1_a_frame_counts_only_as_a_member_has_signed_it_for_this_tunnel()
    {
        Answer answer = await OfferAsync("jobs", "pay 100");
        byte[] genuine = new FrameSigner(Alice, Tunnel).Sign(answer);
        byte[] changed = [.. genuine[..^1], (byte)(genuine[^1] ^ 1)];
        byte[] elsewhere = new FrameSigner(Alice, Tunnel with { Jobs = new Topic("other") }).Sign(answer);
        byte[] ofNoMember = new FrameSigner(Carol, Tunnel).Sign(answer);
        FrameSigner worker = new(Cluster.CreateBus("bob"), Tunnel);
        JobProofs proofs = new(Alice, Tunnel.Jobs);

        Assert.Equal(Alice.Client.Identity, worker.Verify(genuine, proofs)?.Sender);
        Assert.All([changed, elsewhere, ofNoMember, []], forged => Assert.Null(worker.Verify(forged, proofs)));
    }

    private static V1.GroupAnswer Carry(Answer answer)
    {
        V1.GroupAnswer message = GroupFrameCodec.ToMessage(answer).Answer;
        JobProofs.Add(message, answer);
        return message;
    }

    private async Task<Answer> OfferAsync(string topic, string text)
    {
        await PublishAsync(topic, text);
        TopicEvent read = await Alice.Client.ReadAsync(new Topic(topic), new SubscriptionOptions(), Limit).FirstAsync(next => next.Batch is not null, Limit);
        (JobFacts facts, JobContent content) = JobDecoder.Decode(Alice, read.Batch![0], new BatchProof(read.Batch, [0]))!.Value;
        return new Answer(Worker: 1, Session: 1, default, Number: 1) { Jobs = [new Offer(new Ticket(0, facts.Id, 0, true), content)] };
    }
}
