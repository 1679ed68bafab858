using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Threading.Channels;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Bft.Wire.Services;

namespace Bft.Client;

/// <summary>One thing that happened to a reader's calls, for its driver to decide about.</summary>
internal delegate void ReceiverInput(ReaderDriver driver);

/// <summary>The host of a <see cref="ReaderDriver"/>. One task feeds it, and all others reach it through a bounded channel.</summary>
internal sealed class ReaderLoop : ICallOutputs
{
    private const int InputsMax = 1024;
    private static readonly TimeSpan TellTime = TimeSpan.FromSeconds(2);

    private readonly Allowance[] _allowances = [.. Enumerable.Range(0, CommitteeSize.Max).Select(_ => new Allowance())];
    private readonly Topic _topic;
    private readonly Action<ClientNotice> _notify;
    private readonly Channel<ReceiverInput> _inputs = Channel.CreateBounded<ReceiverInput>(new BoundedChannelOptions(InputsMax) { SingleReader = true });
    private readonly List<SubscribeSession> _open = [];
    private readonly List<Task> _running = []; // also those that were closed, until they are over
    private IReadOnlyList<WitnessConnection> _connections;
    private long[] _bytesReceived; // from each witness, at the last tick
    private SessionOpener _session;
    private WriteBackSender _writeBacks;
    private SubscriptionException? _failure;
    private CancellationToken _ending;

    public ReaderLoop(CommitteeView view, Topic topic, SubscriptionOptions options, Action<ClientNotice> notify, Func<ReaderSetup, ReaderDriver> newDriver)
    {
        _topic = topic;
        _notify = notify;
        Use(view);
        options = options with { FirstServing = options.FirstServing ?? ChooseFirst(view.Connections) };
        Driver = newDriver(new ReaderSetup(view.Committee, RememberedSignatures.Instance, topic, options, NewChance(), this));
    }

    public ReaderDriver Driver { get; private set; }

    /// <summary>Knows the newest committee. Without it, the loop stays with the first.</summary>
    public CommitteeTracker? Committees { get; init; }

    public TimeProvider Time => _session.Time;

    /// <summary>Returns a random witness that has not failed lately, or null if all have.</summary>
    /// <remarks>A queue fetches with many short subscriptions, and each would wait anew for a witness that hangs.</remarks>
    public static WitnessIndex? ChooseFirst(IReadOnlyList<WitnessConnection> connections) =>
        connections.Where(connection => !connection.IsAvoided).Shuffle().FirstOrDefault()?.Witness;

    /// <summary>What a witness may cost by frames that serve nothing, over all its sessions here.</summary>
    public Allowance AllowanceOf(WitnessIndex witness) => _allowances[witness.Value];

    /// <summary>Runs the driver until it is over, fails or is cancelled. It then ends the calls, and throws nothing.</summary>
    /// <param name="onEnded">Hears of the end before the calls are ended, with the failure if there is one.</param>
    /// <param name="cancellationToken">Ends the loop without a failure.</param>
    public async Task RunAsync(Action<Exception?> onEnded, CancellationToken cancellationToken)
    {
        using CancellationTokenSource ended = new();
        _ending = ended.Token;
        Exception? failure = null;
        try
        {
            await FeedAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            failure = error is OperationCanceledException ? null : error;
        }

        _inputs.Writer.TryComplete();
        onEnded(failure);
        if (failure is ForkException)
        {
            // C2: the witnesses are being told.
            await Time.PauseAsync(TellTime, CancellationToken.None);
        }

        await ended.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_running).ConfigureAwait(false);
    }

    /// <summary>Waits while the loop has more to do than it may queue.</summary>
    public async ValueTask PostAsync(ReceiverInput input, CancellationToken cancellationToken)
    {
        try
        {
            await _inputs.Writer.WriteAsync(input, cancellationToken).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            // The loop has ended, so nothing matters any more.
        }
    }

    /// <summary>Nothing of a session that the driver has closed may reach it. Only the loop calls this.</summary>
    public bool IsOpen(SubscribeSession session) => _open.Contains(session);

    /// <summary>A session has ended by itself. Only the loop calls this.</summary>
    public void OnOver(SubscribeSession session) => _open.Remove(session);

    public void Notify(ClientNotice notice)
    {
        if (notice is WitnessLost lost)
        {
            _connections.FirstOrDefault(connection => connection.Witness == lost.Witness)?.OnLost();
        }

        _notify(notice);
    }

    void ICallOutputs.Open(WitnessIndex witness, StartFrame start, SubscriptionChannel channel)
    {
        SubscribeSession opened = new(_connections.First(connection => connection.Witness == witness), _session, this, start, channel, _ending);
        _open.Add(opened);
        _running.RemoveAll(task => task.IsCompleted);
        _running.Add(Task.Run(opened.RunAsync, CancellationToken.None));
    }

    void ICallOutputs.Close(WitnessIndex witness, SubscriptionChannel channel)
    {
        SubscribeSession closed = _open.Single(session => session.Witness == witness && session.Channel == channel);
        _open.Remove(closed);
        closed.End();
    }

    void ICallOutputs.HandOver(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames)
    {
        _running.RemoveAll(task => task.IsCompleted);
        _running.Add(_writeBacks.Send(witness, frames, _ending));
    }

    void ICallOutputs.Forked(Fork fork, IReadOnlyList<VerifiedEvidence> evidence) => _failure = new ForkException(_topic, fork, evidence);

    void ICallOutputs.Stopped(SubscriptionException reason) => _failure ??= reason;

    void ICallOutputs.Refused(string why, bool isOutOfCalls) =>
        _failure = new SubscriptionRefusedException(_topic, why) { IsOutOfCalls = isOutOfCalls };

    private static ulong NewChance() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    private async Task FeedAsync(CancellationToken cancellationToken)
    {
        // If the channel is full, the loop is about to look anyway.
        using TickTimer ticks = new(Time, () => _inputs.Writer.TryWrite(static _ => { }));
        _inputs.Writer.TryWrite(static _ => { });
        while (await _inputs.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            while (_inputs.Reader.TryRead(out ReceiverInput? input))
            {
                for (int due = ticks.Take(); due > 0; due--)
                {
                    OnTick();
                }

                input(Driver);
                if (_failure is not null)
                {
                    throw _failure;
                }

                if (Driver.IsOver)
                {
                    return;
                }
            }

            ticks.Plan(Driver.TicksUntilDue);
        }
    }

    [MemberNotNull(nameof(_connections), nameof(_bytesReceived), nameof(_session), nameof(_writeBacks))]
    private void Use(CommitteeView view)
    {
        _connections = view.Connections;
        _session = view.Session;
        _bytesReceived = [.. _connections.Select(connection => connection.BytesReceived)];
        _writeBacks = new WriteBackSender(_connections, _session, PostAsync, AllowanceOf);
    }

    private void OnTick()
    {
        if (Committees?.Current is { } view && view.Session != _session)
        {
            Driver = Driver.MoveTo(view.Committee, NewChance());
            Use(view);
        }

        for (int i = 0; i < _bytesReceived.Length; i++)
        {
            long more = _connections[i].BytesReceived - _bytesReceived[i];
            if (more > 0)
            {
                _bytesReceived[i] += more;
                Driver.OnBytes(_connections[i].Witness, more);
            }
        }

        Driver.OnTick(Time.MonotonicMs);
    }
}
