using Bft.Crypto;

namespace Bft.Client;

/// <summary>O5: the folder of one order's votes, which lies among those of its owner's other orders.</summary>
/// <remarks>
/// Votes stay for ever, because an owner can bring an ended order back. So each owner has a limit for all its folders.
/// </remarks>
internal sealed class VoteFolder
{
    private const long OwnerBytesMax = 256L << 20;

    /// <summary>About what a file system takes for a folder and its last block.</summary>
    private const long OverheadBytes = 16 << 10;

    /// <summary>A topic can get another owner, so an order that has a folder under any owner keeps that one.</summary>
    public VoteFolder(string root, string owner, Digest order)
    {
        string name = order.ToString()[..32];
        Path = Directory.EnumerateDirectories(root).Select(folder => System.IO.Path.Combine(folder, name)).FirstOrDefault(Directory.Exists)
            ?? System.IO.Path.Combine(root, DataFolders.NameOf(owner), name);
    }

    public string Path { get; }

    /// <exception cref="InvalidOperationException">The owner's orders have used up their room.</exception>
    public void RequireRoom()
    {
        DirectoryInfo owner = Directory.GetParent(Path)!;
        if (owner.Exists && owner.EnumerateDirectories().Sum(BytesOf) > OwnerBytesMax)
        {
            throw new InvalidOperationException(
                $"The votes in its owner's orders take more than {OwnerBytesMax >> 20} MiB in {owner.FullName}. Delete only the folders "
                + "of orders that have ended for good, and start the orderer again.");
        }

        // Another order may delete an old segment meanwhile.
        static long BytesOf(DirectoryInfo order) => OverheadBytes + order.EnumerateFiles().Sum(file => file.Exists ? file.Length : 0);
    }
}
