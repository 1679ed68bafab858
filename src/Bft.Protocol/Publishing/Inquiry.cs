using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Publishing;

/// <summary>P7: asks the witnesses for our live incarnations in a topic and the highest certified one, and gathers what they prove.</summary>
internal sealed class Inquiry
{
    private readonly PublisherTimeouts _timeouts;
    private readonly SortedDictionary<Incarnation, ShownStream> _shown = []; // bound: each is proven by an original of our own
    private Committee _committee;
    private BackOff[] _retries;
    private Incarnation _highest;
    private WitnessSet _connected;
    private WitnessSet _answered;
    private long _now;

    public Inquiry(Committee committee, PublisherTimeouts timeouts)
    {
        ArgumentNullException.ThrowIfNull(committee);
        ArgumentNullException.ThrowIfNull(timeouts);
        _committee = committee;
        _timeouts = timeouts;
        _retries = NewRetries();
    }

    /// <summary>How many have answered since the last <see cref="AskAgain"/>.</summary>
    public int Answers => _answered.Count;

    /// <summary>n − f have answered: a correct one of them is in each quorum, so nothing certified stays hidden.</summary>
    public bool IsAnswered => _answered.Count >= _committee.Size.Responsive;

    /// <summary>All that was shown, ascending.</summary>
    public IReadOnlyCollection<ShownStream> Shown => _shown.Values;

    /// <summary>An incarnation whose counter is above this was begun under a wrong clock. Correct witnesses take none there yet, so that one of them may keep it alone: it counts only when it is certified, or f + 1 show it.</summary>
    public ulong CounterMax { get; set; } = ulong.MaxValue;

    /// <summary>The highest incarnation that counts, of all that were ever shown; zero when none was.</summary>
    public Incarnation Highest
    {
        get
        {
            foreach (ShownStream stream in _shown.Values.Where(stream => stream.Header.Incarnation > _highest))
            {
                if (stream.Header.Incarnation.Counter <= CounterMax || stream.Certificate is not null || stream.ShownBy.Count >= _committee.Size.OneCorrect)
                {
                    _highest = stream.Header.Incarnation;
                }
            }

            return _highest;
        }
    }

    /// <summary>The highest certified incarnation that was shown: what a new one links to.</summary>
    public ShownStream? Certified => _shown.Values.LastOrDefault(stream => stream.Certificate is not null);

    /// <summary>A session is open. Returns whether to ask this witness now.</summary>
    public bool OnConnected(WitnessIndex witness)
    {
        _connected = _connected.With(witness);
        _retries[witness.Value].Reset(_now);
        return !_answered.Contains(witness);
    }

    public void OnDisconnected(WitnessIndex witness) => _connected = _connected.Without(witness);

    /// <summary>Time passes. Returns whom to ask again.</summary>
    public IReadOnlyList<WitnessIndex> OnTick()
    {
        _now++;
        List<WitnessIndex> due = [];
        for (int i = 0; i < _retries.Length; i++)
        {
            WitnessIndex witness = new(i);
            if (_connected.Contains(witness) && !_answered.Contains(witness) && _retries[i].IsDue(_now))
            {
                _retries[i].Postpone(_now);
                due.Add(witness);
            }
        }

        return due;
    }

    /// <summary>A witness's answer, after verification. It may come late, and then adds what it shows.</summary>
    public void OnStanding(WitnessIndex witness, CheckedStanding standing)
    {
        ArgumentNullException.ThrowIfNull(standing);
        _answered = _answered.With(witness);
        Add(standing.Originals, witness);
        foreach (VerifiedCertificate certificate in standing.Certificates)
        {
            if (_shown.Values.FirstOrDefault(stream => stream.Header.Id == certificate.Batch.Stream) is { } stream)
            {
                // E9: the digest in a certificate of an earlier epoch counts only beside the publisher's own signature.
                if (certificate.Epoch == _committee.Epoch)
                {
                    stream.Add(witness, certificate);
                }
                else if (standing.Originals.Any(original => original.Reference == certificate.Batch))
                {
                    stream.AddUnconfirmed(witness, certificate);
                }

                stream.Confirm(_committee.Size);
            }
        }
    }

    /// <summary>Originals of our own that a witness showed, or (null) that the journal holds.</summary>
    public void Add(IEnumerable<VerifiedStatement> originals, WitnessIndex? by = null)
    {
        ArgumentNullException.ThrowIfNull(originals);
        foreach (VerifiedStatement original in originals)
        {
            ShownStream stream = StreamOf(original.Statement.Header);
            stream.Add(original);
            stream.ShownBy = by is { } witness ? stream.ShownBy.With(witness) : stream.ShownBy;
        }
    }

    /// <summary>What is known of an incarnation of ours, perhaps nothing yet.</summary>
    public ShownStream StreamOf(StreamHeader header)
    {
        ArgumentNullException.ThrowIfNull(header);
        if (!_shown.TryGetValue(header.Incarnation, out ShownStream? stream))
        {
            stream = new ShownStream(header);
            _shown.Add(header.Incarnation, stream);
        }

        return stream;
    }

    /// <summary>P6: what lives may have changed. All that are connected are asked at the next tick.</summary>
    public void AskAgain()
    {
        _answered = WitnessSet.Empty;
        _highest = Highest;
        ShownStream? certified = Certified;
        _shown.Clear();
        if (certified is { Certificate: { } target })
        {
            StreamOf(certified.Header).Add(target);
        }

        _retries = NewRetries();
    }

    /// <summary>The committee has changed, and no connection is open. The new members must answer unless enough did.</summary>
    public void OnCommittee(Committee next)
    {
        ArgumentNullException.ThrowIfNull(next);
        (_answered, _connected, _committee) = (IsAnswered ? next.Set : WitnessSet.Empty, WitnessSet.Empty, next);
        _retries = NewRetries();
        _highest = Highest;
        foreach (ShownStream stream in _shown.Values)
        {
            stream.ForgetWitnesses();
        }
    }

    private BackOff[] NewRetries() => [.. Enumerable.Repeat(new BackOff(_timeouts.ResendFirstTicks, _timeouts.ResendMaxTicks), _committee.IndexEnd)];
}
