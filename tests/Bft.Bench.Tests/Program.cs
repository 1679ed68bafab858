using Bft.Bench.Tests.Queues;
using Xunit.Runner.InProc.SystemConsole;

if (args is not [TestParty.Option, .. string[] arguments])
{
    return await ConsoleRunner.Run(args);
}

await ScriptedWorker.RunAsync(arguments);
return 0;
