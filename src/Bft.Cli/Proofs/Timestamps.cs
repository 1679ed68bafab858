using System.CommandLine;
using System.Runtime.ExceptionServices;
using Bft.Client;
using Bft.Protocol.Receipts;

namespace Bft.Cli.Proofs;

/// <summary>`--timestamp`: adds a proof of time to receipts. If that fails, they are still saved, and the command fails afterwards.</summary>
internal sealed class Timestamps(Session session, BftClient client)
{
    private TooFewAnswersException? _failure;

    public static Option<bool> Option { get; } = new("--timestamp")
    {
        Description = "Make each receipt prove by when its messages existed.",
    };

    public static void Check(Session session, Option<string?> receipt) =>
        CommandException.ThrowIf(session.Get(Option) && session.Get(receipt) is null, "--timestamp needs --receipt FILE.");

    public async Task<Receipt> AddAsync(Receipt receipt)
    {
        try
        {
            return session.Get(Option) && _failure is null ? await client.Receipts.AddTimestampAsync(receipt, session.Interrupted) : receipt;
        }
        catch (TooFewAnswersException failure)
        {
            Session.Warn("warning: the witnesses gave no timestamp. The messages are certified, and their receipts are saved without one.");
            _failure = failure;
            return receipt;
        }
        catch (OperationCanceledException)
        {
            return receipt;
        }
    }

    public void ThrowIfFailed()
    {
        if (_failure is not null)
        {
            ExceptionDispatchInfo.Throw(_failure);
        }
    }
}
