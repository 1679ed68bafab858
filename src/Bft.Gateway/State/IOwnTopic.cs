using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>G2 to G4: tells a protocol what it may say to its clients, because every later run will agree with it.</summary>
internal interface IFencing
{
    RunId Run { get; }

    /// <summary>Whether another process takes over by itself when this one is silent.</summary>
    bool IsStandby { get; }

    /// <summary>Whether the run is superseded or cut off.</summary>
    bool IsDisplaced { get; }

    /// <summary>Is set when a fence may have become safe.</summary>
    Signal Advanced { get; }

    /// <summary>Returns a fence of this moment, and renews the lease for it. The caller must have the state's lock.</summary>
    Fence TakeFence();

    /// <inheritdoc cref="RunRole.IsSafe"/>
    bool IsSafe(Fence fence);

    /// <summary>Completes when a fence of this moment is safe.</summary>
    Task WhenSafeAsync(CancellationToken cancellationToken);

    /// <summary>Completes when every later run is sure to load the commits that have been asked for so far.</summary>
    Task WhenCommittedAsync(CancellationToken cancellationToken);

    /// <summary>Tells whether the lease covers this moment, and waits for a search if that is not known yet.</summary>
    ValueTask<bool> IsStillActiveAsync(CancellationToken cancellationToken);
}

/// <summary>The gateway's own topic during one run, from the takeover to the last commit.</summary>
internal interface IOwnTopic : IFencing, IAsyncDisposable
{
    StateLock StateLock { get; }

    TopicStore Store { get; }

    /// <inheritdoc cref="Commits.BeforeSnapshot"/>
    Cursor? BeforeSnapshot { get; }

    /// <summary>Returns true when the store has the state, and false if the token is cancelled before that.</summary>
    /// <remarks>It throws as <see cref="WatchAsync"/> does.</remarks>
    Task<bool> TakeOverAsync(CancellationToken cancellationToken);

    /// <summary>Begins to commit. The caller must have the state's lock, and must have loaded all that it needs.</summary>
    void Activate();

    /// <summary>Returns when the token is cancelled, or the run has stopped.</summary>
    /// <exception cref="RunEndedException">The run is superseded or cut off, or the cluster was restored.</exception>
    /// <exception cref="GatewayException">The state is damaged or deleted.</exception>
    Task WatchAsync(CancellationToken cancellationToken);

    /// <summary>Makes the last commit, and waits a while for it. The run must give its clients nothing more.</summary>
    Task StopAsync();

    /// <summary>G9: returns what the process's next run goes on from, after this one has ended and was disposed.</summary>
    LastRun? LeaveToNextRun();
}
