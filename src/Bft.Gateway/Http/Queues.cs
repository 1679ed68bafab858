using System.Buffers;
using System.Globalization;
using System.Security.Cryptography;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>The routes for work queues. The gateway is one member of each group, and all its callers share that. Thread-safe.</summary>
internal sealed class Queues(
    MessageBus bus, BftClient client, DirectoryWatch directory, TopicSet feeds, QuorumWatch quorum, Access access,
    GatewayOptions settings, RunLifetime lifetime, Monitoring monitoring, TimeProvider time)
{
    private const int JobsMax = 4096;
    private const int FetchMax = 256;

    /// <summary>A member reads so many finished jobs of each sender again when it opens.</summary>
    private const int DuplicateWindow = 10_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<(Topic Topic, string Group), Member> _members = []; // bound: the limit on queues
    private readonly Dictionary<string, Lease> _leases = new(StringComparer.Ordinal); // bound: JobsMax for each member
    private readonly Dictionary<(Topic Topic, string Group), Task> _closing = []; // bound: the calls that made room, which wait for them

    public async Task FetchAsync(HttpContext http, User user, Topic topic)
    {
        HttpRequest request = http.Request;
        request.Allow("group", "count", "timeout", "ackWait", "maxDeliver");
        string group = request.Text("group") is { Length: > 0 } name ? name : throw new Problem(400, "The parameter 'group' is missing.");
        await directory.TryLearnAsync(() => IsMemberOf(FullNameOf(name)), http.RequestAborted);

        // The user's list must cover the full name, because that is the group whose jobs it takes.
        group = FullNameOf(group);
        if (!user.MayRead(new Topic($"group/{group}")))
        {
            throw new Problem(403, $"The user's list 'read' does not include 'group/{group}'.");
        }

        int count = request.Number("count", FetchMax) ?? 1;
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, lifetime.Stopping);
        using CancellationTokenSource limit = time.StartTimeout(request.Timeout(), over.Token);
        quorum.Watch();
        Member member = Rent(topic, group, request.Time("ackWait"), request.Number("maxDeliver", 1_000_000));
        (string Id, Job Job)[] jobs = [];
        try
        {
            Consumer consumer = await member.Opened.WaitAsync(limit.Token);
            IReadOnlyList<Job> fetched = await consumer.FetchAsync(count, limit.Token);
            if (access.Renew(user) is not { } present || !present.MayReadWhole(topic.Name)
                || !present.MayRead(new Topic($"group/{FullNameOf(group)}")))
            {
                await Task.WhenAll(fetched.Select(job => job.NakAsync(reason: "The user who fetched the job had lost the right.")));
                throw Problem.Revoked;
            }

            jobs = [.. fetched.Select(job => (Lend(member, user, job), job))];
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            if (!quorum.HasQuorum && !lifetime.Stopping.IsCancellationRequested)
            {
                throw new Problem(503, "Too few witnesses are serving, so no job can be handed out. Jobs may be waiting.");
            }
        }
        catch (Exception error) when (error is BftException or ArgumentException or IOException)
        {
            Close(member);
            throw;
        }
        finally
        {
            Return(member);
        }

        await AnswerAsync(http, jobs);
    }

    /// <param name="http">The request.</param>
    /// <param name="user">Must be the one who fetched the job.</param>
    /// <param name="path">The job's id, a slash, and what to do with it.</param>
    public async Task EndAsync(HttpContext http, User user, string path)
    {
        if (path.Split('/') is not [string id, string action] || !JobResult.IsAction(action))
        {
            throw new Problem(404, "There is no such route. A job takes ack, nak, term and progress.");
        }

        http.Request.Allow("delay", "reason");
        JobResult result = JobResult.Of(new ResultEntry(id, action, http.Request.Text("delay"), http.Request.Text("reason")));
        Job job = TryTake(result, user) ?? throw new Problem(
            410, "This delivery is over: it was ended, its time has passed, or the gateway has restarted. The job may come again.");
        await result.ApplyAsync(job);
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    /// <summary>Checks all results before it applies the first.</summary>
    public async Task EndManyAsync(HttpContext http, User user, byte[] body)
    {
        http.Request.Allow();
        List<JobResult> results = EntryLists.Read(body, EntryJson.Default.ResultEntry, (entry, _) => JobResult.Of(entry));
        List<int> gone = [];
        foreach ((int index, JobResult result) in results.Index())
        {
            if (TryTake(result, user) is { } job)
            {
                await result.ApplyAsync(job);
            }
            else
            {
                gone.Add(index);
            }
        }

        await http.AnswerAsync(new ResultsAnswer(results.Count - gone.Count, gone), AnswerJson.Default.ResultsAnswer);
    }

    /// <summary>Leaves the groups that nobody uses, so that their other members get all jobs.</summary>
    public void CloseIdle()
    {
        lock (_lock)
        {
            long usedBefore = time.MonotonicMs - (long)settings.IdleTime.TotalMilliseconds;
            _members.Values.Where(member => member.Users == 0 && member.UsedAt < usedBefore).ToList().ForEach(Close);
        }
    }

    /// <summary>
    /// Leaves the groups for which the directory has taken a right away, so that they start anew if it returns.
    /// </summary>
    public void CloseBarred()
    {
        lock (_lock)
        {
            _members.Values.Where(member => client.UsesDirectory
                && !(feeds.MayRead(member.Key.Topic) && IsMemberOf(member.Key.Group)))
                .ToList().ForEach(Close);
        }
    }

    /// <summary>Saves the progress of all groups, and leaves them.</summary>
    public Task CloseAsync()
    {
        lock (_lock)
        {
            _members.Values.ToList().ForEach(Close);
            return Task.WhenAll([.. _closing.Values]);
        }
    }

    private string FullNameOf(string group) => client.Cluster.GroupNamed(group, client.Identity);

    private bool IsMemberOf(string group) => client.Cluster.MayPublish(new Topic($"group/{group}"), client.Identity);

    private async Task AnswerAsync(HttpContext http, (string Id, Job Job)[] jobs)
    {
        if (jobs.Length == 0)
        {
            http.Response.StatusCode = StatusCodes.Status204NoContent;
            return;
        }

        // The list is written around its jobs, because a large one is sent while it is read.
        await http.AnswerInPiecesAsync(async json =>
        {
            for (int i = 0; i < jobs.Length; i++)
            {
                (string id, Job job) = jobs[i];
                monitoring.OnDelivered();
                http.Response.BodyWriter.Write(i == 0 ? """{"jobs":["""u8 : ","u8);
                JobLinks links = new($"/jobs/{id}/ack", $"/jobs/{id}/nak", id);
                await http.WriteReceivedAsync(json.Begin(links, AnswerJson.Default.JobLinks), job, ExtendAll);
                json.End();
            }

            http.Response.BodyWriter.Write("]}"u8);
        });

        // The worker can begin none of the jobs before it has the whole answer.
        void ExtendAll()
        {
            foreach ((_, Job job) in jobs)
            {
                job.ReportProgress();
            }
        }
    }

    private Member Rent(Topic topic, string group, TimeSpan? ackWait, int? maxDeliver)
    {
        lock (_lock)
        {
            if (!_members.TryGetValue((topic, group), out Member? member))
            {
                ConsumeOptions usual = new()
                {
                    Group = group,
                    MaxAckPending = JobsMax,
                    IsolateSuspects = false,
                    DuplicateWindow = DuplicateWindow,
                    AllowGaps = settings.AllowsRetentionLoss,
                };
                ConsumeOptions options = usual with { AckWait = ackWait ?? usual.AckWait, MaxDeliver = maxDeliver ?? usual.MaxDeliver };
                member = _members[(topic, group)] = new Member(topic, options, OpenAsync(topic, options, MakeRoom((topic, group))));
            }

            ConsumeOptions open = member.Options;
            if ((ackWait ?? open.AckWait) != open.AckWait || (maxDeliver ?? open.MaxDeliver) != open.MaxDeliver)
            {
                throw new Problem(409, string.Create(CultureInfo.InvariantCulture,
                    $"The group is in use with ackWait={open.AckWait.TotalSeconds}s and maxDeliver={open.MaxDeliver}. All callers need the same."));
            }

            member.Users++;
            return member;
        }
    }

    /// <summary>Returns what must have closed before a member opens.</summary>
    private Task MakeRoom((Topic, string) key)
    {
        Member? idle = _members.Count < settings.Limits.Queues ? null
            : _members.Values.Where(member => member.Users == 0).MinBy(member => member.UsedAt)
                ?? throw new Problem(429, $"The gateway has {_members.Count} queues in use. Raise --limit queues.");
        if (idle is not null)
        {
            Close(idle);
        }

        return Task.WhenAll(_closing.Where(closing => closing.Key == key || closing.Key == idle?.Key).Select(closing => closing.Value).ToArray());
    }

    private async Task<Consumer> OpenAsync(Topic topic, ConsumeOptions options, Task room)
    {
        await room.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        return await bus.OpenConsumerAsync(topic.Name, options, lifetime.Stopping);
    }

    private void Return(Member member)
    {
        lock (_lock)
        {
            (member.Users, member.UsedAt) = (member.Users - 1, time.MonotonicMs);
        }
    }

    private string Lend(Member member, User user, Job job)
    {
        string id = RandomNumberGenerator.GetHexString(32, lowercase: true);
        lock (_lock)
        {
            _leases[id] = new Lease(member, user.Name, job);
            member.Users++;
        }

        // The token is cancelled when the delivery's time is over, and when the member stops.
        job.CancellationToken.Register(() => Forget(id));
        return id;
    }

    /// <summary>Returns the job of a result, or null if its delivery is over or another user's.</summary>
    private Job? TryTake(JobResult result, User user)
    {
        lock (_lock)
        {
            if (_leases.GetValueOrDefault(result.Id) is not { } lease || lease.User != user.Name)
            {
                return null;
            }

            if (result.EndsDelivery)
            {
                Forget(result.Id);
            }

            return lease.Job;
        }
    }

    private void Forget(string id)
    {
        lock (_lock)
        {
            if (_leases.Remove(id, out Lease? lease))
            {
                Return(lease.Member);
            }
        }
    }

    private void Close(Member member)
    {
        lock (_lock)
        {
            if (_members.GetValueOrDefault(member.Key) == member)
            {
                _members.Remove(member.Key);
                _closing.Where(closing => closing.Value.IsCompleted).ToList().ForEach(closed => _closing.Remove(closed.Key));
                _closing[member.Key] = lifetime.Run(() => CloseAsync(member));
            }
        }
    }

    private async Task CloseAsync(Member member)
    {
        await ((Task)member.Opened).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            await (member.Opened.IsCompletedSuccessfully ? (await member.Opened).DisposeAsync() : ValueTask.CompletedTask);
        }
        catch (Exception error) when (error is BftException or IOException)
        {
            monitoring.Log.ProgressNotSaved(member.Key.Group, error.Message);
        }
    }

    private sealed record Lease(Member Member, string User, Job Job);

    private sealed class Member(Topic topic, ConsumeOptions options, Task<Consumer> opened)
    {
        public (Topic Topic, string Group) Key => (topic, options.Group!);

        public ConsumeOptions Options => options;

        public Task<Consumer> Opened => opened;

        /// <summary>The calls that wait, and the jobs that are out.</summary>
        public int Users { get; set; }

        public long UsedAt { get; set; }
    }
}
