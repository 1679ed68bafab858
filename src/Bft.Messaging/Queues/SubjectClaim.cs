using System.Text;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>Ties a consumer's progress to its subjects, because the jobs that it passes over count as finished.</summary>
internal static class SubjectClaim
{
    /// <summary>The claim of an admin, or of a member that has taken no job. It fits all members.</summary>
    public const string Any = "any";

    /// <summary>Stands for records with different settled claims. It fits no member.</summary>
    public const string Mixed = "mixed";

    /// <summary>The length of the longest claim.</summary>
    public const int LengthMax = 1 + (SubjectFilter.PatternsMax * PatternDigits);

    /// <summary>Begins the claim of a member whose patterns are not settled. See <see cref="JobSubjects"/>.</summary>
    private const string Unsettled = "?";

    private const int PatternDigits = 8;
    private const string Name = "subjects";

    /// <summary>Returns an empty text for a consumer that takes all jobs.</summary>
    public static string Of(IReadOnlyList<string>? subjects) => subjects is null ? ""
        : Sha256.Hash(Encoding.UTF8.GetBytes(string.Join('\0', new SubjectFilter(subjects).SortedPatterns))).ToString()[..32];

    /// <summary>Returns the short name of one pattern.</summary>
    public static string NameOf(string pattern) => Sha256.Hash(Encoding.UTF8.GetBytes(pattern)).ToString()[..PatternDigits];

    /// <summary>Returns the claim of patterns that are not settled. It names those of them that have matched a job.</summary>
    public static string OfMatched(IEnumerable<string> names) => Unsettled + string.Concat(names.Order(StringComparer.Ordinal));

    /// <summary>Returns the names in a claim of <see cref="OfMatched"/>.</summary>
    public static IEnumerable<string> MatchedIn(string claim) => claim[Unsettled.Length..].Chunk(PatternDigits).Select(name => new string(name));

    /// <summary>Returns what two records of one generation claim together. A leader names all matches that it has read of.</summary>
    public static string Merge(string one, string other) => (IsSettled(one), IsSettled(other)) switch
    {
        (true, true) => one == other ? one : Mixed,
        (true, false) => one,
        (false, true) => other,
        _ => one.Length >= other.Length ? one : other,
    };

    public static bool IsSettled(string claim) => claim != Any && !claim.StartsWith(Unsettled, StringComparison.Ordinal);

    public static MessageHeader[]? HeadersOf(string claim) => claim is "" ? null : [new MessageHeader(Name, Encoding.UTF8.GetBytes(claim))];

    public static string In(in Message record)
    {
        foreach (MessageHeader header in record.Headers ?? [])
        {
            if (header.Name == Name)
            {
                return Encoding.UTF8.GetString(header.Value.Span);
            }
        }

        return "";
    }

    public static string In(string folder) => Path.Combine(folder, Name) is var path && File.Exists(path) ? File.ReadAllText(path) : "";

    public static void Save(string folder, string claim) => DurableFile.Replace(folder, Name, [Encoding.UTF8.GetBytes(claim)]);

    /// <summary>Returns the error for a worker whose group, or else whose name, has other subjects.</summary>
    public static MessagingStateException Mismatch(ConsumeOptions options, Topic jobs) => new(PlainText.Escape(options.Group is { } group
        ? $"The group '{group}' works on '{jobs}' with other subjects, and so may have skipped jobs that this worker wants. Use those "
            + $"subjects or a new group. Or stop its workers, and run `bft group reset {group} --topic {jobs} --from earliest`, which repeats all jobs."
        : $"The name '{options.Name}' has worked on '{jobs}' with other subjects, and so may have skipped jobs that this worker wants. "
            + "Use those subjects, or a new name, which begins with the oldest job."));
}
