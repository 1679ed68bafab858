namespace Bft.Node.Tests.Store;

public sealed class IndexRowsTests
{
    [Theory]
    [InlineData(2)]
    [InlineData(7)]
    [InlineData(64)]
    [InlineData(512)]
    public void S2_rows_in_pages_behave_like_a_plain_list_and_older_versions_stay_as_they_were(int pageRows)
    {
        Random lot = new(pageRows);
        IndexRows<StoredSlot> rows = new();
        List<StoredSlot> plain = [];
        for (int step = 0; step < 300; step++)
        {
            IndexRows<StoredSlot> older = rows;
            StoredSlot[] before = [.. plain];
            int at = lot.Next(plain.Count + 1);
            switch (lot.Next(7))
            {
                case 0:
                    rows = rows.Without(at / 4);
                    plain.RemoveRange(0, at / 4);
                    break;
                case 1:
                    int removed = lot.Next(Math.Min(plain.Count - at, 3 * pageRows) + 1);
                    plain.RemoveRange(at, removed);
                    plain.Insert(at, AnyRow(lot));
                    rows = rows.Spliced(at, removed, plain[at]);
                    break;
                case 2:
                    Dictionary<long, StoredSlot> changes = [];
                    foreach (int row in Enumerable.Range(0, plain.Count).Where(_ => lot.Next(2 * pageRows) == 0))
                    {
                        changes[row] = plain[row] = AnyRow(lot);
                    }

                    rows = rows.With(changes);
                    break;
                case 3 or 4:
                    foreach (IndexRows<StoredSlot>.PlacedPage placed in rows.Pages)
                    {
                        placed.Page.MustMove = lot.Next(4) == 0;
                    }

                    rows = rows.Paged(pageRows);
                    Assert.InRange(rows.Count - rows.TailStart, 0, Math.Max(1, pageRows / 32));
                    Assert.DoesNotContain(rows.Pages, placed => placed.Page.MustMove);
                    break;
                default:
                    for (int more = lot.Next(2) == 0 ? lot.Next(5) : lot.Next(2 * pageRows); more > 0; more--)
                    {
                        plain.Add(AnyRow(lot));
                        rows.Add(plain[^1]);
                    }

                    break;
            }

            Assert.Equal(plain, All(rows));
            Assert.Equal(before, All(older).Take(before.Length));
            int from = lot.Next(plain.Count + 1);
            int end = lot.Next(from, plain.Count + 1);
            Assert.Equal(plain[from..end].Sum(row => (long)row.BodyLength), rows.Lengths(from, end));
            long[] segments = [lot.Next(1, 20), lot.Next(20, 40)];
            Assert.Equal(
                plain.Index().Where(one => segments.Contains(one.Item.Segment)).Select(one => ((long)one.Index, one.Item)), rows.In(segments));
        }
    }

    [Fact]
    public void S2_the_rows_of_a_slow_stream_are_written_only_a_few_times_and_end_in_long_pages()
    {
        IndexRows<StoredSlot> rows = new();
        HashSet<IndexPage> written = [];
        for (int row = 0; row < 5000; row++)
        {
            rows.Add(new StoredSlot(1, (uint)row, 0, 100, 0));
            rows = rows.Paged(pageRows: 512);
            written.UnionWith(rows.Pages.Select(placed => placed.Page));
        }

        Assert.InRange(written.Sum(page => page.Rows), 5000, 4 * 5000);
        Assert.InRange(rows.Pages.Count, 5000 / 512, (5000 / 512) + 5);
    }

    private static StoredSlot AnyRow(Random lot) => new(lot.Next(1, 40), (uint)lot.Next(), 0, lot.Next(1000), 0);

    private static StoredSlot[] All(IndexRows<StoredSlot> rows) => [.. Enumerable.Range(0, (int)rows.Count).Select(row => rows[row])];
}
