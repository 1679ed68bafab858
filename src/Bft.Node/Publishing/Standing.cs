using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>P7: what is held of a publisher's incarnations in a topic, the newest first: tips, and the originals from there up. On the core's thread.</summary>
internal static class Standing
{
    /// <summary>A run without a journal always gets so many certified streams, from which it takes its link.</summary>
    private const int NewestMin = 4;
    private const int ExaminedMax = 256;

    /// <param name="store">What is stored.</param>
    /// <param name="topic">The topic.</param>
    /// <param name="publisher">Who asks.</param>
    /// <param name="inUse">
    /// For a run without a journal, the incarnations of the other open runs. Of the older streams it then gets only those
    /// that it may have to finish, because it would verify the others for nothing at every start.
    /// </param>
    public static StandingFrame Of(BatchStore store, Topic topic, PublicKey publisher, Incarnation[]? inUse = null)
    {
        List<ReadOnlyMemory<byte>> certificates = [];
        List<SignedStatement> originals = [];
        foreach ((int index, StreamLog log) in store.StreamsOf(topic, publisher).Index())
        {
            if (inUse is not null && certificates.Count >= NewestMin)
            {
                if (index >= ExaminedMax)
                {
                    break;
                }

                if (inUse.Contains(log.Header.Incarnation) || !log.RecordedAboveTip().Any())
                {
                    continue;
                }
            }

            // The tip's own original too: a certificate alone does not say which incarnation's it is.
            SignedStatement[] above = [.. log.TipStatement() is { } own ? [own] : Array.Empty<SignedStatement>(), .. log.RecordedAboveTip().Select(SignedStatement.From)];
            if (certificates.Count == FrameLimits.StandingCertificatesMax || originals.Count + above.Length > FrameLimits.StandingOriginalsMax)
            {
                break;
            }

            originals.AddRange(above);
            if (log.TryReadTip(out VerifiedCertificate? tip))
            {
                certificates.Add(tip.Certificate.Bytes);
            }
        }

        return new StandingFrame(topic, certificates, originals);
    }
}
