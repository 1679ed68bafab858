using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Reads how busy the witness is, for the status and the metrics. Any thread may use it.</summary>
internal sealed class NodeLoad(
    NodeInstruments instruments, AdmissionQueue admissions, CoreMailbox mailbox, WitnessDriver driver, BatchStore store)
{
    public LoadCounts Now => new(
        driver.Recorded.Messages,
        instruments.Certifications.Count,
        instruments.Certifications.Microseconds,
        Enum.GetValues<Stage>().Sum(LengthOf),
        instruments.UnstoredBatches.Count(store));

    public int LengthOf(Stage stage) => stage switch
    {
        Stage.Admission => admissions.WaitingCount,
        Stage.Core => mailbox.Count,
        _ => driver.UnflushedBatches,
    };
}
