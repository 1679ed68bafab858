using Bft.Client;
using Bft.Configuration;
using Bft.Storage;
using Microsoft.Extensions.Options;

namespace Bft.Hosting;

/// <summary>Reads cluster.yaml and the key, so that a wrong setting stops the application at its start.</summary>
internal sealed class BftOptionsValidator : IValidateOptions<BftOptions>
{
    public ValidateOptionsResult Validate(string? name, BftOptions options)
    {
        if (WhyIllegal(options) is not { } reason)
        {
            return ValidateOptionsResult.Success;
        }

        ProcessExit.OnFailure();
        return ValidateOptionsResult.Fail(reason);
    }

    private static string? WhyIllegal(BftOptions options)
    {
        if (string.IsNullOrWhiteSpace(options.ClusterFile) || string.IsNullOrWhiteSpace(options.KeyFile))
        {
            return "Set BftOptions.ClusterFile to the path of cluster.yaml, and BftOptions.KeyFile to the path of the client's key.";
        }

        try
        {
            BftClientOptions client = options.ToClientOptions();
            KeyFile.Load(options.KeyFile, options.KeyPermissions).Dispose();
            return client.WhyIllegal() ?? options.Bus.Publishing.WhyIllegal();
        }
        catch (Exception error) when (error is ClusterFileException or KeyFileException)
        {
            return error.Message;
        }
    }
}
