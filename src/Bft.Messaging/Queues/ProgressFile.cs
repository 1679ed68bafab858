using Bft.Client;
using Bft.Crypto;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>Keeps the last record of a consumer without a group: the record's SHA-256, then the record.</summary>
internal sealed class ProgressFile : IProgressStore
{
    private const string Name = "progress";

    private readonly DirectoryLock _lock;
    private readonly string _folder;

    /// <exception cref="CursorInUseException">Another consumer uses the folder.</exception>
    public ProgressFile(string folder, string name) =>
        (_folder, _lock) = (folder, DirectoryLock.TryTake(folder) ?? throw new CursorInUseException(name, folder));

    /// <exception cref="MessagingStateException">The file is damaged.</exception>
    public GroupRecord? Load()
    {
        string path = Path.Combine(_folder, Name);
        if (!File.Exists(path))
        {
            return null;
        }

        byte[] bytes = File.ReadAllBytes(path);
        return bytes.Length > Digest.Length && new Digest(bytes.AsSpan(0, Digest.Length)) == Sha256.Hash(bytes.AsSpan(Digest.Length))
            && GroupRecord.TryParse(bytes[Digest.Length..]) is { } record
            ? record
            : throw new MessagingStateException($"The consumer's progress in {path} is damaged. Delete the file to get all jobs again.");
    }

    public Task StoreAsync(byte[] record, CancellationToken cancellationToken) => Task.Run(
        () =>
        {
            byte[] hash = new byte[Digest.Length];
            Sha256.Hash(record).CopyTo(hash);
            DurableFile.Replace(_folder, Name, [hash, record]);
        },
        CancellationToken.None);

    public ValueTask DisposeAsync()
    {
        _lock.Dispose();
        return ValueTask.CompletedTask;
    }
}
