using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Publishing;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>`bft encryption-key`: publishes the key with which others encrypt for this client.</summary>
internal static class EncryptionKeyCommand
{
    private static readonly Option<bool> Rotate = new("--rotate") { Description = "Make a new key. The old ones are kept for old messages." };

    public static Command Create() => new Subcommand(
        "encryption-key", "Create and publish the key with which others encrypt messages for this client.", BusConnection.Running(RunAsync))
    {
        Takes = [Options.Cluster, Options.Identity, Rotate, PublishOptions.Timeout, .. HostOptions.OfClient],
        Examples = """
            Examples:
              bft encryption-key --identity bob
              bft send bob --identity alice --encrypt --file contract.pdf

            The private keys are in the folder encryption-keys, next to the identity's key or in --data. Back that
            folder up, because encrypted messages do not open without it. On a second host, copy the folder: the command
            replaces a published key only with --rotate.
            """,
    };

    private static async Task RunAsync(Session session, Connection connection, MessageBus bus)
    {
        string key = Convert.ToHexStringLower(await BusConnection.CertifyAsync(
            session, connection, session.Get(PublishOptions.Timeout), token => bus.PublishEncryptionKeyAsync(session.Get(Rotate), token)));
        session.Say($"✓ Others can now encrypt for {connection.IdentityName}. The public key is {key}.");
        session.Event(new EncryptionKeyEvent(key));
    }
}
