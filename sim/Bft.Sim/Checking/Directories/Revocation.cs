using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// D6, E13: a batch that a client signs after its removal is complete gets no certificate, and neither does one in a
/// stream whose closing is complete (X1). The checker also tests each reason for that, because a certificate takes
/// several mistakes at once. D11: a witness serves a topic only with the changes that were complete before it had any of it.
/// </summary>
internal sealed class Revocation : Checker
{
    private readonly List<(PublicKey Key, int Admin)> _retired = [];
    private readonly List<(SeenRecord Record, int Admin)> _closings = [];
    private readonly Dictionary<BatchRef, int[]> _late = []; // with the admins that had removed the signer or closed the stream
    private readonly HashSet<int> _formerAdmins = [];
    private readonly HashSet<(int Witness, BatchRef Batch)> _acked = [];
    private readonly Dictionary<int, int> _dueAtStart = []; // the number of complete changes
    private readonly Dictionary<(int Witness, Topic Topic), int> _dueInTopic = []; // the same

    public override string Name => "revocation";

    public override bool HoldsBeyondModel => false;

    /// <summary>D2: the removals of this admin stop counting.</summary>
    public override void OnAdminRemoved(int admin) => _formerAdmins.Add(admin);

    public override void OnChangeComplete(int admin, Slot change)
    {
        _retired.AddRange(Facts.Changes.Records.Where(record => record.Slot == change && record.Kind == SeenRecord.Retired)
            .Select(record => (record.Key, admin)));
        _closings.AddRange(Facts.Changes.Records.Where(record => record.Slot == change && record.Kind == SeenRecord.Closing)
            .Select(record => (record, admin)));
        Membership members = Facts.MembersFor(admin);
        int applied = members.Members.Count(member => !Facts.IsCorrect(member) || HasRead(member, change));
        if (applied < members.Responsive)
        {
            Fail($"The command of {NameOf(admin)} returned when at most {applied} witnesses had applied it (D6).", admin);
        }
    }

    /// <summary>X1: a purge may come at any time once it is signed, so nothing more may be certified in its streams.</summary>
    public override void OnCommandEnded(CommandStory command)
    {
        foreach (SeenRecord purge in Facts.Changes.Records.Where(one => one.Kind == SeenRecord.Purge && command.Published.Contains(one.Slot)))
        {
            if (Facts.Changes.HighestClosingOf(purge.Name) < purge.Version)
            {
                Fail($"A quorum has consented to a purge of '{purge.Name}' whose streams were not closed (X1).", command.Admin);
            }

            if (command.ClosesStreams)
            {
                _closings.Add((purge, command.Admin));
            }
        }
    }

    public override void OnTenantSigned(int tenant, VerifiedBatch batch)
    {
        int[] admins = [.. _retired.Where(one => one.Key == batch.Statement.Statement.Header.Publisher).Select(one => one.Admin)];
#if PLANTED
        admins = Planted.Is("canary-revocation") ? [tenant] : admins;
#endif
        if (admins.Length > 0)
        {
            Facts.Probe("removed client publishes (D6)", tenant);
        }

        StreamHeader stream = batch.Statement.Statement.Header;
        _late[batch.Reference] = [.. admins, .. _closings
            .Where(one => one.Record.Name == stream.Topic.Name && one.Record.Version >= stream.Incarnation.Counter)
            .Select(one => one.Admin)];
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (Facts.Organisations.Count == 0 || !Facts.IsCorrect(witness))
        {
            return;
        }

        if (RecordLog.AckedBy(record) is { } batch)
        {
            _acked.Add((witness, batch.Reference));
            OnAck(witness, batch);
        }
        else if (record is TakenOverRecord { Epoch.Value: var epoch } && Facts.Changes.Rules[witness].Organisations.Count > 0)
        {
            foreach ((Slot slot, int admin, uint then) in Facts.Changes.Completed)
            {
                if (then < epoch && !_formerAdmins.Contains(admin) && !HasRead(witness, slot))
                {
                    Fail($"{NameOf(witness)} finishes its take-over without the complete change in {slot} (E13).", witness);
                }
            }
        }
    }

    public override void OnReplayed(int witness, ulong mark, bool isDiskLost) => _dueAtStart[witness] = Facts.Changes.Completed.Count;

    public override void OnStored(int witness, StoredTip tip) => _dueInTopic.TryAdd((witness, tip.Header.Topic), Facts.Changes.Completed.Count);

    public override void OnServed(int witness, int client, ChannelKind channel, IFrame frame)
    {
        if (frame is BodyFrame served && Facts.Changes.Completed.Count > 0 && Facts.Sightings.AnyOf(served.Slot.Stream) is { } stream)
        {
            OnServing(witness, stream.Topic);
        }

        if (frame is BodyFrame body && Facts.KeyOfClient(client) is var key && Facts.IsTenant(key)
            && Facts.Sightings.AnyOf(body.Slot.Stream) is { Topic: var topic }
            && !Facts.Changes.Rules[witness].RightOf(key, topic).MayRead)
        {
            Fail($"{NameOf(witness)} served '{topic}' to {NameOf(client)} against its own directory (D6).", witness, client);
        }
    }

    /// <summary>D11: a witness serves a topic, or would do so if a reader asked.</summary>
    public void OnServing(int witness, Topic topic)
    {
        if (topic.Name == "$bft/directory" || Facts.Changes.Rules[witness].Organisations.Count == 0)
        {
            return;
        }

        int due = Math.Max(_dueAtStart.GetValueOrDefault(witness), _dueInTopic.GetValueOrDefault((witness, topic)));
        foreach ((Slot slot, int admin, _) in Facts.Changes.Completed.Take(due))
        {
            if (!_formerAdmins.Contains(admin) && !HasRead(witness, slot))
            {
                Fail($"{NameOf(witness)} serves '{topic}' without the complete change in {slot} (D11).", witness);
            }
        }
    }

    private void OnAck(int witness, VerifiedStatement batch)
    {
        Membership members = Facts.MembersFor(witness);
        if (_late.GetValueOrDefault(batch.Reference)?.All(_formerAdmins.Contains) == false && members.Quorum
            <= members.Members.Count(member => !Facts.IsCorrect(member) || _acked.Contains((member, batch.Reference))))
        {
            Fail($"{batch.Reference} can be certified, although it was signed after a removal, closing or purge (D6, X1).", witness);
        }
        else if (Facts.Changes.Refuses(witness, batch.Statement.Header) || Facts.Changes.IsClosedAt(witness, batch.Statement.Header))
        {
            Fail($"{NameOf(witness)} acked {batch.Reference} against its own directory (D6).", witness);
        }
    }

    private bool HasRead(int witness, Slot change) => Facts.Changes.Rules.GetValueOrDefault(witness)?.HasRead(change) == true;
}
