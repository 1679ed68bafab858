using System.Text;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Gateways;

/// <summary>A stream whose batches have one message each. They are certified, but a correct witness may not know that yet.</summary>
internal sealed class ModelStream<T>(StreamId id, int witnesses)
{
    public StreamId Id => id;

    public List<T> Messages { get; } = [];

    /// <summary>How many batches each witness stores with their certificate.</summary>
    public int[] Stored { get; } = new int[witnesses];

    /// <summary>The batches that were deleted on a gateway's report.</summary>
    public HashSet<int> Deleted { get; } = [];
}

/// <summary>A topic at witnesses that lag, fall silent and lie.</summary>
internal sealed class ModelTopic<T>(string name, ModelWitnesses witnesses)
{
    private readonly Dictionary<StreamId, ModelStream<T>> _byId = [];

    public Topic Topic { get; } = new(name);

    public List<ModelStream<T>> Streams { get; } = [];

    public ModelStream<T> this[StreamId id] => _byId[id];

    public ModelStream<T> NewStream()
    {
        ModelStream<T> stream = new(new StreamId(Sha256.Hash(Encoding.ASCII.GetBytes($"{name} {Streams.Count}"))), witnesses.Size.Count);
        Streams.Add(stream);
        _byId[stream.Id] = stream;
        return stream;
    }

    /// <summary>Lets the witnesses that do not lag store some more.</summary>
    public void Spread(Random random)
    {
        foreach (ModelStream<T> stream in Streams)
        {
            for (int witness = 0; witness < stream.Stored.Length; witness++)
            {
                if (stream.Stored[witness] < stream.Messages.Count && !witnesses.Lags(witness) && random.Next(4) > 0)
                {
                    stream.Stored[witness] = random.Next(stream.Stored[witness], stream.Messages.Count) + 1;
                }
            }
        }
    }

    /// <summary>Passes on the batches after a position that enough witnesses show to a reader, and moves the position.</summary>
    /// <param name="reader">Whose witnesses may be silent.</param>
    /// <param name="position">Where the reader is.</param>
    /// <param name="onBatch">Is called after the position has moved.</param>
    public void Read(int reader, Cursor position, Action<ModelStream<T>, int> onBatch)
    {
        int holdersMin = new ReceiverOptions { RequireQuorum = true }.HoldersMin(witnesses.Size);
        foreach (ModelStream<T> stream in Streams)
        {
            for (int next = (int)position.PositionOf(stream.Id).Next.Value; next < stream.Messages.Count; next++)
            {
                if (witnesses.CountHolders(reader, stream.Stored, next) < holdersMin)
                {
                    break;
                }

                position.Set(stream.Id, new CursorPosition(new Sequence((ulong)next + 1)));
                onBatch(stream, next);
            }
        }
    }
}
