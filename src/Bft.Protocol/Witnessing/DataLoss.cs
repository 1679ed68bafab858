using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>W9: a root of its own that the witness does not remember ends its acking wherever it may have acked before.</summary>
internal sealed class DataLoss(Recall recall, KnownStreams streams)
{
    private bool _isDeclared;

    public void Check(VerifiedAck ack, WitnessEffects effects) => Check(ack, HeaderOf(ack.Batch.Stream), effects);

    public void Check(VerifiedAck ack, StreamHeader? header, WitnessEffects effects)
    {
        if (recall.See(ack, header) is { } forgotten)
        {
            Lose(forgotten, effects);
        }
    }

    public void Check(VerifiedCertificate certificate, WitnessEffects effects)
    {
        if (recall.See(certificate, HeaderOf(certificate.Batch.Stream)) is { } forgotten)
        {
            Lose(forgotten, effects);
        }
    }

    /// <summary>The operator says that what was recorded before this run is lost.</summary>
    public void Declare(WitnessEffects effects)
    {
        _isDeclared = true;
        Lose(forgotten: default, effects);
    }

    /// <summary>B3: the lost disk may have acked after a restore of which this witness learns only now.</summary>
    public void OnCommittee(WitnessEffects effects)
    {
        if (_isDeclared && recall.Lost is null)
        {
            Declare(effects);
        }
    }

    private StreamHeader? HeaderOf(StreamId stream) => streams.Find(stream)?.Witness.Header;

    private void Lose(Run forgotten, WitnessEffects effects)
    {
        recall.LoseMemory(forgotten, effects);
        foreach (KnownStream stream in streams.All)
        {
            stream.Witness.Silence();
        }
    }
}
