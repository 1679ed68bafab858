using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

public sealed class AckedPrefixesTests
{
    [Fact]
    public void In_any_order_of_acks_the_cursor_stands_just_before_the_first_pending_message()
    {
        DeliveredBatch batch = BftModelFactory.DeliveredBatch("t", Enumerable.Repeat(new Message(new byte[1]), 12));
        for (int seed = 0; seed < 200; seed++)
        {
            AckedPrefixes prefixes = new();
            LinkedListNode<CommitPoint>[] handles = [.. Enumerable.Range(0, batch.Count).Select(i => prefixes.Add(batch[i].CommitPoint))];
            bool[] isAcked = new bool[batch.Count];
            CommitPoint? cursor = null;
            foreach (int i in new Random(seed).GetItems([.. Enumerable.Range(0, batch.Count)], 40))
            {
                Assert.Equal(!isAcked[i], prefixes.TryAck(handles[i], out CommitPoint? commit));
                (isAcked[i], cursor) = (true, commit ?? cursor);

                int done = isAcked.TakeWhile(acked => acked).Count();
                Assert.Equal(done == 0 ? null : batch[done - 1].CommitPoint, cursor);
            }
        }
    }
}
