using System.CommandLine;
using System.CommandLine.Invocation;

namespace Bft.Cli.Help;

/// <summary>`bft --help`: the commands by task, in lines that fit a terminal of 80 columns.</summary>
internal sealed class RootHelp : SynchronousCommandLineAction
{
    public const string Commands = """
        Try it on this machine:
          dev             Run a local cluster with a gateway and a dashboard
          demo            Watch a cluster survive a crash, forgeries and a liar

        Publish and read:
          publish         Publish messages, and wait until they are certified
          subscribe       Print a topic's verified messages
          cursors         List, reset or remove saved read positions
          lag             Show how far a reader is behind
          journal         Show what a failed publish has left

        Work queues, mail and requests:
          consume         Work on a topic's jobs, alone or in a group
          group           List, show, add or reset consumer groups
          dead            List, retry or remove dead letters
          send            Send a message to one client
          inbox           Print this client's mail
          request         Send a request, and print the answer
          reply           Answer requests with a command
          encryption-key  Let others encrypt messages for this client

        Prove:
          export          Save a topic with its proofs
          verify          Check a receipt, an export or evidence offline
          evidence        List the parties that are proven faulty
          order           Run or show the orderers of ordered topics

        Manage clients and topics:
          topic           List topics, set their rights and retention, or remove them
          client          Add, list, rotate or remove clients
          identity        Create a client's key on its own machine
          directory       Show or apply an organisation's entries as one file

        Run a cluster:
          init            Create cluster.yaml
          check           Validate cluster.yaml, and print the cluster id
          witness         Create one witness's keys, or check its data
          node            Run a witness
          committee       Add or remove witnesses, or replace their keys
          gateway         Serve AMQP, MQTT and HTTP clients
          queues          List, import or purge AMQP queues
          status          Show the witnesses, and whether they have a quorum
          doctor          Find what is wrong, and say what to do
          dashboard       Show the cluster in a web browser
          bench           Measure throughput and latency
          plan            Predict capacity, traffic and disk use

        Set up your shell:
          context         Save a cluster and an identity under a name
          completion      Print a script that completes commands
          help            Explain a command, or the exit-codes
        """;

    private const string Text = $"""
        Publish and subscribe between parties that do not trust one broker.

        Usage: bft COMMAND [--json] [--quiet] [--context NAME] [--help]
               bft --version

        {Commands}

        Examples:
          bft dev                  and then, in a second terminal:
          bft publish news hello
          bft subscribe news

        BFT_CLUSTER, BFT_IDENTITY and BFT_CONTEXT set the defaults of those options.
        In a source checkout, ./bft also has test, sim, pack and install.
        """;

    public override bool ClearsParseErrors => true;

    /// <summary>A command without examples inherits the root's option, and gets its usual help.</summary>
    public override int Invoke(ParseResult parseResult)
    {
        if (parseResult.CommandResult.Command is not RootCommand)
        {
            return new HelpWithExamples("").Invoke(parseResult);
        }

        parseResult.InvocationConfiguration.Output.WriteLine(Text);
        return 0;
    }
}
