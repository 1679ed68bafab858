using System.Globalization;
using System.Net;

namespace Bft.Node.Tests.Support;

internal static class Scraped
{
    /// <summary>Reads one sample of a witness's metrics. Returns null while nothing listens at the address.</summary>
    public static async Task<double?> ValueAsync(IPEndPoint address, string sample)
    {
        using HttpClient client = new(new SocketsHttpHandler { UseProxy = false });
        try
        {
            string page = await client.GetStringAsync(new Uri($"http://{address}/metrics"));
            string line = page.Split('\n').Single(line => line.StartsWith($"{sample} ", StringComparison.Ordinal));
            return double.Parse(line[sample.Length..], CultureInfo.InvariantCulture);
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }
}
