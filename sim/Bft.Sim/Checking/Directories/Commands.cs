using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>What one command of a correct admin has done.</summary>
/// <param name="Admin">The admin.</param>
/// <param name="BegunAt">When it began, in the run's own time.</param>
/// <param name="ClosesStreams">False if the admin tries to purge without that step.</param>
internal sealed record CommandStory(int Admin, long BegunAt, bool ClosesStreams)
{
    public List<Slot> Published { get; } = [];

    /// <summary>The tips into which its last attempt was merged.</summary>
    public IReadOnlyList<Slot> Read { get; set; } = [];

    /// <summary>What that attempt has published.</summary>
    public List<Slot> LastPublished { get; } = [];

    public bool HasSucceeded { get; set; }
}

/// <summary>D1, D10: of two commands that succeed, one builds on the other, and a failed one never overrules a later one.</summary>
internal sealed class Commands : Checker
{
    private readonly List<(CommandStory Command, long EndedAt)> _ended = [];

    public override string Name => "same-rules";

    public override bool HoldsBeyondModel => false;

    /// <summary>D2: nobody reads the changes of this admin any more.</summary>
    public override void OnAdminRemoved(int admin) => _ended.RemoveAll(one => one.Command.Admin == admin);

    public override void OnCommandEnded(CommandStory command)
    {
        bool areClocksCorrect = Facts.Plan is { ClockSkewMilliseconds: 0, ClockJumpPpm: 0 };
        foreach ((CommandStory other, long endedAt) in command.HasSucceeded ? _ended : [])
        {
            if (other.HasSucceeded && !BuildsOn(command, other) && !BuildsOn(other, command))
            {
                Fail($"Commands of {NameOf(command.Admin)} and {NameOf(other.Admin)} succeeded, and neither had read the other (D10).");
            }

            if (areClocksCorrect && endedAt < command.BegunAt && EntriesOf(other).Any(early => EntriesOf(command).Any(
                late => late.Name == early.Name && late.Version <= early.Version)))
            {
                Fail($"A command of {NameOf(other.Admin)} can overrule one that {NameOf(command.Admin)} began after its end (D1).");
            }
        }

        _ended.Add((command, Facts.Now));
    }

    private static bool BuildsOn(CommandStory later, CommandStory earlier) =>
        earlier.LastPublished.TrueForAll(slot => OwnRules.Covers(later.Read, slot));

    private IEnumerable<SeenRecord> EntriesOf(CommandStory command) => Facts.Changes.Records.Where(
        record => command.Published.Contains(record.Slot) && record.Kind is not (SeenRecord.Purge or SeenRecord.Closing or SeenRecord.Promise));
}
