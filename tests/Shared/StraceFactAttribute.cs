namespace Bft.Testing;

/// <summary>A test that needs strace and the right to trace. No package grants that right, so CI may lack it.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class StraceFactAttribute : ProgramFactAttribute
{
    public StraceFactAttribute() => Skip = SkipReason;

    public static string? SkipReason { get; } =
        OutsideProgram.IsOnPath("strace") && OutsideProgram.ErrorOf("strace", "-f", "-o", "/dev/null", "true") is { } error
            ? $"strace may not trace here: {error}"
            : OutsideProgram.SkipReason("strace");
}

/// <inheritdoc cref="StraceFactAttribute"/>
[AttributeUsage(AttributeTargets.Method)]
public sealed class StraceTheoryAttribute : ProgramTheoryAttribute
{
    public StraceTheoryAttribute() => Skip = StraceFactAttribute.SkipReason;
}
