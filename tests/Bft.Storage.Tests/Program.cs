using System.Net.Sockets;
using Bft.Configuration;
using Xunit.Runner.InProc.SystemConsole;

namespace Bft.Storage.Tests;

/// <summary>
/// A process of its own. For <see cref="FileDiskOrderTests"/> it makes a journal in a directory, and one commit in it, or a key; for <see cref="Sockets.LocalSocketTests"/> it listens on a Unix socket until
/// its input ends, and for <see cref="FileTurnTests"/> it keeps a turn at a file as long. For <see cref="PlatformTests"/> it keeps the lock of a directory.
/// </summary>
internal static class Program
{
    public const string Poisoned = "poisoned";
    public const string Durable = "durable";
    public const string Key = "key";
    public const string Flush = "flush";
    public const string Chain = "chain";
    public const string Replace = "replace";
    public const string Lock = "lock";
    public const string Listen = "listen";
    public const string Listening = "listening";
    public const string Turn = "turn";
    public const string Taken = "taken";

    private static async Task<int> Main(string[] args)
    {
        if (args is not [TestParty.Option, .. string[] arguments])
        {
            return await ConsoleRunner.Run(args);
        }

        Play(arguments);
        return 0;
    }

    private static void Play(string[] arguments)
    {
        if (arguments is [Listen, string place])
        {
            using Socket listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            listener.Bind(new UnixDomainSocketEndPoint(place));
            listener.Listen();
            Console.WriteLine(Listening);
            _ = Console.In.ReadToEnd();
            return;
        }

        if (arguments is [Turn, string shared])
        {
            using FileStream file = File.Open(shared, FileMode.Create, FileAccess.Write, FileShare.ReadWrite);
            FileTurn.TakeAsync(file, CancellationToken.None).GetAwaiter().GetResult();
            Console.WriteLine(Taken);
            _ = Console.In.ReadToEnd();
            return;
        }

        if (arguments is [Lock, string directory])
        {
            Console.WriteLine(TryLock(directory, out DirectoryLock? taken));
            using (taken)
            {
                _ = Console.In.ReadToEnd();
            }

            return;
        }

        if (arguments is [Flush, string flushed])
        {
            using FileStream file = File.Create(flushed);
            DiskException? refused = Record.Exception(() => FileDisk.Flush(file)) as DiskException;
            Console.WriteLine($"{refused?.Operation} {refused?.Errno}");
            return;
        }

        if (arguments is [Chain or Replace, string copy])
        {
            Exception? refused = Record.Exception(arguments[0] == Chain
                ? () => CommitteeFiles.SaveCopy(copy, Chains.At(epoch: 1))
                : () => DurableFile.Replace(Path.GetDirectoryName(copy)!, Path.GetFileName(copy), ["new"u8.ToArray()]));
            Console.WriteLine(refused is DiskException disk ? $"{disk.Operation} {disk.Errno}" : refused?.Message ?? Durable);
            return;
        }

        if (arguments is [Key, string path])
        {
            KeyFile.Create(path, new byte[KeyFile.SeedBytes]);
            return;
        }

        using Journal journal = Journal.Open(FileDisk.At(arguments[0]), JournalExtensions.Small, new ReplayedRecords());
        journal.AppendNumbered(1);
        JournalCommit commit = journal.Seal()!;
        try
        {
            commit.Perform();
            journal.OnDurable(commit);
            Console.WriteLine(Durable);
        }
        catch (DiskException refused)
        {
            bool isPoisoned = Record.Exception(() => journal.AppendNumbered(2)) is JournalPoisonedException;
            Console.WriteLine($"{(isPoisoned ? Poisoned : "")} {refused.Operation} {refused.Errno}");
        }
    }

    private static string TryLock(string directory, out DirectoryLock? taken)
    {
        taken = null;
        try
        {
            taken = DirectoryLock.TryTake(directory);
            return $"{(taken is null ? "busy" : Taken)} {Platform.Current.GetType().Name}";
        }
        catch (DiskException refused)
        {
            return refused.Message;
        }
    }
}
