namespace Bft.Testing;

/// <summary>Tells tests whether this is the default run or <c>./bft test --long</c>.</summary>
public static class TestRun
{
    public static bool IsLong { get; } = Environment.GetEnvironmentVariable("BFT_TEST_LONG") == "1";

    /// <summary>Chooses the size of a campaign: a slice in the default run, and all of it in the long run.</summary>
    public static T Size<T>(T slice, T full) => IsLong ? full : slice;
}
