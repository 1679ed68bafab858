using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>
/// D1 to D4: each party's rules are those that follow from the certified changes that it has read. In the end every
/// command has returned, and every witness of the core has read all that any of them stores.
/// </summary>
internal sealed class SameRules : Checker
{
    public override string Name => "same-rules";

    public override bool HoldsBeyondModel => false;

    public override bool IsSettled => Facts.AreCommandsDone && !Unread().Any();

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (record is CertificateRecord stored && Facts.Changes.Batches.Count > 0)
        {
            Facts.Changes.OnRecorded(witness, stored.Certificate.Batch.Slot);
            if (Facts.Changes.Records.Exists(one => one.Slot == stored.Certificate.Batch.Slot
                && !Facts.Organisations.Any(owner => owner.Admins.Contains(one.Signer))))
            {
                Facts.Probe("stranger's change stored (D2)", witness);
            }

            if (Facts.Changes.Records.Find(one => one.Slot == stored.Certificate.Batch.Slot && IsForeign(one)) is { } foreign)
            {
                Fail($"{NameOf(witness)} stores an admin's record for '{foreign.Name}', which closes another's entry (D7).", witness);
            }
        }
    }

    public override void OnChangeComplete(int admin, Slot change) =>
        Facts.Changes.Completed.Add((change, admin, Facts.EpochOf(admin)));

    public override void OnRules(int party, AppliedRules applied)
    {
        OwnRules rules = Facts.Changes.Rules[party] =
            new OwnRules(applied.Organisations, applied.Tips, Facts.Changes.Records, applied.VoidTips, applied.Restores);
        foreach (Slot tip in applied.Tips.Where(tip => !Facts.Changes.IsCertified(tip)))
        {
            Fail($"{NameOf(party)} has applied the change in {tip}, which is not certified (D6).", party);
        }

        if (!rules.Names.SetEquals(applied.Names))
        {
            Fail($"{NameOf(party)} would not name the author of a proof by all names that its key was given (D4).", party);
        }

        foreach (Right right in applied.Rights)
        {
            Right due = rules.RightOf(right.Key, right.Topic);
#if PLANTED
            due = Crypto.Planted.Is("canary-same-rules") ? due with { Name = null } : due;
#endif
            if (right != due)
            {
                Fail($"{NameOf(party)} takes the key {right.Key.ToString()[..8]} in '{right.Topic}' for {Text(right)}, "
                    + $"but the changes that it has read make it {Text(due)} (D1 to D4, B8).", party);
            }
        }
    }

    public override void OnEnd()
    {
        foreach ((int witness, Slot slot) in Unread())
        {
            Fail($"{NameOf(witness)} has never applied the change in {slot} (D6).", witness);
        }

        if (!Facts.AreCommandsDone)
        {
            Fail("The command of a correct admin has never returned (D6).");
        }
    }

    private static string Text(Right right) =>
        $"{right.Name ?? "nobody"} (publish: {right.MayPublish}, read: {right.MayRead})";

    private bool IsForeign(SeenRecord record) => record.Kind % SeenRecord.Removed is SeenRecord.Client or SeenRecord.Topic
        && Facts.Organisations.Any(owner => owner.Admins.Contains(record.Signer) && !OwnRules.Counts(record, owner));

    private IEnumerable<(int Witness, Slot Slot)> Unread()
    {
        IEnumerable<int> core = Enumerable.Range(0, Facts.Plan.AllWitnesses).Where(Facts.IsInCore);
        bool Lacks(int witness, VerifiedBatch batch) => Facts.Changes.Rules.GetValueOrDefault(witness) is not { } rules
            || (rules.IsAdmin(batch.Statement.Statement.Header.Publisher) && !rules.HasRead(batch.Reference.Slot));
        return Facts.Changes.Batches
            .Where(batch => core.Any(witness => Facts.StoredTip(witness, batch.Reference.Stream)?.Sequence >= batch.Sequence))
            .SelectMany(batch => core.Where(witness => Lacks(witness, batch)).Select(witness => (witness, batch.Reference.Slot)));
    }
}
