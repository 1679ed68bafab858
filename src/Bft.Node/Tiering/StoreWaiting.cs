namespace Bft.Node;

/// <summary>Says whether the current thread may wait for the object store.</summary>
/// <remarks>
/// No thread may unless it says so. A slow store can therefore never hold up the core or the thread pool, whichever
/// code reads the journal there.
/// </remarks>
internal readonly ref struct StoreWaiting
{
    [ThreadStatic]
    private static bool s_isAllowed;

    private readonly bool _before;

    private StoreWaiting(bool before) => _before = before;

    public static bool IsAllowed => s_isAllowed;

    /// <summary>Allows waiting until the result is disposed.</summary>
    public static StoreWaiting Allow()
    {
        StoreWaiting scope = new(s_isAllowed);
        s_isAllowed = true;
        return scope;
    }

    public static T For<T>(Task<T> call) => call.GetAwaiter().GetResult();

    public static void For(Task call) => call.GetAwaiter().GetResult();

    public void Dispose() => s_isAllowed = _before;
}
