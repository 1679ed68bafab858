namespace Bft.Testing;

/// <summary>Needs the right to mount a <see cref="SmallDisk"/>.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class MountFactAttribute : ProgramFactAttribute
{
    public MountFactAttribute(params string[] programs) => Skip = Why ?? OutsideProgram.SkipReason(programs);

    private static string? Why { get; } = OutsideProgram.IsOnPath("mount") ? Probe() : OutsideProgram.SkipReason("mount");

    private static string? Probe()
    {
        try
        {
            new SmallDisk("1m").Dispose();
            return null;
        }
        catch (IOException problem)
        {
            return $"Needs the right to mount a file system of limited size (root): {problem.Message}";
        }
    }
}
