using System.Text.Json.Serialization;
using Bft.Cli.Output;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Proofs;

internal sealed record ExportedEvent(
    string Topic,
    string File,
    long Messages,
    long Batches,
    long Bytes,
    bool Ordered,
    bool Complete,
    string Verdict,
    IEnumerable<string> Reasons,
    bool CompletenessProven) : JsonEvent("exported");

internal sealed record ComparedEvent(
    string Answer,
    string? Reason,
    string Summary,
    IEnumerable<ComparedMessageJson> Messages,
    IEnumerable<string> Verdicts) : JsonEvent("compared");

internal sealed record ComparedMessageJson(
    string File,
    string Topic,
    string Publisher,
    string Stream,
    ulong Sequence,
    int Position,
    string? Order,
    string? OrderPosition);

/// <summary>The fields from Whole to Heads are present only if the file has heads.</summary>
internal sealed record VerifiedExportEvent(
    string Kind,
    string Verdict,
    IEnumerable<string> Reasons,
    bool CompletenessProven,
    string Topic,
    long Messages,
    long Batches,
    long Epoch,
    IEnumerable<uint> Epochs,
    IEnumerable<SignerJson> Signers,
    IEnumerable<uint> Restores,
    IEnumerable<ProvenOrderJson> Orders,
    [property: JsonIgnore(Condition = WhenWritingNull)] bool? Whole,
    [property: JsonIgnore(Condition = WhenWritingNull)] bool? Purged,
    [property: JsonIgnore(Condition = WhenWritingNull)] bool? AppendOnly,
    [property: JsonIgnore(Condition = WhenWritingNull)] HeadsJson? Heads,
    IEnumerable<ExportedStreamJson> Streams,
    IEnumerable<LinkJson> OutsideLinks,
    IEnumerable<LinkJson> FalseLinks) : JsonEvent("verified");

internal sealed record HeadsJson(
    DateTime AsOf,
    DateTime ExistedBy,
    DateTime DeletedBy,
    long Epoch,
    bool Retired,
    IEnumerable<SignerJson> Signers,
    IEnumerable<SignerJson> Dissenters,
    IEnumerable<string> Unconfirmed,
    long UnnamedBatches,
    ulong PurgedUpTo,
    IEnumerable<DeletedBatchesJson> Deleted,
    [property: JsonIgnore(Condition = WhenWritingNull)] ulong? AppendOnlyFrom,
    [property: JsonIgnore(Condition = WhenWritingNull)] double? AppendOnlySeconds);

internal sealed record DeletedBatchesJson(string Stream, ulong First, ulong Last);

internal sealed record ExportedStreamJson(
    string Stream,
    string Publisher,
    string? Name,
    IEnumerable<string> Names,
    bool KeyRetired,
    bool SeveralKeys,
    bool Signed,
    ulong First,
    ulong Last,
    long Messages,
    bool AppendOnly,
    IEnumerable<uint> Epochs);

internal sealed record LinkJson(string Stream, string Target, ulong Sequence);

internal sealed record VerifiedReceiptEvent(
    string Kind,
    string Verdict,
    long Messages,
    long Unreadable,
    [property: JsonIgnore(Condition = WhenWritingNull)] long? Neighbours,
    [property: JsonIgnore(Condition = WhenWritingNull)] IEnumerable<string>? OtherSubjects,
    int Batches,
    long Bytes,
    string Sha256,
    int WitnessesMin,
    int Quorum,
    long Epoch,
    IEnumerable<uint> Epochs,
    IEnumerable<SignerJson> Signers,
    IEnumerable<uint> Restores,
    [property: JsonIgnore(Condition = WhenWritingNull)] DateTime? ExistedBy,
    [property: JsonIgnore(Condition = WhenWritingNull)] long? TimestampEpoch,
    IEnumerable<ProvenOrderJson> Orders,
    bool PayloadMatches,
    IEnumerable<ReceiptStreamJson> Streams) : JsonEvent("verified");

internal sealed record ReceiptStreamJson(
    string Stream, string Topic, string Publisher, string? Name, IEnumerable<string> Names, bool KeyRetired, bool SeveralKeys);

internal sealed record SignerJson(int Witness, string? Operator);

internal sealed record ProvenOrderJson(
    string Order,
    string Topic,
    string Admin,
    IEnumerable<string> Orderers,
    IEnumerable<IEnumerable<string>> Charters,
    long Replacements,
    long FirstBatch,
    long LastBatch,
    long MissingBatches);

internal sealed record ProblemEvent(
    string Kind,
    long Offset,
    string Message,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Stream,
    [property: JsonIgnore(Condition = WhenWritingNull)] ulong? Sequence) : JsonEvent("problem");

/// <summary>The event evidence, and the event verified for a file of evidence.</summary>
internal sealed record EvidenceEvent(
    string Event,
    string Kind,
    string Role,
    string Offender,
    [property: JsonIgnore(Condition = WhenWritingNull)] int? Witness,
    [property: JsonIgnore(Condition = WhenWritingNull)] bool? KeyRetired,
    string? Name,
    string? Topic,
    string Stream,
    ulong Sequence,
    string First,
    string Second,
    [property: JsonIgnore(Condition = WhenWritingNull)] IEnumerable<int>? HeldBy,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? File) : JsonEvent(Event);

internal sealed record WitnessProblemEvent(int Witness, string Problem) : JsonEvent("witness");

internal sealed record FaultsEvent(int Faults, int Witnesses, int Answering, int Quorum) : JsonEvent("cluster");
