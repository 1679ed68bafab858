using System.Buffers;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Publishing;

public sealed class NamedLimitTests
{
    [Theory]
    [InlineData(1, "replace the key", false)]
    [InlineData(3, "in the topics of that organisation", true)]
    [InlineData(4, "index of batches", false)]
    [InlineData(5, "in the topics of that owner", true)]
    [InlineData(99, "Compare limits in cluster.yaml", false)]
    public void P6_the_error_names_the_limit_that_the_witnesses_have_sent(int limit, string words, bool isForGuests)
    {
        ArrayBufferWriter<byte> bytes = new();
        FrameCodec.Encode(RefusalFrame.From(new Refusal(default, RefusalReason.OverLimit) { Limit = (ExceededLimit)limit }), bytes);
        RefusalFrame frame = Assert.IsType<RefusalFrame>(FrameCodec.Decode<IPublishReply>(new(bytes.WrittenMemory)));
        Assert.True(frame.TryParse(default, out Refusal? refusal));

        PublishRefusedException error =
            PublishRefusedException.Of(new BatchRefused(default, refusal.Reason) { Limit = refusal.Limit }, new Topic("orders"));

        Assert.Contains(words, error.Message, StringComparison.Ordinal);
        Assert.Equal((RefusalReason.OverLimit, isForGuests), (error.Reason, error.IsGuestLimit));
    }
}
