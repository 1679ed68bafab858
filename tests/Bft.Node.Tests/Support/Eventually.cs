namespace Bft.Node.Tests.Support;

/// <summary>Waits for something that another thread brings about.</summary>
internal static class Eventually
{
    public static Task TrueAsync(Func<bool> condition) => TrueAsync(() => Task.FromResult(condition()));

    public static async Task TrueAsync(Func<Task<bool>> condition)
    {
        using CancellationTokenSource deadline = new(LocalCluster.Patience);
        while (!await condition())
        {
            await Task.Delay(20, deadline.Token);
        }
    }
}
