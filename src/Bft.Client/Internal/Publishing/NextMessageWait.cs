using System.Diagnostics;

namespace Bft.Client;

/// <summary>Gives a caller that publishes in a loop a moment to send its next message after a certificate.</summary>
/// <remarks>The next batch can then carry the certificate, which saves each witness a frame and a flush (P5).</remarks>
internal sealed class NextMessageWait
{
    /// <summary>The wait yields instead of sleeping, because the shortest timer takes longer than a flush.</summary>
    private const int YieldsMax = 8;

    private static readonly TimeSpan Prompt = TimeSpan.FromMilliseconds(1);

    private long _certifiedAt;
    private bool _wasPrompt;

    public void OnBatch() => _wasPrompt = Stopwatch.GetElapsedTime(_certifiedAt) < Prompt;

    /// <summary>Returns at once unless the last batch followed its predecessor's certificate promptly.</summary>
    public async ValueTask WaitAsync(BatchFiller filler)
    {
        // On a busy machine, one yield can take a whole time slice.
        long begun = Stopwatch.GetTimestamp();
        for (int i = 0; _wasPrompt && i < YieldsMax && !filler.IsFilling && Stopwatch.GetElapsedTime(begun) < Prompt; i++)
        {
            // The caller continues either in this thread's queue, or on a thread that needs the processor.
            await Task.Yield();
            if (!filler.IsFilling)
            {
                Thread.Yield();
            }
        }

        _certifiedAt = Stopwatch.GetTimestamp();
    }
}
