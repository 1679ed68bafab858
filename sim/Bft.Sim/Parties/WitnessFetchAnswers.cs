using Bft.Node;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>Answers the fetches that others send to a witness.</summary>
internal sealed class WitnessFetchAnswers(SimulatedCluster cluster, WitnessParty witness, Action<Connection, IFrame> send)
{
    public void Answer(Connection connection, IFetchRequest request)
    {
        if (request is FetchFrame padded && witness.Liar?.PaddingFor(padded) is { } padding)
        {
            SendFetched(connection, padded, padding);
            send(connection, new FetchedFrame(padded.Stream, padded.From));
        }
        else if (request is FetchFrame fetch
            && new FetchAnswers(witness.File, witness.Store, cluster.KeyOf(connection.Client), (connection.Client as WitnessParty)?.Index)
            {
                Present = () => witness.File,
                MayServe = witness.MayServe,
            }.TryAnswer(fetch, out IEnumerable<Served<IFetchReply>>? frames))
        {
            try
            {
                foreach (Served<IFetchReply> served in frames)
                {
                    SendFetched(connection, fetch, served.Frame);
                }
            }
            catch (StoreDamageException)
            {
                cluster.Network.Close(connection);
            }
        }
        else
        {
            cluster.Network.Close(connection);
        }
    }

    private void SendFetched(Connection connection, FetchFrame fetch, IFetchReply frame)
    {
        bool isLost = cluster.TakeOverFaults.IsBodyLost(fetch);
        if (frame is not BatchFrame { Batch: var batch } || !(isLost || witness.Liar?.HidesBody() == true))
        {
            send(connection, frame);
        }
        else if (!isLost || !fetch.WithBodies)
        {
            send(connection, StoredFrames.Original(new SignedStatement(batch.Statement, batch.Signature)));
        }
    }
}
