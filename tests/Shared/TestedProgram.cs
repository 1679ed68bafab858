namespace Bft.Testing;

public static class TestedProgram
{
    /// <summary>The `bft` that tests start in place of the built one, such as the native program, or null.</summary>
    public static string? Override { get; } =
        Environment.GetEnvironmentVariable("BFT_TEST_PROGRAM") is { Length: > 0 } path ? path : null;
}
