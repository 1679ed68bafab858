using System.CommandLine;
using Bft.Cli.Help;

namespace Bft.Cli;

/// <summary>A command of `bft`, with its options, its examples and what it runs.</summary>
internal sealed class Subcommand : Command
{
    public Subcommand(string name, string description, Func<Session, Task<ExitCode>> run)
        : base(name, description) =>
        SetAction((parse, _) => new Session(parse, ((Invocation)parse.InvocationConfiguration).Interruption).RunAsync(run));

    /// <summary>Makes a command that succeeds unless it throws.</summary>
    public Subcommand(string name, string description, Func<Session, Task> run)
        : this(name, description, async session =>
        {
            await run(session);
            return ExitCode.Ok;
        })
    {
    }

    /// <summary>Makes such a command of a function that does not wait.</summary>
    public Subcommand(string name, string description, Action<Session> run)
        : this(name, description, session =>
        {
            run(session);
            return Task.CompletedTask;
        })
    {
    }

    /// <summary>The command's arguments, options and subcommands.</summary>
    public Symbol[] Takes
    {
        init
        {
            Array.ForEach([.. value.OfType<Argument>()], Add);
            Array.ForEach([.. value.OfType<Option>()], Add);
            Array.ForEach([.. value.OfType<Command>()], Add);
        }
    }

    /// <summary>The text that ends the command's help.</summary>
    public string Examples
    {
        init => HelpWithExamples.Add(this, value);
    }

    /// <summary>Brings the process's signals to the command that runs.</summary>
    internal sealed class Invocation(Interruption interruption) : InvocationConfiguration
    {
        public Interruption Interruption => interruption;
    }
}
