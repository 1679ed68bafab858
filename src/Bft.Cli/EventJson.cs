using System.Text.Json.Serialization;
using Bft.Cli.Committees;
using Bft.Cli.Cursors;
using Bft.Cli.Dashboard;
using Bft.Cli.Demo;
using Bft.Cli.Dev;
using Bft.Cli.Directories;
using Bft.Cli.Doctor;
using Bft.Cli.Gateways;
using Bft.Cli.Groups;
using Bft.Cli.Messaging;
using Bft.Cli.Monitoring;
using Bft.Cli.Orders;
using Bft.Cli.Output;
using Bft.Cli.Proofs;
using Bft.Cli.Publishing;
using Bft.Cli.Queues;
using Bft.Cli.Setup;
using Bft.Cli.Subscribing;
using Bft.Cli.Witnesses;

namespace Bft.Cli;

/// <summary>Lists every <see cref="JsonPart"/>, for which the compiler generates the code that writes it.</summary>
/// <remarks>The native program has no reflection. A record that is the type of a field needs no line here.</remarks>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(AcceptanceEntryJson))]
[JsonSerializable(typeof(ActiveGroupEvent))]
[JsonSerializable(typeof(AnsweredEvent))]
[JsonSerializable(typeof(CancelledEvent))]
[JsonSerializable(typeof(CertifiedEvent))]
[JsonSerializable(typeof(ChainEvent))]
[JsonSerializable(typeof(ChangeApprovedEvent))]
[JsonSerializable(typeof(CheckEvent))]
[JsonSerializable(typeof(CheckedEvent))]
[JsonSerializable(typeof(CheckupEvent))]
[JsonSerializable(typeof(ClientEntryJson))]
[JsonSerializable(typeof(ClientEvent))]
[JsonSerializable(typeof(ClientRightsJson))]
[JsonSerializable(typeof(ConnectionsEvent))]
[JsonSerializable(typeof(ClusterStatusEvent))]
[JsonSerializable(typeof(CommitteeEvent))]
[JsonSerializable(typeof(CommitteeWitnessEvent))]
[JsonSerializable(typeof(ComparedEvent))]
[JsonSerializable(typeof(ConsumerReaderJson))]
[JsonSerializable(typeof(ConsumersEntryJson))]
[JsonSerializable(typeof(ContentJson))]
[JsonSerializable(typeof(ContextEvent))]
[JsonSerializable(typeof(CursorEvent))]
[JsonSerializable(typeof(CursorReaderJson))]
[JsonSerializable(typeof(DashboardEvent))]
[JsonSerializable(typeof(DeadLetterDetailsJson))]
[JsonSerializable(typeof(DeadLetterEvent))]
[JsonSerializable(typeof(DeadLetterHandledEvent))]
[JsonSerializable(typeof(DeadLetterNameJson))]
[JsonSerializable(typeof(DefinitionEvent))]
[JsonSerializable(typeof(DemoEvent))]
[JsonSerializable(typeof(DemoStepEvent))]
[JsonSerializable(typeof(DirectoryChangeEvent))]
[JsonSerializable(typeof(EncryptionKeyEvent))]
[JsonSerializable(typeof(EndEvent))]
[JsonSerializable(typeof(EntryEvent))]
[JsonSerializable(typeof(EntryJson))]
[JsonSerializable(typeof(ErrorEvent))]
[JsonSerializable(typeof(EvidenceEvent))]
[JsonSerializable(typeof(ExportedEvent))]
[JsonSerializable(typeof(FaultsEvent))]
[JsonSerializable(typeof(Finding))]
[JsonSerializable(typeof(FollowersEvent))]
[JsonSerializable(typeof(GatewayEvent))]
[JsonSerializable(typeof(GroupEntryJson))]
[JsonSerializable(typeof(GroupEvent))]
[JsonSerializable(typeof(GroupReaderJson))]
[JsonSerializable(typeof(GroupResetEvent))]
[JsonSerializable(typeof(HoldEvent))]
[JsonSerializable(typeof(IdentityEvent))]
[JsonSerializable(typeof(ImportedEvent))]
[JsonSerializable(typeof(InEffectEvent))]
[JsonSerializable(typeof(JobOutcomeEvent))]
[JsonSerializable(typeof(LagEvent))]
[JsonSerializable(typeof(LeaverJson))]
[JsonSerializable(typeof(MessageEvent))]
[JsonSerializable(typeof(MoreTopicsEvent))]
[JsonSerializable(typeof(NewClusterEvent))]
[JsonSerializable(typeof(NewWitnessEvent))]
[JsonSerializable(typeof(NextKeyEvent))]
[JsonSerializable(typeof(NoReportJson))]
[JsonSerializable(typeof(OpenApprovalJson))]
[JsonSerializable(typeof(OrderEntryJson))]
[JsonSerializable(typeof(OrderEvent))]
[JsonSerializable(typeof(OrderersApprovedEvent))]
[JsonSerializable(typeof(PasswordEvent))]
[JsonSerializable(typeof(ProblemEvent))]
[JsonSerializable(typeof(PromiseEntryJson))]
[JsonSerializable(typeof(ProposalEvent))]
[JsonSerializable(typeof(PublishedEvent))]
[JsonSerializable(typeof(PublishedLargeEvent))]
[JsonSerializable(typeof(QueueEmptiedEvent))]
[JsonSerializable(typeof(QueueEvent))]
[JsonSerializable(typeof(ReadyEvent))]
[JsonSerializable(typeof(RecordEvent))]
[JsonSerializable(typeof(RestoreEvent))]
[JsonSerializable(typeof(RetiredKeyJson))]
[JsonSerializable(typeof(SentEvent))]
[JsonSerializable(typeof(SkippedEvent))]
[JsonSerializable(typeof(SubjectsEntryJson))]
[JsonSerializable(typeof(TakeOverJson))]
[JsonSerializable(typeof(TopicEntryEvent))]
[JsonSerializable(typeof(TopicEntryJson))]
[JsonSerializable(typeof(StoredTopicEvent))]
[JsonSerializable(typeof(UnfinishedEvent))]
[JsonSerializable(typeof(VerifiedExportEvent))]
[JsonSerializable(typeof(VerifiedReceiptEvent))]
[JsonSerializable(typeof(VotesEvent))]
[JsonSerializable(typeof(WitnessProblemEvent))]
[JsonSerializable(typeof(WitnessReportJson))]
[JsonSerializable(typeof(WitnessStatusEvent))]
[JsonSerializable(typeof(WorkerGapsAcceptedEvent))]
internal sealed partial class EventJson : JsonSerializerContext;
