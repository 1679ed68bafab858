using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Publishing;

/// <summary>What goes to which witness, and when again: batches until they are certified (P3), certificates until n − f witnesses show them (P5).</summary>
internal sealed class WitnessLinks(Committee committee, PublisherTimeouts timeouts, SendWindow window)
{
    private readonly WitnessLink[] _links = [.. committee.Members.Select(witness => new WitnessLink(witness, timeouts))];
    private readonly HandOverQueue _handOvers = new(committee, timeouts.HandOverTicks);
    private bool _isSilent;

    /// <summary>The highest slot that f + 1 witnesses show, so that a correct one stores it.</summary>
    public Sequence? Stored => committee.HighestOfCorrect([.. _links.Select(link => link.Tip)]);

    /// <summary>n − f witnesses show all that is certified.</summary>
    public bool IsAllShown => _handOvers.IsEmpty;

    public Sequence? TipOf(WitnessIndex witness) => LinkOf(witness).Tip;

    /// <summary>P6: a stream that ended with a lost journal would only help to prove that its own publisher is faulty.</summary>
    public void Silence() => _isSilent = true;

    /// <summary>E9: returns links to the next committee, which is handed the certificates that still wait.</summary>
    public WitnessLinks For(Committee next, long now)
    {
        WitnessLinks links = new(next, timeouts, window) { _isSilent = _isSilent };
        foreach (VerifiedCertificate certificate in _handOvers.Certificates)
        {
            links.OnCertificate(certificate, now);
        }

        return links;
    }

    /// <summary>All that the witness has not acked leaves at once.</summary>
    public void OnConnected(WitnessIndex witness, long now, PublisherEffects effects)
    {
        WitnessLink link = LinkOf(witness);
        link.OnConnected(now);
        foreach (SentBatch sent in window.Batches)
        {
            Send(sent, link, effects);
        }
    }

    public void OnDisconnected(WitnessIndex witness) => LinkOf(witness).IsConnected = false;

    public void OnAck(WitnessIndex witness, SentBatch sent, long now, PublisherEffects effects)
    {
        WitnessLink link = LinkOf(witness);
        link.OnAck(sent, now);
        if (link.IsConnected && link.NoRoomFrom <= sent.Batch.Sequence)
        {
            link.NoRoomFrom = null;
            OnConnected(witness, now, effects);
        }
    }

    public void OnNoRoom(WitnessIndex witness, Sequence refused, long now) => LinkOf(witness).OnNoRoom(refused, now);

    public void OnTip(WitnessIndex witness, Sequence tip, long now)
    {
        LinkOf(witness).OnTip(tip, now);
        _handOvers.OnTips(_links);
    }

    public void OnCertificate(VerifiedCertificate certificate, long now) => _handOvers.Add(certificate, now);

    public void OnTick(long now, PublisherEffects effects)
    {
        foreach (WitnessLink link in _links)
        {
            Resend(link, now, effects);
            HandOver(link, now, effects);
        }
    }

    /// <summary>Sends a batch to all that are connected.</summary>
    public void Send(SentBatch sent, PublisherEffects effects)
    {
        foreach (WitnessLink link in _links)
        {
            if (link.IsConnected)
            {
                Send(sent, link, effects);
            }
        }
    }

    /// <summary>P5: where nothing else is on its way, witnesses have it from here before they are through with each other's acks. What gets lost is handed over again later.</summary>
    public void HandOverAtOnce(VerifiedCertificate certificate, PublisherEffects effects)
    {
#if PLANTED
        if (Crypto.Planted.Is("certificate-not-passed-on"))
        {
            return;
        }
#endif
        foreach (WitnessLink link in _links)
        {
            if (!_isSilent && link.IsConnected && (link.Tip is not { } tip || tip < certificate.Batch.Sequence))
            {
                effects.HandOvers.Add(new CertificateHandOver(link.Witness, certificate));
            }
        }
    }

    private WitnessLink LinkOf(WitnessIndex witness) => _links[committee.Members.IndexOf(witness)];

    private void Send(SentBatch sent, WitnessLink link, PublisherEffects effects)
    {
        if (!_isSilent && sent.IsOwedTo(link.Witness))
        {
            effects.Sends.Add(new BatchSend(link.Witness, sent.Batch));
        }
    }

    private void Resend(WitnessLink link, long now, PublisherEffects effects)
    {
        if (!link.IsResendDue(now))
        {
            return;
        }

        int before = effects.Sends.Count;
        foreach (SentBatch sent in window.Batches)
        {
            // What was sent just now may still be on its way.
            if (sent.DurableAt + link.TimeoutTicks <= now)
            {
                Send(sent, link, effects);
            }

            // S5: one batch is enough to learn whether there is room again.
            if (link.NoRoomFrom is not null && effects.Sends.Count > before)
            {
                break;
            }
        }

        if (effects.Sends.Count > before)
        {
            link.OnResent(now);
        }
    }

    private void HandOver(WitnessLink link, long now, PublisherEffects effects)
    {
#if PLANTED
        if (Crypto.Planted.Is("certificate-not-passed-on"))
        {
            return;
        }
#endif
        if (_handOvers.IsEmpty || !link.IsHandOverDue(now) || _isSilent)
        {
            return;
        }

        int before = effects.HandOvers.Count;
        foreach (VerifiedCertificate certificate in _handOvers.DueTo(link, now))
        {
            effects.HandOvers.Add(new CertificateHandOver(link.Witness, certificate));
        }

        if (effects.HandOvers.Count > before)
        {
            link.OnHandedOver(now);
        }
    }
}
