using Bft.Bench.Tests.Queues;

await ScriptedWorker.RunAsync(args);
