using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Cli.Publishing;
using Bft.Messaging;

namespace Bft.Cli.Commands;

/// <summary>`bft encryption-key`: publishes the key with which others encrypt for this client.</summary>
internal static class EncryptionKeyCommand
{
    private static readonly Option<bool> Rotate = new("--rotate") { Description = "Make a new key. The old ones are kept for old messages." };

    public static Command Create(Interruption interruption)
    {
        Command command = new("encryption-key", "Create and publish the key with which others encrypt messages for this client.")
        {
            Options.Cluster, Options.Identity, Rotate, PublishOptions.Timeout,
        };
        HostOptions.AddToClient(command);
        HelpWithExamples.Add(command, """
            Examples:
              bft encryption-key --identity bob
              bft send bob --identity alice --encrypt --file contract.pdf

            The private keys are in the folder encryption-keys, next to the identity's key or in --data. Back that
            folder up, because encrypted messages do not open without it.
            """);
        Session.Bind(command, interruption, session => BusConnection.RunAsync(session, (connection, bus) => RunAsync(session, connection, bus)));
        return command;
    }

    private static async Task<ExitCode> RunAsync(Session session, Connection connection, MessageBus bus)
    {
        string key = Convert.ToHexStringLower(await BusConnection.CertifyAsync(
            session, connection, session.Get(PublishOptions.Timeout), token => bus.PublishEncryptionKeyAsync(session.Get(Rotate), token)));
        session.Say($"✓ Others can now encrypt for {connection.IdentityName}. The public key is {key}.");
        if (session.IsJson)
        {
            session.Json.Write("encryptionKey", fields => fields.WriteString("key", key));
        }

        return ExitCode.Ok;
    }
}
