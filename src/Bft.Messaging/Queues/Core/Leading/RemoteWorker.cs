using Bft.Crypto;

namespace Bft.Messaging;

/// <summary>A delivery that the leader has given to a worker, and of which it has no result.</summary>
internal sealed class Assignment(Ticket ticket, RemoteWorker worker)
{
    public Ticket Ticket => ticket;

    public RemoteWorker Worker { get; set; } = worker;

    /// <summary>The number of the record with its mark.</summary>
    public long Record { get; init; }

    /// <summary>Q5: the delivery with the same key that must end first.</summary>
    public Assignment? After { get; init; }

    public bool IsAlone { get; init; }

    public bool IsSent { get; set; }

    /// <summary>The result for which its dead letter is being written, or null.</summary>
    public JobResult? Death { get; set; }
}

/// <summary>What a leader knows of one worker, which may be its own.</summary>
internal sealed class RemoteWorker(ulong run, PublicKey key)
{
    public ulong Run => run;

    public PublicKey Key => key;

    public long Session { get; set; }

    public FrameRoute Route { get; set; }

    /// <summary>The number of the session's last report.</summary>
    public long Heard { get; set; }

    /// <summary>The number of the session's last answer.</summary>
    public long Answered { get; set; }

    /// <summary>When its last report came.</summary>
    public long HeardAtMs { get; set; }

    /// <summary>The same by <see cref="Term.LeasedMs"/>.</summary>
    public long HeardAtLeasedMs { get; set; }

    /// <summary>When its last report must be answered, unless it is already.</summary>
    public long? AnswerByMs { get; set; }

    /// <summary>The reports that came before the term began to lead.</summary>
    public List<Report> Early { get; } = []; // bound: the reports of that wait

    /// <summary>Whether the leader has acted on what the worker holds.</summary>
    public bool IsKnown { get; set; }

    public bool IsRefused { get; set; }

    public bool IsolatesSuspects { get; set; }

    public int Capacity { get; set; }

    public int Prefetch { get; set; }

    /// <inheritdoc cref="WorkerSession.WindowBytes"/>
    public int WindowBytes { get; set; }

    public Dictionary<Ticket, Assignment> Jobs { get; } = []; // bound: its capacity and prefetch

    /// <summary>Those of them that it has not got yet, in order.</summary>
    public List<Assignment> Unsent { get; } = [];

    /// <summary>How many of them must run alone.</summary>
    public int Alone { get; set; }

    /// <summary>Its results, each with the number of the record that settles it.</summary>
    public Queue<(long Serial, long Record, bool IsDeadLetter)> Unsettled { get; } = new(); // bound: the results of its jobs

    /// <summary>For a worker that leaves, the number of the record that takes its last jobs back.</summary>
    public long? LastRecord { get; set; }

    /// <summary>Whether it was told that it holds nothing any more.</summary>
    public bool HasLeft { get; set; }

    /// <summary>The bytes of the jobs that it may not have read yet, and the number of the last answer with some.</summary>
    public (long Bytes, long Answer) Unseen { get; set; }

    /// <summary>Its place among the workers that want jobs.</summary>
    public LinkedListNode<RemoteWorker> InHungry => field ??= new LinkedListNode<RemoteWorker>(this);
}
