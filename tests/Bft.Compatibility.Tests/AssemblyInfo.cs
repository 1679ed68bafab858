// Most tests start four witnesses, so running them side by side would only slow each of them down.
[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]
