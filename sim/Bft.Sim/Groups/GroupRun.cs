using System.Text;
using Bft.Client;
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
/// <remarks>A topic keeps each stream's order and loses nothing. It can delay a stream for one reader as long as it likes.</remarks>
internal sealed class GroupRun
{
    public const long TickMs = 50;

    private const long FaultsEndMs = 40_000;
    private const long EndMs = FaultsEndMs + 900_000;
    private const int BatchLength = 4;

    private readonly GroupMember?[] _members;
    private readonly StreamId[] _journals;
    private readonly bool _hasStalls;
    private readonly int _faultsPerMinute;
    private int _names;

    public GroupRun(ulong seed, HostMistake mistake = HostMistake.None)
    {
        (Random, Mistake) = (new Random(unchecked((int)seed ^ (int)(seed >> 32))), mistake);
        (_hasStalls, _faultsPerMinute, DelayMaxMs) = (Random.Next(2) == 0, Random.Next(40), Random.Next(1, 8) * TickMs);
        Limits = new QueueLimits(MaxAckPending: 1 << Random.Next(7), MaxDeliver: Random.Next(1, 6), AckWaitMs: 3000);
        Jobs = [.. Enumerable.Range(0, Random.Next(1, 4)).Select(_ => NewJobs(NewStream()))];
        Checkers = new GroupCheckers([.. Jobs.SelectMany(stream => stream)], _hasStalls ? null : DelayMaxMs + (2 * TickMs));
        _members = new GroupMember?[Random.Next(1, 5)];
        _journals = [.. _members.Select(_ => NewStream())];
    }

    public Random Random { get; }

    public HostMistake Mistake { get; }

    public QueueLimits Limits { get; }

    public GroupCheckers Checkers { get; }

    /// <summary>The topic of the jobs, stream by stream.</summary>
    public IReadOnlyList<GroupJob[]> Jobs { get; }

    /// <summary>The group's topic. Each record has the time at which it was certified.</summary>
    public OrderedDictionary<StreamId, List<(long AtMs, GroupRecord Record)>> Records { get; } = [];

    public long DelayMaxMs { get; }

    public long NowMs { get; private set; }

    public long Crashes { get; private set; }

    public bool HasFaults => NowMs < FaultsEndMs;

    public GroupRun Run()
    {
        for (; NowMs < EndMs && Checkers.Violation is null && (HasFaults || Jobs.Any(stream => stream.Any(job => !job.IsFinished))); NowMs += TickMs)
        {
            for (int place = 0; place < _members.Length; place++)
            {
                Step(place);
            }
        }

        Checkers.OnEnd();
        return this;
    }

    public void Store(StreamId stream, byte[] bytes)
    {
        GroupRecord record = GroupRecord.TryParse(bytes) ?? throw new InvalidDataException("A member wrote a record that cannot be read.");
        Checkers.OnRecord(record);
        Records.TryAdd(stream, []);
        Records[stream].Add((NowMs, record));
    }

    public static int IndexOf(Offset offset) => ((int)offset.Sequence * BatchLength) + offset.Index;

    private void Step(int place)
    {
        if (_members[place] is not { } member)
        {
            // A member that has lost its machine comes back with a new stream.
            _journals[place] = Random.Next(40) == 0 ? NewStream() : _journals[place];
            _members[place] = Random.Next(HasFaults ? 60 : 5) == 0 ? new GroupMember(this, _journals[place], (ulong)++_names) : null;
            return;
        }

        int fault = HasFaults && Random.Next(60_000 / (int)TickMs * _members.Length) < _faultsPerMinute ? Random.Next(_hasStalls ? 5 : 3) : -1;
        if (fault >= 3)
        {
            member.Stall(Records.Count == 0 || fault == 3 ? null : Records.GetAt(Random.Next(Records.Count)).Key, NowMs + Random.Next(20_000));
        }

        if (fault is >= 0 and < 3 || !member.TryStep())
        {
            member.End(isClean: fault == 0);
            (_members[place], Crashes) = (null, Crashes + (fault == 0 ? 0 : 1));
        }
    }

    private StreamId NewStream() => new(Sha256.Hash(Encoding.ASCII.GetBytes($"{++_names} {Random.Next()}")));

    private GroupJob[] NewJobs(StreamId stream)
    {
        GroupJob[] jobs = new GroupJob[Random.Next(1, 20) * BatchLength];
        (int keys, long atMs) = (Random.Next(8), 0);
        for (int i = 0; i < jobs.Length; i++)
        {
            byte[] key = Random.Next(keys + 1) is > 0 and int number ? [(byte)number] : [];
            atMs += i % BatchLength == 0 ? Random.Next(3000) : 0;
            jobs[i] = new GroupJob(
                new MessagePosition(stream, new Sequence((ulong)(i / BatchLength)), i % BatchLength),
                new Offset((ulong)((i + 1) / BatchLength), (i + 1) % BatchLength),
                key,
                Random.Next(100) switch { 0 => JobKind.Killer, < 5 => JobKind.Poison, _ => JobKind.Ordinary },
                atMs)
            {
                Previous = key.Length == 0 ? null : jobs.Take(i).LastOrDefault(earlier => earlier.Key.SequenceEqual(key)),
            };
        }

        return jobs;
    }
}
