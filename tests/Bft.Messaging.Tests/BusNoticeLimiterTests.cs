using Bft.Protocol.Model;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Messaging.Tests;

public sealed class BusNoticeLimiterTests
{
    [Fact]
    public void A_flood_shows_ten_notices_a_minute_and_its_totals_and_hides_no_other_kind()
    {
        List<string> lines = [];
        FakeTimeProvider time = new();
        using (BusNoticeLimiter limiter = new(notice => lines.Add(notice.Description), time))
        {
            Flood(limiter, BusNoticeKind.Expired, 1000);
            Flood(limiter, BusNoticeKind.Duplicate, 1);
            time.Advance(TimeSpan.FromMinutes(1));
            time.Advance(TimeSpan.FromMinutes(1));
            Flood(limiter, BusNoticeKind.Expired, 12);
        }

        string[] ten = [.. Enumerable.Repeat("Expired", 10)];
        Assert.Equal(
            [
                .. ten, "Duplicate", "Notices of the kind Expired: 1000 in all, and 990 more were not shown. The last: Expired",
                .. ten, "Notices of the kind Expired: 1012 in all, and 2 more were not shown. The last: Expired",
            ],
            lines);
    }

    private static void Flood(BusNoticeLimiter limiter, BusNoticeKind kind, int count)
    {
        for (int i = 0; i < count; i++)
        {
            limiter.OnNotice(new BusNotice(kind, new Topic("t"), null, kind.ToString()));
        }
    }
}
