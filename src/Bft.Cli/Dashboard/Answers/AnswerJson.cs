using System.Text.Json;
using System.Text.Json.Serialization;

namespace Bft.Cli.Dashboard.Answers;

/// <summary>What a route of the dashboard returns. The page's scripts read its fields, and nobody else may rely on them.</summary>
internal abstract record Answer;

internal sealed record ErrorAnswer(string Error) : Answer;

/// <summary>Says why the thing that a page is about cannot be shown.</summary>
internal sealed record MissingAnswer(string Missing) : Answer;

/// <summary>Lists the answers of the routes, for which the compiler generates the code that writes them.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(ClientAnswer))]
[JsonSerializable(typeof(DeadLetterAnswer))]
[JsonSerializable(typeof(DeadLettersAnswer))]
[JsonSerializable(typeof(DirectoryPageAnswer))]
[JsonSerializable(typeof(ErrorAnswer))]
[JsonSerializable(typeof(EvidenceAnswer))]
[JsonSerializable(typeof(EvidenceVerdictAnswer))]
[JsonSerializable(typeof(FindingsAnswer))]
[JsonSerializable(typeof(GroupAnswer))]
[JsonSerializable(typeof(GroupsAnswer))]
[JsonSerializable(typeof(MessagesAnswer))]
[JsonSerializable(typeof(MissingAnswer))]
[JsonSerializable(typeof(ProofVerdictAnswer))]
[JsonSerializable(typeof(QueueAnswer))]
[JsonSerializable(typeof(QueuesAnswer))]
[JsonSerializable(typeof(SearchAnswer))]
[JsonSerializable(typeof(StatusAnswer))]
[JsonSerializable(typeof(TopicAnswer))]
[JsonSerializable(typeof(TopicsAnswer))]
internal sealed partial class AnswerJson : JsonSerializerContext
{
    public static byte[] Serialize(Answer answer) => JsonSerializer.SerializeToUtf8Bytes(answer, answer.GetType(), Default);
}
