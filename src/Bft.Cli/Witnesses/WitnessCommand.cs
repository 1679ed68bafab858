using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Committees;
using Bft.Cli.Help;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Cli.Witnesses;

/// <summary>`bft witness init`: one operator's private keys, and the public entry for cluster.yaml.</summary>
internal static class WitnessCommand
{
    private const string Examples = """
        Examples:
          bft witness init --address https://bft.a.example:7400 --out witness
          bft witness init --address https://bft.a.example:7400 --out witness --organisation acme

        Run this on the witness's machine, as the user that will run the witness. Send only witness.yaml to whoever
        assembles cluster.yaml with `bft init --from`. The other files never leave the directory.
        """;

    private static readonly Option<string> Address = new("--address")
    {
        HelpName = "URL",
        Description = "Where clients and the other witnesses will reach this witness: https://HOST:PORT or HOST:PORT.",
        Required = true,
    };

    private static readonly Option<string> Out = new("--out", "-o")
    {
        HelpName = "DIR",
        Description = "The witness's directory, which only this user may open. Existing files are never overwritten.",
        DefaultValueFactory = _ => "witness",
    };

    private static readonly Option<string?> OrganisationName = new("--organisation")
    {
        HelpName = "NAME",
        Description = "Also create an entry for an organisation that owns the topics NAME/*, with the keys of its admin and "
            + "its orderer in DIR/admin and DIR/orderer.",
    };

    public static Command Create()
    {
        Command command = new("witness", "Create one witness's keys, or check its data.")
        {
            new Subcommand("init", "Create one witness's private keys, and a public witness.yaml for `bft init --from`.", Run)
            {
                Takes = [Address, Out, OrganisationName, HostOptions.KeyPermissions],
                Examples = Examples,
            },
            new Subcommand("rotate", "Create a witness's next signing key, for `bft committee propose --rotate`.", Rotate)
            {
                Takes = [WitnessKeyOptions.Key, WitnessKeyOptions.Index, Options.Cluster, HostOptions.KeyPermissions],
                Examples = """
                    Examples:
                      bft witness rotate --key my-witness

                    The key is written to witness.key.next. If that file exists, its public key is printed again.
                    """,
            },
            WitnessCheckCommand.Create(),
        };
        HelpWithExamples.Add(command, Examples);
        return command;
    }

    private static void Run(Session session)
    {
        Uri address = AddressOf(session.Get(Address));
        string directory = session.Get(Out);
        string file = Path.Combine(directory, ClusterFolder.WitnessFileName);
        string? organisation = session.Get(OrganisationName);
        CommandException.ThrowIf(organisation is not null && !DirectoryNames.IsPart(organisation),
            $"--organisation: {DirectoryNames.PartAdvice}");
        WitnessEntry witness = Make(directory, file, address, organisation, HostOptions.KeyPermissionsOf(session));
        session.Event(new NewWitnessEvent(
            address.GetLeftPart(UriPartial.Authority), witness.Key.ToString(), witness.Pin.ToString(), file));
        session.Say($"""
            Created a witness for {PlainText.Escape(address.GetLeftPart(UriPartial.Authority))} in {PlainText.Escape(directory)}.
              witness.yaml          public; send it to whoever runs `bft init --from`
              witness.key, tls.key  private keys; back them up, and give them to nobody
              tls.pem               the TLS certificate; back it up with the keys
            Public key: {witness.Key}

            When you have cluster.yaml, compare its cluster id with the other operators, and start the witness:
              {Screen.Program} check --cluster cluster.yaml
              {Screen.Program} node --cluster cluster.yaml --key {PlainText.Escape(Screen.Quoted(directory))}
            """);
        if (organisation is not null)
        {
            string orderer = Path.Combine(directory, OrderEdits.OrdererName);
            session.Say($"""
                Start the organisation's orderer beside it:
                  {Screen.Program} order run --cluster cluster.yaml --identity {PlainText.Escape(Screen.Quoted(orderer))}
                """);
            session.Say(
                $"The admin key of {organisation} is in {Path.Combine(directory, ClusterFolder.AdminName)}. Move it to whoever manages the clients.");
        }
    }

    private static void Rotate(Session session)
    {
        string present = WitnessKeyOptions.RequiredFileOf(session);
        string next = present + ClusterFolder.NextKeySuffix;
        KeyPermissions permissions = HostOptions.KeyPermissionsOf(session);
        _ = NewKeys.PublicKeyIn(present, permissions);
        Crypto.PublicKey key = File.Exists(next)
            ? NewKeys.PublicKeyIn(next, permissions)
            : NewFiles.Create(Path.GetDirectoryName(Path.GetFullPath(next))!, files => NewKeys.AddKey(files, Path.GetFullPath(next)));
        session.Event(new NextKeyEvent(key.ToString(), next));
        session.Answer(session.IsQuiet ? key.ToString() : $"The next key is in {next}. Its public key is {key}");
        session.Say($"""

            Reload the witness with SIGHUP, so that it reads the key. Then propose the change, with the witness's index:
              {Screen.Program} committee propose --rotate INDEX={key}
            When the change is complete, destroy the old key:
              mv {Screen.Quoted(next)} {Screen.Quoted(present)}
            """);
    }

    private static Uri AddressOf(string text)
    {
        Uri address = WitnessAddress.Parse(text) ?? throw new CommandException(
            ExitCode.Usage, $"--address: '{PlainText.Escape(text)}' is not a valid address. {WitnessAddress.Advice}");
        return WitnessAddress.WhyUnusable(address) is { } problem
            ? throw new CommandException(ExitCode.Usage, $"--address: {PlainText.Escape(problem)}")
            : address;
    }

    private static WitnessEntry Make(string directory, string file, Uri address, string? organisation, KeyPermissions permissions)
    {
        if (permissions == KeyPermissions.Strict)
        {
            KeyDirectory.CloseIfEmpty(directory);
        }

        KeyDirectory.Create(directory);
        return NewFiles.Create(
            directory,
            files =>
            {
                WitnessEntry witness = NewKeys.AddWitness(files, directory, index: 0, address);
                ClusterFolder folder = new(file);
                Organisation? own = organisation is null ? null
                    : new(organisation, [NewKeys.AddKey(files, folder.AdminKey)], [$"{organisation}/*"])
                    {
                        Orderer = NewKeys.AddKey(files, folder.OrdererKey),
                    };
                files.AddText(
                    file, EntryFile.ToYaml(witness)
                        + (own is null ? "" : $"operator: \"{organisation}\"\norganisation: {DirectoryFileWriter.TextOf(own)}\n"));
                return witness;
            },
            verify: () => NewKeys.PublicKeyIn(Path.Combine(directory, ClusterFolder.WitnessKeyName), permissions));
    }
}
