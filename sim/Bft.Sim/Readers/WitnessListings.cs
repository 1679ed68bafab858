using Bft.Node;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A witness's answers to the auditor: the node's own catalog and storage clock, on a host whose clock may be wrong.</summary>
internal sealed class WitnessListings(SimulatedCluster cluster, WitnessParty witness, Action<Connection, IFrame> send) : IClockHost
{
    private const long TakeOverPollNanoseconds = 50_000_000;
    private const long DayMs = 86_400_000;
    private const int FirstEntity = 128; // above the other entities of the stream

    private IReadOnlyList<string> _file = [];
    private WitnessDriver _driver = null!;
    private StorageClock _clock = null!;
    private Catalog _catalog = null!;
    private long _bootedAt;
    private long _clockErrorMs;
    private long _correctedAt;
    private long _lookedAt;

    public string BootId => $"{_bootedAt}";

    public long MonotonicMs => witness.SteadyMs - _bootedAt;

    public long UnixMs => witness.ClockMs + (witness.SteadyMs < _correctedAt ? _clockErrorMs : 0);

    private ReaderLiar? Liar => witness.IsByzantine && witness is not SilentWitness ? field ??= new ReaderLiar(cluster, witness) : null;

    public IReadOnlyList<string> Load() => _file;

    public void Save(IReadOnlyList<string> lines) => _file = lines;

    /// <summary>Half of the starts follow a boot, after which the wall clock is days off for a while.</summary>
    public void OnStart(WitnessJournal journal, WitnessDriver driver)
    {
        _driver = driver;
        Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Clock, FirstEntity + witness.Id);

        // H2, H3: the times of a verdict are checked, and they rest on correct clocks.
        if (lot.Below(2) == 0 && !cluster.Plan.IsCombined)
        {
            (_bootedAt, _clockErrorMs) = (witness.SteadyMs, lot.Of([-3 * DayMs, 3 * DayMs, 3 * DayMs]));
            _correctedAt = witness.SteadyMs + lot.Between(0, 20_000);
            _file = lot.Below(8) == 0 ? [] : _file;
        }

        journal.SeparateRun();
        _clock = new StorageClock(this, () => journal.ClockMs);

        // Real time must not decide what is counted, so there is always enough of it.
        _catalog = new Catalog(witness.Store, _clock) { CountingTime = long.MaxValue / 2 };
    }

    public void OnAwake() => _driver.OnAwake(witness.ClockMs);

    public void OnTick()
    {
        if (witness.SteadyMs - _lookedAt >= 1000)
        {
            _lookedAt = witness.SteadyMs;
            _clock.OnSecond();
        }
    }

    public void Answer(Connection call, IListRequest request)
    {
        if (request is not QueryFrame query || !call.IsOpen)
        {
            return;
        }

        if (!witness.IsServingReaders)
        {
            // E10: the call waits for the take-over.
            witness.After(TakeOverPollNanoseconds, () => Answer(call, request));
            return;
        }

        if (query.HeadNonce is not null)
        {
            HeadInput head = new(query, witness.Store, _catalog, () => witness.File, () => UnixMs);
            _driver.Apply(head);
            ListingFrame[] parts = [.. head.Sign()];
            foreach (ListingFrame part in Liar?.BendHead(call, parts) ?? parts)
            {
                send(call, part);
            }

            return;
        }

        ListingFrame[] frames = [.. _catalog.Answer(query, topic => witness.File.MayRead(topic, cluster.KeyOf(call.Client)))];
        if (Liar?.TryLie(call, query, frames) != true)
        {
            Array.ForEach(frames, frame => send(call, frame));
        }
    }

    /// <summary>What the witness's feed sends to a reader passes here.</summary>
    public void Serve(Connection call, IFrame frame)
    {
        // A false list costs a reader seconds, and the readers of a combined run subscribe often.
        bool isSpared = cluster.Plan.IsCombined && (call.Client is not Exporter || cluster.Plan.ChaosMilliseconds % 16 != 2);
        if (isSpared || SubscriptionCalls.TopicOf(call) is not { } topic || Liar?.TryLie(call, topic, frame) != true)
        {
            send(call, frame);
        }
    }
}
