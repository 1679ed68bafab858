namespace Bft.Bench.Features;

/// <summary>The messages of one run.</summary>
/// <param name="Line">The payload of each. It is a line of text, so that every interface can carry it.</param>
/// <param name="Count">How many there are.</param>
internal sealed record Messages(byte[] Line, int Count)
{
    public long Bytes => (long)Line.Length * Count;
}

/// <summary>Sets up what a run needs, which is not measured, and returns the run.</summary>
internal delegate Task<Func<Task>> Preparation(Stage stage, Messages messages);

/// <summary>One way to use a feature.</summary>
/// <param name="Interface">Such as library, command or HTTP.</param>
/// <param name="Prepare">Makes a run.</param>
/// <param name="HasBulk">False for a command that takes one message.</param>
internal sealed record Use(string Interface, Preparation Prepare, bool HasBulk = true);

/// <summary>A feature with all interfaces that have it. The first is the library.</summary>
internal sealed record Feature(string Name, params Use[] Uses)
{
    public static IReadOnlyList<Feature> All { get; } =
    [
        Publishing.Plain, Reading.Plain, Jobs.All, Mail.Requests, Mail.Sending, Mail.Receiving, Reading.Tables, Contents.Encryption,
        Contents.Large, Publishing.Ordered, Proofs.Exports, Proofs.Verification,
    ];

    public bool IsOrdered { get; init; }

    /// <summary>The most messages of a bulk run.</summary>
    public int CountMax { get; init; } = 256_000;
}
