using Bft.Node;

namespace Bft.Sim;

/// <summary>M1, M2: witnesses delete exactly the mail that is read or expired, no open dead letter, and take no flood of mail.</summary>
/// <param name="sender">Knows how much of a stream is stored.</param>
/// <param name="lasting">Mail without an expiry, of which the recipient reports.</param>
/// <param name="expiring">Mail of which it never reports.</param>
/// <param name="letters">Dead letters that nobody handles.</param>
internal sealed class KeptMail(Correspondent sender, Branch lasting, Branch expiring, Branch letters) : Checker
{
    /// <summary>Witnesses measure from time to time, and each by what it stores, so a few batches can pass the bound.</summary>
    private const int LateBatches = 8;

    private readonly List<long> _expiries = [];

    public override string Name => "until-done";

    /// <summary>The recipient has said that it has handled so many lasting messages.</summary>
    public int Reported { get; set; }

    public override bool IsSettled => Witnesses.All(witness => FloorOf(witness, lasting) == lasting.Batches.Count
        && FloorOf(witness, expiring) == expiring.Batches.Count);

    private IEnumerable<int> Witnesses => Enumerable.Range(0, Facts.Plan.AllWitnesses).Where(Facts.IsInCore);

    /// <summary>The next expiring message is signed now.</summary>
    public void OnExpiring(int lifetimeMs) => _expiries.Add(Facts.Now + (lifetimeMs * 1_000_000L));

    public override void OnClock(int witness, long milliseconds)
    {
        if (!Facts.IsCorrect(witness))
        {
            return;
        }

        if (FloorOf(witness, lasting) > Reported || FloorOf(witness, letters) > 0)
        {
            Fail($"{NameOf(witness)} has deleted mail or a dead letter that nobody has handled (M1).", witness);
        }
        else if (_expiries.Take(FloorOf(witness, expiring)).Any(expiry => expiry > Facts.Now))
        {
            Fail($"{NameOf(witness)} has deleted unread mail before its expiry (M1).", witness);
        }

        int unread = lasting.Batches.Take(sender.StoredOf(lasting) - LateBatches).Skip(Reported).Sum(batch => batch.Body.Length);
        if (unread > Correspondence.UnreadBytesMax)
        {
            Fail($"One sender has more than {unread} bytes of unread mail in a mailbox (M2).", witness);
        }
    }

    public override void OnEnd()
    {
        if (!IsSettled)
        {
            Fail("Mail was refused although the mailbox was read, or was kept although it was read or had expired (M1, M2).");
        }
    }

    private int FloorOf(int witness, Branch stream) =>
        Facts.ContentsOf(witness) is { } contents && contents.Store.TryFind(stream.Header.Id, out StreamLog? log) ? (int)log.Floor.Value : 0;
}
