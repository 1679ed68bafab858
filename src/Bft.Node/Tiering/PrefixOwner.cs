using System.Security.Cryptography;
using System.Text;
using Bft.Storage;

namespace Bft.Node;

/// <summary>The object that says which witness uses a prefix. Its first line is the owner, and its second the folder.</summary>
internal static class PrefixOwner
{
    private const string Key = "bft-owner";
    private const int LengthMax = 512;

    /// <summary>Returns the folder that the object names, or null if the prefix is unused. It writes nothing.</summary>
    /// <exception cref="ForeignStoreException">The prefix is another witness's, or lacks this witness's objects.</exception>
    public static async Task<string?> CheckAsync(SegmentTier tier)
    {
        (IObjectStore store, TierManifest manifest) = (tier.Options.Store, tier.Manifest);
        byte[] bytes = new byte[LengthMax];
        int? count = await store.ReadAsync(Key, 0, bytes).ConfigureAwait(false);
        string[] lines = Encoding.UTF8.GetString(bytes, 0, count ?? 0).Split('\n');
        if (count is not null && lines[0] != tier.Options.Owner)
        {
            if (!lines[0].StartsWith("witness ", StringComparison.Ordinal))
            {
                // This may pass by itself, so it must not end the witness.
                throw new ObjectStoreException(
                    $"The object {Key} in {store.Location} names no witness. A proxy may be answering in place of the store.");
            }

            throw new ForeignStoreException(
                $"{store.Location} belongs to '{lines[0]}', as its object {Key} says, but this is {tier.Options.Owner}. "
                + "Give each witness a bucket or prefix of its own.");
        }

        string? folder = lines.ElementAtOrDefault(1);
        return folder == manifest.Folder || manifest.Location == store.Location || tier.Evicted.IsEmpty
            ? folder
            : throw new ForeignStoreException(
                $"This witness has {tier.Evicted.Count} segments in {manifest.Location}, but it is now set to use "
                + $"{store.Location}. Go back to the first, or copy all its objects, with {Key}, to the second.");
    }

    /// <summary>Takes the prefix. Returns the folder of an earlier data directory of this witness, if there was one.</summary>
    public static string? TakeOwnership(SegmentTier tier)
    {
        string? folder = StoreWaiting.For(CheckAsync(tier));
        if (folder != tier.Manifest.Folder)
        {
            byte[] bytes = Encoding.UTF8.GetBytes($"{tier.Options.Owner}\n{tier.Manifest.Folder}\n");
            using MemoryStream content = new(bytes);
            StoreWaiting.For(tier.Options.Store.PutAsync(Key, content, CryptographicOperations.HashData(HashAlgorithmName.MD5, bytes)));
        }

        tier.SetLocation(tier.Options.Store.Location);
        tier.IsOwnerConfirmed = true;
        return folder == tier.Manifest.Folder ? null : folder;
    }
}
