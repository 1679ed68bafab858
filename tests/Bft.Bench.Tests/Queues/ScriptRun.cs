using System.Diagnostics;
using System.Threading.Channels;

namespace Bft.Bench.Tests.Queues;

/// <summary>Plays a script on one queue with real worker processes, and records what became of each job.</summary>
/// <remarks>
/// Events drive it. A worker is stopped, killed or frozen, and a slow job ends, only when nothing else can happen:
/// every open job is in a worker's hands, or every worker has a job. So the record does not depend on the machine's speed.
/// </remarks>
internal sealed class ScriptRun(IScriptedQueue queue) : IAsyncDisposable
{
    private readonly Channel<(ChildProcess? Worker, string Line)> _events = Channel.CreateUnbounded<(ChildProcess?, string)>();
    private readonly ChildProcess[] _workers = new ChildProcess[WorkerScript.Workers];
    private readonly List<ChildProcess> _started = [];
    private readonly Dictionary<int, ScriptedJob> _jobs = [];
    private readonly Dictionary<int, List<string>> _histories = [];
    private readonly HashSet<int> _open = [];
    private readonly Dictionary<ChildProcess, (int Job, Step Step)> _held = [];
    private readonly Dictionary<ChildProcess, int> _frozen = [];
    private readonly CancellationTokenSource _ended = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly List<string> _log = [];
    private Task _deadLetters = Task.CompletedTask;

    /// <summary>Every event with its time, for the report of a failure.</summary>
    public string Log => string.Join('\n', [.. _log, .. _started.Where(worker => worker.Log.Length > 0).Select(worker => $"{worker.Id}: {worker}")]);

    /// <summary>Returns a job's deliveries by their count, with a star for the mark, and its dead letters: "1 2* dead".</summary>
    public string HistoryOf(ScriptedJob job) => string.Join(' ', _histories[job.Number]);

    public async Task PlayAsync(Scene[] scenes)
    {
        _deadLetters = queue.ReadDeadLettersAsync(job => _events.Writer.TryWrite((null, $"dead {job}")), _ended.Token);
        StartWorkers();
        foreach (Scene scene in scenes[..^1])
        {
            await PlayAsync(scene);
        }

        // The last scene has new workers, which also shows that no finished job comes again after a clean stop.
        await Task.WhenAll(_workers.Select(worker => worker.FinishAsync(StepDeadline())));
        StartWorkers(hasAckWait: true);
        await PlayAsync(scenes[^1]);
        await WhenSavedAsync();
        await Task.WhenAll(_workers.Select(worker => worker.FinishAsync(StepDeadline())));
        while (_events.Reader.TryRead(out (ChildProcess? Worker, string Line) late))
        {
            Record(late.Worker, late.Line);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        await _deadLetters.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (ChildProcess worker in _started)
        {
            await worker.DisposeAsync();
        }
    }

    private static CancellationToken StepDeadline() => new CancellationTokenSource(ChildProcess.StepTimeout).Token;

    private static Task<int> KillAsync(ChildProcess worker)
    {
        worker.Kill();
        return worker.EndedAsync();
    }

    private async Task PlayAsync(Scene scene)
    {
        Note($"scene: {scene.Name}");
        ScriptedJob[] backlog = [.. scene.Jobs.Where(job => job.IsBacklog)];
        await PublishAsync([.. scene.Jobs.Except(backlog)]);
        while (_open.Count > 0 || _held.Count > 0)
        {
            if (_held.Count + _frozen.Count < _workers.Length && !_open.All(job => _held.Values.Any(held => held.Job == job)))
            {
                await HandleNextEventAsync();
                continue;
            }

            await PublishAsync(backlog);
            backlog = [];
            await ReleaseHeldJobsAsync();
        }

        foreach ((ChildProcess worker, int job) in _frozen)
        {
            Note($"{worker.Id} continues");
            await worker.ThawAsync();
            await worker.Input.WriteLineAsync($"{job} {Step.Ack}");
        }

        _frozen.Clear();
    }

    private Task PublishAsync(ScriptedJob[] jobs)
    {
        foreach (ScriptedJob job in jobs)
        {
            (_jobs[job.Number], _histories[job.Number]) = (job, []);
            _open.Add(job.Number);
        }

        return queue.PublishAsync(jobs.Select(job => $"{job.Number}"), StepDeadline());
    }

    private async Task HandleNextEventAsync()
    {
        Task<bool> next = _events.Reader.WaitToReadAsync(StepDeadline()).AsTask();
        await await Task.WhenAny(Task.WhenAny(next), _deadLetters);
        Assert.True(next.IsCompletedSuccessfully, $"These jobs wait beside an idle worker: {string.Join(", ", _open.Select(job => _jobs[job]))}");
        (ChildProcess? worker, string line) = await _events.Reader.ReadAsync();
        if (Record(worker, line) is not { } job)
        {
            return;
        }

        Step step = job.StepOf(_histories[job.Number].Count - 1);
        _held.Remove(worker!);
        if (step is Step.Ack or Step.Nak or Step.Term)
        {
            await worker!.Input.WriteLineAsync($"{job.Number} {step}");
        }
        else if (step != Step.Hang)
        {
            _held[worker!] = (job.Number, step);
        }
    }

    /// <summary>Returns the job if the event is a delivery.</summary>
    private ScriptedJob? Record(ChildProcess? worker, string line)
    {
        Note($"{worker?.Id} {line}");
        if (line == "started")
        {
            return null;
        }

        string[] words = line.Split(' ');
        int job = int.Parse(words[1], provider: null);
        if (words is ["got", _, string count, string isMarked])
        {
            _histories[job].Add(bool.Parse(isMarked) ? $"{count}*" : count);
            return _jobs[job];
        }

        _histories[job].AddRange(words[0] == "dead" ? ["dead"] : []);
        _open.Remove(job);
        return null;
    }

    /// <summary>Interrupts the workers that wait for it, while the slow jobs go on. If there are none, ends the slow jobs.</summary>
    private async Task ReleaseHeldJobsAsync()
    {
        ChildProcess[] victims = [.. _held.Keys.Where(worker => _held[worker].Step != Step.Slow)];
        if (victims.Length == 0)
        {
            await Task.WhenAll(_held.Select(held => held.Key.Input.WriteLineAsync($"{held.Value.Job} {Step.Ack}")));
            _held.Clear();
            return;
        }

        await WhenSavedAsync();
        List<Task> interruptions = [];
        foreach (ChildProcess worker in victims)
        {
            _held.Remove(worker, out (int Job, Step Step) held);
            Note($"{worker.Id} {held.Step} in job {held.Job}");
            interruptions.Add(held.Step switch
            {
                Step.Stop => worker.FinishAsync(StepDeadline()),
                Step.Kill => KillAsync(worker),
                _ => worker.FreezeAsync(),
            });
            if (held.Step == Step.Freeze)
            {
                _frozen[worker] = held.Job;
            }
        }

        await Task.WhenAll(interruptions);
        StartWorkers();
    }

    private async Task WhenSavedAsync()
    {
        CancellationToken deadline = StepDeadline();
        while (!await queue.IsSavedAsync(_open.Count, CancellationToken.None))
        {
            Assert.False(deadline.IsCancellationRequested, $"The queue does not say that {_open.Count} jobs are open.");
            await Task.Delay(100, CancellationToken.None);
        }
    }

    /// <summary>Starts a process for each worker that has none.</summary>
    private void StartWorkers(bool hasAckWait = false)
    {
        string dotnet = Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet";
        foreach (int index in Enumerable.Range(0, _workers.Length).Where(index => _workers[index] is null or { HasExited: true }))
        {
            string[] arguments = ["exec", typeof(ScriptRun).Assembly.Location, TestParty.Option, .. queue.ArgumentsOf(index, hasAckWait)];
            TaskCompletionSource<ChildProcess> self = new();
            _workers[index] = new ChildProcess(dotnet, AppContext.BaseDirectory, arguments, line => _events.Writer.TryWrite((self.Task.Result, line)));
            self.SetResult(_workers[index]);
            _started.Add(_workers[index]);
            Note($"{_workers[index].Id} is worker {index}");
        }
    }

    private void Note(string line) => _log.Add($"{_clock.Elapsed.TotalSeconds,7:0.00} {line}");
}
