using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Publishing;

/// <summary>What one witness says of a publisher's streams in a topic. No signature was checked.</summary>
/// <param name="Releases">The releases that it would grant.</param>
/// <param name="InUse">The highest incarnation that another open call uses.</param>
internal sealed record ReleaseOffer(IReadOnlyList<Release> Releases, Incarnation? InUse);

/// <summary>P9: chooses the release that a new run claims next.</summary>
/// <param name="size">The committee's size.</param>
/// <param name="spareStreams">How many released streams of one day must lie unused before a lower one is taken.</param>
/// <param name="isValid">Checks a release's epoch, stream and signature.</param>
/// <param name="random">Gives random bits.</param>
internal sealed class ReleaseOffers(CommitteeSize size, int spareStreams, Predicate<Release> isValid, Func<ulong> random)
{
    private const int AttemptsMax = 12;
    private const ulong DayMs = 24 * 60 * 60 * 1000;

    private readonly SortedDictionary<int, ReleaseOffer> _offers = []; // bound: the latest of each witness
    private readonly List<Release> _tried = []; // bound: AttemptsMax
    private bool _overlapsOften;

    /// <summary>A stream that was in use at any time since this run began overlaps with it, so the highest is kept.</summary>
    public void Add(WitnessIndex witness, ReleaseOffer offer) => _offers[witness.Value] =
        _offers.GetValueOrDefault(witness.Value)?.InUse is { } before && !(offer.InUse > before) ? offer with { InUse = before } : offer;

    /// <summary>Returns null if the run must open a new incarnation.</summary>
    /// <param name="highest">The highest certified incarnation.</param>
    /// <param name="isOverlapping">Whether the run knows by itself that another one is open.</param>
    public Release? Next(Incarnation highest, bool isOverlapping)
    {
        isOverlapping |= _offers.Values.Count(offer => offer.InUse >= highest) >= size.OneCorrect;
#if PLANTED
        isOverlapping |= Crypto.Planted.Is("release-out-of-order");
#endif

        // A lower stream gives up the order after the higher ones, which a rolling update or a failover should keep.
        _overlapsOften |= isOverlapping && HasSpareStreams();
        while (_tried.Count < AttemptsMax && Candidates(highest) is { Length: > 0 } candidates)
        {
            // Runs one after another choose the same stream. Those that have collided spread out.
            Release chosen = candidates[_tried.Count == 0 ? 0 : (int)(random() % (ulong)candidates.Length)];
            if (isValid(chosen))
            {
                _tried.Add(chosen);
                return chosen;
            }

            foreach (int liar in _offers.Keys.Where(witness => _offers[witness].Releases.Contains(chosen)).ToArray())
            {
                _offers.Remove(liar);
            }
        }

        return null;
    }

    /// <summary>An incarnation's counter is the time at which it began.</summary>
    private bool HasSpareStreams()
    {
        ulong[] starts =
        [
            .. _offers.Values.SelectMany(offer => offer.Releases.Select(release => release.Incarnation).Distinct())
                .CountBy(incarnation => incarnation).Where(shown => shown.Value >= size.OneCorrect)
                .Select(shown => shown.Key.Counter).Order(),
        ];
        return starts.Zip(starts.Skip(spareStreams - 1)).Any(span => span.Second - span.First <= DayMs);
    }

    /// <summary>A lower release needs f + 1 offers, or a liar could use up the attempts with old ones.</summary>
    private Release[] Candidates(Incarnation highest) =>
    [
        .. _offers.Values.SelectMany(offer => offer.Releases.Distinct()).CountBy(release => release)
            .Where(shown => shown.Key.Incarnation >= highest || (_overlapsOften && shown.Value >= size.OneCorrect))
            .Select(shown => shown.Key)
            .Where(release => !_tried.Exists(tried => tried.Incarnation == release.Incarnation && tried.Number >= release.Number))
            .OrderByDescending(release => (release.Incarnation, release.Number))
            .DistinctBy(release => release.Incarnation),
    ];
}
