using System.Globalization;
using Bft.Bench.Planning;
using Bft.Cli;
using Spectre.Console;
using static Bft.Bench.Commands.PlanOutput;

namespace Bft.Bench.Commands;

/// <summary>Shows the object storage of a plan, and what stays on each witness's machine.</summary>
internal sealed class StorageView(Session session)
{
    private static readonly string[] Units = ["B", "kB", "MB", "GB", "TB", "PB"];

    private readonly PlanOutput _output = new(session);

    public void Show(Plan plan, Tiering tiering, StoragePrices prices)
    {
        StoragePlan storage = StoragePlan.Of(plan, tiering);
        Write("witness", storage.PerWitness, prices);
        Write("cluster", storage.PerCluster, prices);
        Write(storage);
        ShowUse(storage.PerWitness, storage.PerCluster, prices);
        ShowMachine(storage);
        ShowNotes(plan, storage, prices);
    }

    private void ShowUse(StorageUse one, StorageUse all, StoragePrices prices)
    {
        Table table = NewTable("object storage, 30 days", "each witness", "cluster");
        Amount("stored", use => Bytes(use.StoredBytes));
        Amount("read", use => Bytes(use.ReadBytes));
        Amount("PUT requests", use => Count(use.Puts));
        Amount("LIST requests", use => Count(use.Lists));
        Amount("GET requests", use => Count(use.Gets));
        Amount("HEAD requests", use => Count(use.Heads));
        Amount("DELETE requests", use => Count(use.Deletes));
        Cost("cost of storing", bill => bill.Storage);
        Cost("cost of reading", bill => bill.Egress);
        Cost("cost of PUT and LIST", bill => bill.Put);
        Cost("cost of GET and HEAD", bill => bill.Get);
        Cost("cost of DELETE", bill => bill.Delete);
        Cost("total cost", bill => bill.Total);
        _output.Show(table);

        void Amount(string name, Func<StorageUse, string> text) => table.AddRow(name, text(one), text(all));

        void Cost(string name, Func<StorageBill, double?> part)
        {
            if (part(prices.BillFor(one)) is not null)
            {
                Amount(name, use => string.Create(CultureInfo.InvariantCulture, $"{part(prices.BillFor(use)):N2}"));
            }
        }
    }

    private void ShowMachine(StoragePlan storage)
    {
        Table table = NewTable("each witness's machine", "needs");
        table.AddRow("disk, newest segments and index", Bytes(storage.DiskBytes));
        table.AddRow($"disk, store down for {Time(storage.Tiering.Outage)}", Bytes(storage.OutageDiskBytes));
        table.AddRow("memory for the index", Bytes(storage.IndexMemoryBytes));
        _output.Show(table);
    }

    private void ShowNotes(Plan plan, StoragePlan storage, StoragePrices prices)
    {
        session.Say("These figures are modelled, for a history that has reached its full size.");
        if (!plan.Fits)
        {
            session.Answer($"The figures are for one cluster at its capacity of {Text(plan.Capacity)} messages/s.");
        }

        session.Say($"The index is that of {Text(storage.BatchesPerSecond)} batches/s. Fewer, larger batches need less.");
        session.Say($"Without retainHistoryAge, its two copies each grow by {Bytes(storage.IndexBytesPerMonth)} in 30 days.");
        session.Say(storage.Tiering.IsScrubbed
            ? $"The scrub reads every object once in 30 days, which is {Bytes(storage.ScrubBytesPerSecond)}/s."
            : "The scrub is off, so damage to an object is found only when it is read.");
        string[] missing = StorageOptions.MissingPrices(session);
        if (prices.BillFor(storage.PerWitness).Total is null)
        {
            session.Say("To see costs, give your provider's prices with the --price options in --help.");
        }
        else if (missing.Length > 0)
        {
            session.Answer($"The total lacks {string.Join(", ", missing)}.");
        }
    }

    private void Write(string scope, StorageUse use, StoragePrices prices)
    {
        StorageBill bill = prices.BillFor(use);
        session.Event(new ObjectStorageEvent(
            For: scope,
            StoredBytes: use.StoredBytes,
            ReadBytesPerMonth: use.ReadBytes,
            PutsPerMonth: use.Puts,
            ListsPerMonth: use.Lists,
            GetsPerMonth: use.Gets,
            HeadsPerMonth: use.Heads,
            DeletesPerMonth: use.Deletes,
            StorageCostPerMonth: bill.Storage,
            EgressCostPerMonth: bill.Egress,
            PutCostPerMonth: bill.Put,
            GetCostPerMonth: bill.Get,
            DeleteCostPerMonth: bill.Delete,
            CostPerMonth: bill.Total));
    }

    private void Write(StoragePlan storage) => session.Event(new TieringEvent(
        LocalBytes: storage.Tiering.LocalBytes,
        SegmentBytes: storage.SegmentBytes,
        Objects: storage.Objects,
        BatchesPerSecond: storage.BatchesPerSecond,
        IndexMemoryBytes: storage.IndexMemoryBytes,
        IndexBytesPerMonth: storage.IndexBytesPerMonth,
        DiskBytes: storage.DiskBytes,
        OutageSeconds: storage.Tiering.Outage.TotalSeconds,
        OutageDiskBytes: storage.OutageDiskBytes,
        ScrubBytesPerSecond: storage.ScrubBytesPerSecond));

    private static string Bytes(double bytes)
    {
        int unit = 0;
        for (; bytes >= 1000 && unit < Units.Length - 1; unit++)
        {
            bytes /= 1000;
        }

        return $"{(unit == 0 ? Count(bytes) : Text(bytes))} {Units[unit]}";
    }

    private static string Time(TimeSpan time) => time.TotalHours >= 1
        ? string.Create(CultureInfo.InvariantCulture, $"{time.TotalHours:#,0.##} h")
        : string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:#,0.###} s");
}
