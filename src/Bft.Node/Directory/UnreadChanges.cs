using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>D6: the stored changes of one organisation that the witness has not read yet. Its streams take turns.</summary>
internal sealed class UnreadChanges
{
    private const int RetryTicks = 50;

    private readonly Queue<DirectoryStream> _unread = new(); // bound: the organisation's streams in the directory

    /// <summary>The work that the organisation may cause now. While it is negative, its changes wait.</summary>
    public long Credit { get; set; }

    public bool IsEmpty => _unread.Count == 0;

    public void Add(DirectoryStream stream)
    {
        if (!stream.IsQueued && stream.HasNews)
        {
            stream.IsQueued = true;
            _unread.Enqueue(stream);
        }
    }

    /// <summary>Returns the next batch, or null if none can be read now.</summary>
    public (BatchStatement Statement, byte[] Body)? TryRead(long tick)
    {
        (BatchStatement, byte[])? batch = null;
        for (int left = _unread.Count; left > 0 && batch is null; left--)
        {
            DirectoryStream stream = _unread.Dequeue();
            stream.IsQueued = false;
            if (tick >= stream.RetryAt)
            {
                batch = stream.TryRead();
                stream.RetryAt = batch is null ? tick + RetryTicks : tick;
            }

            Add(stream);
        }

        return batch;
    }
}
