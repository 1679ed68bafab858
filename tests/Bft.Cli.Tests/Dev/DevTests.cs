using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Dev;

[Trait("Category", "Long")]
public sealed class DevTests : IDisposable
{
    private readonly TemporaryDirectory _home = new();

    private (string, string)[] Home => [("XDG_CONFIG_HOME", _home["config"]), ("XDG_DATA_HOME", _home["data"])];

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task The_cluster_needs_no_options_and_keeps_its_data_after_an_interrupt()
    {
        await WhileRunningAsync("$BFT publish jobs --message kept; $BFT identity bob; $BFT client add alice");

        Assert.Equal("kept", await WhileRunningAsync("$BFT consume jobs --group workers --count 1 --raw"));
    }

    [Fact]
    public async Task The_earlier_context_is_current_again_after_a_stop_unless_the_user_chose_another()
    {
        await BftProcess.ShellAsync(
            $"cd {_home.Root}; $BFT init --out prod; $BFT context add prod --cluster prod; $BFT context add test --cluster prod", Home);

        Assert.Matches(@"\* +dev ", await WhileRunningAsync("$BFT context list"));
        Assert.Matches(@"\* +prod ", (await BftProcess.ShellAsync("$BFT context list", Home)).Output);

        await WhileRunningAsync("$BFT context use test");
        Assert.Matches(@"\* +test ", (await BftProcess.ShellAsync("$BFT context list", Home)).Output);
    }

    private async Task<string> WhileRunningAsync(string script)
    {
        using BftProcess dev = BftProcess.Start(BftProcess.StartInfo(["dev"], Home));
        await dev.SeenAsync("Ctrl-C");
        BftResult result = await BftProcess.ShellAsync($"set -e; cd {_home.Root}; {script}", Home);
        dev.Interrupt();
        BftResult end = await dev.EndAsync();
        Assert.True(result.ExitCode == 0 && end.ExitCode == 0, $"{result}\n{end}");
        return result.Output;
    }
}
