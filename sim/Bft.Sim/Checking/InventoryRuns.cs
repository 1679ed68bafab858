using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>E5: a member reads on in an inventory only while its pages come from one run of their sender.</summary>
/// <remarks>A batch is lost only if a restart drops it between two pages, which is too rare to wait for.</remarks>
internal sealed class InventoryRuns : Checker
{
    // The pages that a member was sent, by the cursor at which they let it go on.
    private readonly Dictionary<(int Peer, int Member, InventoryCursor Next), HashSet<(InventoryCursor From, ulong Run)>> _pages = [];

    public override string Name => "take-over";

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (frame is not CommitteeFrame sent || !CommitteeMessage.TryParse(Facts.Cluster, sent.Message.Span, out CommitteeMessage? message))
        {
            return;
        }

        if (message is InventoryPage { Next: { } next } page)
        {
            (int, int, InventoryCursor) key = (Facts.IdentityOf(from), to, page.From with { After = next.After, List = next.List });
            _pages.TryAdd(key, []);
            _pages[key].Add((page.From, page.Run.Value));
        }
        else if (message is InventoryRequest request && Facts.IsCorrect(from) && !IsStart(request.From)
            && !Before(request.From).Any(last => IsStart(last.From) || Before(last.From).Any(earlier => earlier.Run == last.Run)))
        {
            Fail($"{NameOf(from)} reads on after pages from two runs of {NameOf(to)} (E5).", from);
        }

        HashSet<(InventoryCursor From, ulong Run)> Before(InventoryCursor cursor) =>
            _pages.GetValueOrDefault((Facts.IdentityOf(to), from, cursor)) ?? [];
    }

    private static bool IsStart(InventoryCursor cursor) => cursor == new InventoryCursor(cursor.Epoch, cursor.Reading);
}
