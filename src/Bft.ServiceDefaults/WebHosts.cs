using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Bft.ServiceDefaults;

/// <summary>Creates web hosts that do not handle signals, do not log, and do not use the working directory.</summary>
internal static class WebHosts
{
    public static WebApplicationBuilder CreateBuilder()
    {
        // The default content root is the working directory, which may be deleted or unreadable.
        WebApplicationOptions options = new() { ContentRootPath = AppContext.BaseDirectory };
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(options);
        builder.Logging.ClearProviders();

        // The default lifetime swallows SIGINT, SIGTERM and SIGQUIT, which belong to the program around the host.
        builder.Services.AddSingleton<IHostLifetime, NoSignals>();
        return builder;
    }

    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
