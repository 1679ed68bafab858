namespace Bft.Configuration;

/// <summary>One pattern of the subjects that a group takes.</summary>
/// <param name="Consumer"><c>group/</c> and the group's name.</param>
/// <param name="Pattern">A subject, which may have wildcards.</param>
internal sealed record GroupSubject(string Consumer, string Pattern)
{
    public const char Separator = '=';

    /// <summary>Returns the form that <c>--until-done</c> takes.</summary>
    public override string ToString() => $"{Consumer}{Separator}{Pattern}";
}

/// <summary>U1: the subjects of the groups that the entry with the same name lists. A group without any takes all jobs.</summary>
/// <remarks>Only workers act on it, so a witness that does not know this kind of record keeps and deletes the same.</remarks>
/// <param name="Name">The name of a <see cref="DirectoryTopic"/>.</param>
/// <param name="Subjects">The patterns. Those of a group that is not among the <see cref="TopicConsumers"/> say nothing.</param>
internal sealed record TopicSubjects(string Name, IReadOnlyList<GroupSubject> Subjects) : DirectoryEntry(Name)
{
    public const int CountMax = 64;

    internal override EntryId Id => new(EntryKind.Subjects, Name);

    /// <summary>Returns an entry's consumers as <c>--until-done</c> takes them, with a word for each pattern of a group.</summary>
    public static string[] WordsOf(IEnumerable<string> consumers, IReadOnlyList<GroupSubject> subjects) =>
    [
        .. consumers.SelectMany(consumer =>
            subjects.Where(one => one.Consumer == consumer).Select(one => one.ToString()).DefaultIfEmpty(consumer)),
    ];

    public override string Describe() => Subjects is []
        ? $"Let the groups of {Name} take all subjects"
        : $"Set the subjects of the groups of {Name}: {string.Join(", ", Subjects)}";
}
