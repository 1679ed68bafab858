using System.Text;
using Bft.Crypto;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Sim.Groups;

/// <summary>A mistake that the simulated host makes on purpose, to show that the checkers notice it.</summary>
internal enum HostMistake
{
    None,
    AcksFailedJobs,
    IgnoresKeys,
    HidesRepeats,
}

/// <summary>One seeded run of a consumer group: the real state machines, over topics that behave as the protocol promises.</summary>
/// <remarks>Faults come first. Then the group must finish all jobs, and at last it must fall silent.</remarks>
internal sealed class GroupRun
{
    private const long EndMs = GroupPlan.FaultsEndMs + 900_000;

    private readonly GroupMember?[] _members;
    private readonly RecordStream[] _journals;
    private int _names;

    public GroupRun(ulong seed, HostMistake mistake = HostMistake.None)
    {
        Random = new Random((int)(Hashes.Mix(seed) >> 33));
        Mistake = mistake;
        Plan = seed % 50 == 0
            ? new GroupPlan(members: seed % 1000 == 0 ? 300 : seed % 100 == 0 ? 30 : 3)
            : new GroupPlan(Random, new Random((int)(seed % int.MaxValue)));
        Witnesses = new TunnelWitnesses(this);
        Records = new RecordTopic(Plan.Settings.Retention);
        Topics = [.. Enumerable.Range(0, Plan.Topics).Select(number => new JobTopic(this, number))];
        (Checkers, Operator) = (new GroupCheckers(this), new GroupOperator(this));
        Reports = new SafeReports(this, new Random((int)(seed % int.MaxValue)));
        _members = new GroupMember?[Plan.Members];
        _journals = [.. _members.Select(_ => NewRecordStream())];
    }

    public Random Random { get; }

    public HostMistake Mistake { get; }

    public GroupPlan Plan { get; }

    public GroupCheckers Checkers { get; }

    public SafeReports Reports { get; }

    public GroupOperator Operator { get; }

    public IReadOnlyList<JobTopic> Topics { get; }

    public RecordTopic Records { get; }

    public TunnelWitnesses Witnesses { get; }

    /// <summary>Until then, no witness does anything.</summary>
    public long OutageUntilMs { get; private set; }

    /// <summary>When the last member that was cut off reaches all witnesses again.</summary>
    public long CutOffUntilMs { get; set; }

    public long NowMs { get; private set; }

    public long Crashes => Checkers.Processes.Count(process => process.HasCrashed);

    public bool HasFaults => !Plan.IsForCost && NowMs < GroupPlan.FaultsEndMs;

    public GroupRun Run()
    {
        try
        {
            for (; NowMs < EndMs && Checkers.Violation is null && !Checkers.HasSeenIdleGroup; NowMs += GroupPlan.TickMs)
            {
                Step();
            }

            Checkers.OnEnd();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            Checkers.Report(new ModelViolation("no-crash", "exception", $"A member threw an exception: {error}"));
        }

        return this;
    }

    public StreamId NewStream() => new(Sha256.Hash(Encoding.ASCII.GetBytes($"{++_names} {Random.Next()}")));

    public RecordStream NewRecordStream() => new(StreamKey.Of(NewStream()));

    private void Step()
    {
        for (int place = 0; place < _members.Length; place++)
        {
            Step(place);
        }

        if (HasFaults && Plan.HasOutages && NowMs >= OutageUntilMs && Random.Next(200) == 0)
        {
            OutageUntilMs = NowMs + Random.Next(20_000);
        }

        if (HasFaults && Plan.FaultsPerMinute > 0 && Random.Next(1000) == 0)
        {
            foreach (GroupMember member in _members.OfType<GroupMember>().Where(member => member.Life.EndedAtMs is null))
            {
                member.StopAt(NowMs + (member.IsLeading ? 0 : Random.Next(2000)));
            }
        }

        if (NowMs >= OutageUntilMs)
        {
            Witnesses.Step();
            Operator.Step();
        }

        if (Plan.DeletesJobs && HasFaults && Random.Next(50) == 0)
        {
            JobTopic topic = Topics[Random.Next(Topics.Count)];
            topic.Delete(Random.Next(topic.Streams.Count), beforeMs: NowMs - Random.Next(10_000));
        }

        Records.ApplyRetention(NowMs);
        Checkers.OnTick();
    }

    private void Step(int place)
    {
        if (_members[place] is not { Life.EndedAtMs: null } member)
        {
            if (Random.Next(HasFaults ? 20 : 3) == 0)
            {
                // A member that has lost its machine comes back with a new stream.
                _journals[place] = Plan.IsGroup && Random.Next(3) == 0 ? NewRecordStream() : _journals[place];
                _members[place] = new GroupMember(this, _journals[place], Topics[place % Topics.Count]);
            }

            return;
        }

        bool isFault = HasFaults && Random.Next(60_000 / (int)GroupPlan.TickMs * _members.Length) < Plan.FaultsPerMinute;
        switch (isFault ? Random.Next(Plan.HasStalls ? 8 : 5) : -1)
        {
            case 0 or 1:
                member.StopAt(NowMs);
                break;
            case 2 or 3:
                member.Crash();
                return;
            case 4:
                member.JumpClock();
                break;
            case > 4:
                member.Stall(NowMs + Math.Min(Random.Next(30_000), 20_000));
                break;
        }

        member.Step();
    }
}
