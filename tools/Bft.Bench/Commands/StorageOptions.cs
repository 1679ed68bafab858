using System.CommandLine;
using Bft.Bench.Planning;
using Bft.Cli;
using Bft.Protocol.Model;

namespace Bft.Bench.Commands;

/// <summary>The options with which `bft plan` plans object storage.</summary>
internal static class StorageOptions
{
    private const long BytesMax = 1_000_000_000_000_000_000;
    private const string BytesMaxText = "1000000TB";

    private static readonly Option<long?> LocalBytes = Size(
        "--local-bytes",
        StoragePlan.LocalBytesMin,
        "Also plan object storage, with this much of the newest history on each witness's own disk. "
            + "It needs a retention.");

    private static readonly Option<long?> ReadBack = Size(
        "--read-back",
        0,
        "How much old history all subscribers together read from the store in a month. The default is 0.");

    private static readonly Option<TimeSpan?> Outage = Options.Time(
        "--outage", "How long an outage of the store the local disk must bridge, such as 12h. The default is 1d.");

    private static readonly Option<int?> Scrub = new("--scrub")
    {
        HelpName = "MIB",
        Description = "The witnesses' --scrub. With 0 the scrub is off. Otherwise it reads every object once a month.",
    };

    private static readonly Option<double?> StoragePrice =
        BytePrice("--price-storage", "The price of storing a GB for a month.");

    private static readonly Option<double?> PutPrice = RequestPrice("--price-put", "PUT or LIST");
    private static readonly Option<double?> GetPrice = RequestPrice("--price-get", "GET or HEAD");
    private static readonly Option<double?> DeletePrice = RequestPrice("--price-delete", "DELETE");

    private static readonly Option<double?> EgressPrice =
        BytePrice("--price-egress", "The price of reading a GB from the store.");

    private static readonly Option[] Prices = [StoragePrice, PutPrice, GetPrice, DeletePrice, EgressPrice];

    public static void AddTo(Command command)
    {
        Options.Demand(Scrub, value => value is null or >= 0, "--scrub must not be negative.");
        command.Add(LocalBytes);
        foreach (Option option in (Option[])[ReadBack, Outage, Scrub, .. Prices])
        {
            command.Add(option);
            Options.Demand(
                command,
                result => result.GetResult(option) is null || result.GetResult(LocalBytes) is not null,
                $"{option.Name} is for object storage. Add --local-bytes, such as --local-bytes 100GiB.");
        }
    }

    /// <summary>Returns null if the user did not ask for object storage.</summary>
    /// <exception cref="CommandException">The deployment has no retention.</exception>
    public static Tiering? TieringOf(Session session, Deployment deployment)
    {
        if (session.Get(LocalBytes) is not { } local)
        {
            return null;
        }

        if (deployment is { RetainAge: null, RetainBytes: null })
        {
            throw new CommandException(
                ExitCode.Usage,
                "--local-bytes needs to know how long history is kept. Add --retention, such as --retention 7y. "
                    + "If you keep everything, give the time that you plan for.");
        }

        Tiering tiering = new(local) { ReadBackBytes = session.Get(ReadBack) ?? 0, IsScrubbed = session.Get(Scrub) != 0 };
        return session.Get(Outage) is { } outage ? tiering with { Outage = outage } : tiering;
    }

    public static StoragePrices PricesOf(Session session) => new()
    {
        Storage = session.Get(StoragePrice),
        Put = session.Get(PutPrice),
        Get = session.Get(GetPrice),
        Delete = session.Get(DeletePrice),
        Egress = session.Get(EgressPrice),
    };

    /// <summary>The names of the price options that the user did not give.</summary>
    public static string[] MissingPrices(Session session) =>
        [.. Prices.Where(price => !session.Has(price)).Select(price => price.Name)];

    private static Option<long?> Size(string name, long min, string description) => Parsed(
        name,
        "BYTES",
        description,
        text => NumberOptions.Bytes(text) is { } bytes && bytes >= min && bytes <= BytesMax ? bytes : (long?)null,
        $"a valid size. Write a size from {(min > 0 ? $"{min >> 20}MiB" : "0")} to {BytesMaxText}, "
            + "such as 500GB or 2TiB.");

    private static Option<double?> BytePrice(string name, string description) => Price(
        name,
        $"{description} Another unit may follow, as in 0.02/GiB.",
        PriceText.PerByte,
        "0.02 for a GB, 0.02/GiB or 20/TB");

    private static Option<double?> RequestPrice(string name, string requests) => Price(
        name,
        $"The price of 1,000 {requests} requests. Another count may follow, as in 5/1000000.",
        PriceText.PerRequest,
        "0.005 for 1,000 requests, or 5/1000000");

    private static Option<double?> Price(string name, string description, Func<string, double?> read, string examples) =>
        Parsed(
            name,
            "PRICE",
            description,
            read,
            FormattableString.Invariant($"a valid price. Write a number from 0 to {PriceText.Max:0} ")
                + $"without a currency or a comma, such as {examples}.");

    private static Option<T?> Parsed<T>(
        string name, string helpName, string description, Func<string, T?> read, string expected)
        where T : struct => new(name)
        {
            HelpName = helpName,
            Description = description,
            CustomParser = result =>
            {
                string text = result.Tokens[0].Value;
                T? value = read(text);
                Options.Demand(
                    value is not null, $"{name}: '{PlainText.Escape(text)}' is not {expected}", result.AddError);
                return value;
            },
        };
}
