namespace Bft.Testing;

/// <summary>One run of a program, with pipes for its standard descriptors. Disposing kills it if it still runs.</summary>
public interface IProgramRun : IDisposable
{
    int Id { get; }

    StreamWriter Input { get; }

    Stream Output { get; }

    Stream Error { get; }

    /// <summary>Completes with the exit code. The pipes may still hold output then.</summary>
    Task<int> Ended { get; }

    void Kill(bool entireProcessTree);
}
