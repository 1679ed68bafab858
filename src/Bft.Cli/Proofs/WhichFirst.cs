using System.CommandLine;
using Bft.Cli.Files;
using Bft.Client;

namespace Bft.Cli.Proofs;

/// <summary>`bft verify --which-first`: asks the verifier which of two messages came first, and prints its answer.</summary>
internal static class WhichFirst
{
    public static Argument<string?> SecondFile { get; } = new("FILE2")
    {
        Description = "With --which-first, a second receipt file or export.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public static Option<string[]> Messages { get; } = new("--which-first")
    {
        HelpName = "A B",
        Description = "Say which of two messages came first. Name each as bft prints it: 3:0, 'order 3:0', 'alice 3:0' or "
            + "STREAM:SEQUENCE:INDEX. Two receipts for one message each need no names.",
        Arity = ArgumentArity.ZeroOrMore,
        AllowMultipleArgumentsPerToken = true,
    };

    public static void CheckOptions(Session session, string path)
    {
        CommandException.ThrowIf(session.Has(SecondFile) && !session.Has(Messages), "a second file needs --which-first.");
        CommandException.ThrowIf(
            path == InputFile.StandardInput && session.Get(SecondFile) == path, "only one of the files can be standard input.");
        string[] names = session.Get(Messages) ?? [];
        CommandException.ThrowIf(names.Length is not (0 or 2), "--which-first takes two messages, or none.");
        foreach (string name in names)
        {
            CommandException.ThrowIf(MessageName.Parse(name) is null, $"--which-first: '{name}' is no message. {MessageName.Advice}");
        }
    }

    /// <summary>The answer decides the exit code, because a partial export still proves the positions that it has.</summary>
    public static void Run(Session session, ProofVerifier verifier, string path, bool requiresHeads)
    {
        string? secondPath = session.Get(SecondFile);
        using Stream first = Open(path);
        using Stream? second = secondPath is null ? null : Open(secondPath);
        Stream[] files = second is null ? [first] : [first, second];
        string[] paths = secondPath is null ? [path] : [path, secondPath];
        Precedence answer = session.Get(Messages) is [var one, var other]
            ? verifier.WhichCameFirst(files, one, other)
            : verifier.WhichCameFirst(files);
        bool isInvalid = answer.Verdicts[^1].Kind == VerdictKind.Invalid;
        foreach ((string name, ProofVerdict verdict) in paths.Zip(answer.Verdicts))
        {
            CommandException.ThrowIf(
                requiresHeads && !isInvalid && verdict.AsOf is null, $"{name}: the file is no export with heads.", ExitCode.Invalid);
        }

        Show(session, answer, paths);
        CommandException.ThrowIf(isInvalid, $"{paths[answer.Verdicts.Count - 1]}: the file is invalid.", ExitCode.Invalid);
        CommandException.ThrowIf(
            answer.Kind == PrecedenceKind.NotProven, $"it is not proven which message came first ({answer.Reason}).", ExitCode.Partial);
    }

    private static BufferedStream Open(string path) => new(
        path == InputFile.StandardInput ? InputFile.OpenStandardInput() : InputFile.Open(path, "the file", ExitCode.Usage), 64 * 1024);

    private static void Show(Session session, Precedence answer, string[] paths)
    {
        session.Say($"{(answer.Kind == PrecedenceKind.NotProven ? '!' : '✓')} {answer.Summary}");
        if (answer.Kind != PrecedenceKind.NotProven)
        {
            IEnumerable<ComparedMessage> messages = answer.Kind == PrecedenceKind.Before ? answer.Messages : answer.Messages.Reverse();
            foreach ((string label, ComparedMessage message) in ((string[])["Earlier", "Later"]).Zip(messages))
            {
                session.Say($"  {label}: {message.Position} in {paths[message.File]}");
            }
        }

        foreach ((string path, ProofVerdict verdict) in paths.Zip(answer.Verdicts).Where(file => file.Second.Kind != VerdictKind.Invalid))
        {
            session.Say($"  {path}: {verdict.Summary}");
        }

        session.Event(new ComparedEvent(
            Answer: answer.Kind switch
            {
                PrecedenceKind.Before => "before",
                PrecedenceKind.After => "after",
                _ => "not-proven",
            },
            Reason: answer.Reason,
            Summary: answer.Summary,
            Messages: answer.Messages.Select(message => new ComparedMessageJson(
                File: paths[message.File],
                Topic: message.Header.Topic.Name,
                Publisher: message.Header.Publisher.ToString(),
                Stream: message.Position.Stream.ToString(),
                Sequence: message.Position.Sequence.Value,
                Position: message.Position.Index,
                Order: message.Order?.Id.ToString(),
                OrderPosition: message.OrderPosition?.ToString())),
            Verdicts: answer.Verdicts.Select(verdict => ExportSummary.NameOf(verdict.Kind))));
    }
}
