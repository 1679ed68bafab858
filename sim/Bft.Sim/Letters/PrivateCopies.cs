using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>M3: no correct witness shows the copy of a private job to an outsider, and every reader gets all that it may read.</summary>
/// <param name="insider">May read all jobs.</param>
/// <param name="outsider">May read the topics of the copies, but not that of the private jobs.</param>
internal sealed class PrivateCopies(LetterReader insider, LetterReader outsider) : Checker
{
    public override string Name => "access-control";

    /// <summary>The slots of all dead letters.</summary>
    public HashSet<Slot> Letters { get; } = [];

    /// <summary>The slots of the dead letters and parked copies of private jobs, and of a gateway's state (G8).</summary>
    public HashSet<Slot> Private { get; } = [];

    public override bool IsSettled => insider.Read.IsSupersetOf(Letters)
        && Letters.All(letter => outsider.Read.Contains(letter) || (Private.Contains(letter) && outsider.Withheld.Contains(letter)));

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is BodyFrame { Body.IsEmpty: false } body && Private.Contains(body.Slot) && Facts.IsWitness(from) && Facts.IsCorrect(from)
            && Facts.IdentityOf(to) == outsider.Identity)
        {
            Fail($"{NameOf(from)} showed {NameOf(to)} the copy of a message that it may not read (M3, G8).", from, to);
        }
    }

    public override void OnEnd()
    {
        if (!IsSettled)
        {
            Fail("A reader has not got a dead letter whose job it may read (M3).", insider.Id, outsider.Id);
        }
    }
}
