using Google.Protobuf;
using V1 = Bft.Wire.V1;

namespace Bft.Messaging;

/// <summary>Turns the frames of a session into the messages of group.proto, and back. <see cref="JobProofs"/> adds the jobs' content.</summary>
internal static class GroupFrameCodec
{
    private static readonly MessageParser<V1.GroupMessage> Parser = V1.GroupMessage.Parser.WithDiscardUnknownFields(true);

    public static V1.GroupMessage ToMessage(GroupFrame frame)
    {
        V1.GroupMessage message = frame switch
        {
            Greeting greeting => new() { Term = greeting.Term.Counter, Leader = greeting.Term.Run, Greeting = new() { Stamp = greeting.Stamp } },
            Report report => new() { Term = report.Term.Counter, Leader = report.Term.Run, Number = report.Number, Report = Write(report) },
            Answer answer => new() { Term = answer.Term.Counter, Leader = answer.Term.Run, Number = answer.Number, Answer = Write(answer) },
            _ => new() { Knock = new() },
        };
        message.Worker = frame.Worker;
        message.Session = frame.Session;
        return message;
    }

    /// <summary>Returns null for a malformed frame, and for a kind of a later version.</summary>
    /// <param name="bytes">The message.</param>
    /// <param name="verify">See <see cref="JobProofs.Verify(V1.GroupAnswer)"/>.</param>
    public static GroupFrame? TryParse(ReadOnlySpan<byte> bytes, Func<V1.GroupAnswer?, Func<V1.GroupOffer, object>> verify)
    {
        try
        {
            V1.GroupMessage message = Parser.ParseFrom(bytes);
            return Read(message, verify(message.Answer));
        }
        catch (Exception error) when (error is InvalidProtocolBufferException or InvalidDataException)
        {
            return null;
        }
    }

    private static GroupFrame? Read(V1.GroupMessage message, Func<V1.GroupOffer, object> contentOf)
    {
        TermId term = new(message.Term, message.Leader);
        return message switch
        {
            { Knock: not null } => new Knock(message.Worker, message.Session),
            { Greeting: { } greeting } => new Greeting(message.Worker, message.Session, term, greeting.Stamp),
            { Report: { } report } => new Report(message.Worker, message.Session, term, message.Number)
            {
                Opening = report.Opening is { } opening ? Read(opening) : null,
                Results = [.. report.Results.Select(Read)],
                Capacity = RecordFields.Bounded(report.Capacity, int.MaxValue),
                Prefetch = RecordFields.Bounded(report.Prefetch, int.MaxValue),
                WindowBytes = report.WindowBytes,
                Seen = report.Seen,
                IsLeaving = report.Leaving,
            },
            { Answer: { } answer } => new Answer(message.Worker, message.Session, term, message.Number)
            {
                Heard = answer.Heard,
                IsConfirmed = answer.Confirmed,
                Settled = answer.Settled,
                DeadLetters = answer.DeadLetters,
                Jobs = [.. answer.Jobs.Select(offer => Read(offer, contentOf(offer)))],
                WantsReport = answer.WantsReport,
                IsLast = answer.Last,
                IsRefused = answer.Refused,
            },
            _ => null,
        };
    }

    private static V1.GroupReport Write(Report report) => new()
    {
        Opening = report.Opening is not { } opening ? null : new()
        {
            Stamp = opening.Stamp,
            Subjects = opening.Subjects,
            IsolatesSuspects = opening.IsolatesSuspects,
            DuplicateWindow = opening.DuplicateWindow,
            Held = { opening.Held.Select(Write) },
        },
        Results = { report.Results.Select(Write) },
        Capacity = report.Capacity,
        Prefetch = report.Prefetch,
        WindowBytes = report.WindowBytes,
        Seen = report.Seen,
        Leaving = report.IsLeaving,
    };

    private static V1.GroupAnswer Write(Answer answer) => new()
    {
        Heard = answer.Heard,
        Confirmed = answer.IsConfirmed,
        Settled = { answer.Settled },
        DeadLetters = { answer.DeadLetters },
        Jobs = { answer.Jobs.Select(Write) },
        WantsReport = answer.WantsReport,
        Last = answer.IsLast,
        Refused = answer.IsRefused,
    };

    private static V1.GroupResult Write(JobResult result) => new()
    {
        Serial = result.Serial,
        Ticket = Write(result.Ticket),
        Outcome = (V1.GroupOutcome)result.Outcome,
        DelayMs = result.DelayMs,
        Reason = result.Reason,
        Deliveries = result.Deliveries,
    };

    private static V1.GroupOffer Write(Offer offer) => new()
    {
        Ticket = Write(offer.Ticket),
        After = offer.After is { } after ? Write(after) : null,
        Retry = offer.IsRetry,
        CrashedAlone = offer.HasCrashedAlone,
    };

    private static V1.GroupTicket Write(Ticket ticket) =>
        new() { Generation = ticket.Generation, Job = Write(ticket.Job), Count = ticket.Count, EndsBatch = ticket.EndsBatch };

    private static V1.GroupJob Write(JobId job) =>
        new() { StreamHigh = job.Stream.High, StreamLow = job.Stream.Low, Sequence = job.At.Sequence, Index = job.At.Index };

    private static Opening Read(V1.GroupOpening opening) => new(
        opening.Stamp,
        opening.Subjects,
        opening.IsolatesSuspects,
        RecordFields.Bounded(opening.DuplicateWindow, ReadOptions.DuplicateWindowMax),
        [.. opening.Held.Select(Read)]);

    private static JobResult Read(V1.GroupResult result) =>
        new(result.Serial, Read(result.Ticket), (JobOutcome)RecordFields.Bounded((int)result.Outcome, (int)JobOutcome.Dead))
        {
            DelayMs = Math.Clamp(result.DelayMs, 0, SectionCodec.TimeMsMax),
            Reason = DeadLetters.Shorten(result.Reason),
            Deliveries = result.Deliveries,
        };

    private static Offer Read(V1.GroupOffer offer, object content) => new(Read(offer.Ticket), content)
    {
        After = offer.After is { } after ? Read(after) : null,
        IsRetry = offer.Retry,
        HasCrashedAlone = offer.CrashedAlone,
        NeedsLoading = content is not ReceivedMessage,
    };

    private static Ticket Read(V1.GroupTicket? ticket) => ticket is { Job: { } job, Generation: <= SectionCodec.TimeMsMax }
        ? new Ticket(ticket.Generation, Read(job), RecordFields.Bounded(ticket.Count, Mark.NumberMax), ticket.EndsBatch)
        : throw new InvalidDataException();

    /// <summary>A finished job enters the records, which must stay readable.</summary>
    private static JobId Read(V1.GroupJob job) => job.Sequence < Protocol.Model.Sequence.MaxValue
        ? new JobId(new StreamKey(job.StreamHigh, job.StreamLow), new Offset(job.Sequence, RecordFields.Bounded(job.Index, Mark.NumberMax - 1)))
        : throw new InvalidDataException();
}
