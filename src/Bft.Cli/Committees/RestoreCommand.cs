using System.CommandLine;
using System.Text;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Cli.Committees;

/// <summary>`bft committee restore`: adds an operator's signature to the declaration of a restore. It calls no witness.</summary>
internal static class RestoreCommand
{
    private static readonly Argument<string> Declaration = new("FILE")
    {
        Description = "The declaration, which goes from one operator to the next. The first operator's run creates it.",
    };

    private static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Do not ask." };

    public static Command Create() => new Subcommand(
        "restore", "Declare that the witnesses were restored from backups, before they start again.", RunAsync)
    {
        Takes =
        [
            Declaration, Yes, CommitteeCommand.Out, Options.Cluster, WitnessKeyOptions.Key, WitnessKeyOptions.Index, HostOptions.Data,
            HostOptions.KeyPermissions,
        ],
    };

    private static async Task RunAsync(Session session)
    {
        string key = WitnessKeyOptions.RequiredFileOf(session);
        string path = session.Get(Declaration);
        CommandException.ThrowIf(path.Length == 0, "the file's name must not be empty.");
        ClusterFile cluster = ClusterFolder.Of(session).Load();
        Committee known = CommitteeConnection.KnownTo(session, key, cluster);
        string chain = CommitteeCommand.ChainPathOf(session);
        CommitteeCommand.RequireReplaceable(chain, file => known = CommitteeFiles.LoadChain(file, known));
        RestoreDeclaration declaration = Path.Exists(path) ? RestoreDeclaration.Load(path, known) : new RestoreDeclaration(known);
        RequireNotStarted(CommitteeConnection.DataOf(session, key), declaration, known, path);
        if (declaration.Declared is null && declaration.Restored == known)
        {
            Sign(session, declaration, key);
            await ConfirmAsync(session, cluster, known);
            ReplacedFile.WriteAll(path, "the declaration", Encoding.ASCII.GetBytes(declaration.Text));
        }

        Committee? declared = declaration.Restored == known ? declaration.Declared : known;
        if (declared is not null)
        {
            ReplacedFile.WriteAll(chain, "the chain", Encoding.ASCII.GetBytes(CommitteeFiles.ChainText(declared)));
        }

        Report(session, declaration, path, declared is null ? null : chain, isNews: declaration.Restored == known);
    }

    private static void RequireNotStarted(string data, RestoreDeclaration declaration, Committee known, string path)
    {
        if (Directory.Exists(data))
        {
            using DirectoryLock unused = DirectoryLock.TryTake(data) ?? throw new CommandException(
                ExitCode.Usage, $"a witness is running on {data}. Stop all witnesses first, and follow docs/restore.md.");
        }

        Committee restored = declaration.Restored;
        bool hasRun = CommitteeFiles.LoadCopy(Path.Combine(data, ClusterFile.ChainFileName), restored) != restored;
        CommandException.ThrowIf(
            known != restored && (hasRun || known.Previous != restored),
            $"{path} declares an earlier restore, and the cluster has run since. Each restore needs a new file.",
            ExitCode.Invalid);
    }

    private static void Sign(Session session, RestoreDeclaration declaration, string key)
    {
        foreach (string file in CommitteeConnection.KeyFilesOf(key))
        {
            using SecretBytes seed = KeyFile.Load(file, HostOptions.KeyPermissionsOf(session));
            using Ed25519Signer signer = new(seed.Span);
            if (declaration.TrySign(signer))
            {
                return;
            }
        }

        throw new CommandException(ExitCode.Invalid, $"{key} is not the key of a member in epoch {declaration.Restored.Epoch.Value}. "
            + $"Use the witness's newest key, and the newest {ClusterFile.ChainFileName}.");
    }

    private static async Task ConfirmAsync(Session session, ClusterFile cluster, Committee known)
    {
        session.Say($"""
            This declares that cluster '{cluster.Genesis.Name}' was restored from backups, and that its last epoch was {known.Epoch.Value}.
            All streams end, and proofs will say for ever that earlier messages may be lost.
            """);
        if (session.Get(Yes))
        {
            return;
        }

        CommandException.ThrowIf(Console.IsInputRedirected || session.IsJson, "nothing was signed. Pass --yes to sign the declaration.");
        CommandException.ThrowIf(!await Prompt.AskAsync(session, "Sign it? A signature cannot be withdrawn."), "nothing was signed.");
    }

    private static void Report(Session session, RestoreDeclaration declaration, string path, string? chain, bool isNews)
    {
        int quorum = declaration.Restored.Size.Quorum;
        uint epoch = declaration.Restored.Epoch.Value + 1;
        if (chain is null)
        {
            session.Answer($"✓ Signed. {path} has {declaration.Signers.Count()} of the {quorum} signatures that are needed.");
            session.Say("Send it to another operator, who runs the same command. Start no witness yet.");
        }
        else
        {
            session.Answer($"✓ The restore is declared, and begins epoch {epoch}. It is in {chain}.");
            session.Say($"Put that file next to every witness's cluster.yaml, as {ClusterFile.ChainFileName}, and then start the witnesses.");
            session.Say("The clients and the retention of each organisation then wait until its admin has run `bft directory confirm`.");
        }

        if (!isNews)
        {
            Session.Warn("warning: the chain had this restore already. If any witness has run since, declare another with a new file.");
        }

        IEnumerable<int> signers = declaration.Signers.Select(witness => witness.Value);
        session.Event(new RestoreEvent(epoch, signers, quorum, Declared: chain is not null, chain));
    }
}
