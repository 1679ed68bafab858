// Each class runs four witnesses, and several clusters at once would starve each other on a small machine.
[assembly: Xunit.v3.Parallelization(MaxThreads = 2)]
