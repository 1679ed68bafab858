using Bft.Storage;

namespace Bft.Node;

/// <summary>One witness's bucket or prefix in an object store. Keys are relative to it. Thread-safe.</summary>
/// <remarks>A call that fails, or stops making progress, throws <see cref="ObjectStoreException"/>.</remarks>
internal interface IObjectStore
{
    /// <summary>Names the endpoint, bucket and prefix, without any secret.</summary>
    string Location { get; }

    /// <summary>The last read took so long that reading far ahead would take the line from what readers wait for.</summary>
    bool IsSlow => false;

    /// <summary>Stores a whole object. The store should refuse it if its MD5 hash differs.</summary>
    Task PutAsync(string key, Stream content, byte[] md5);

    /// <summary>Returns null if there is no such object.</summary>
    Task<StoredObject?> FindAsync(string key);

    /// <summary>Fills the destination up to the object's end. The caller's thread does none of the work.</summary>
    /// <returns>The number of bytes read, or null if there is no such object.</returns>
    Task<int?> ReadAsync(string key, long offset, Memory<byte> destination);

    /// <summary>Reads adjacent pieces of an object, with one request if it can. Each task ends when its piece has arrived.</summary>
    Task<int?>[] ReadPieces(string key, long offset, Memory<byte>[] pieces) =>
        [.. pieces.Select((piece, index) => ReadAsync(key, offset + pieces[..index].Sum(before => before.Length), piece))];

    /// <summary>Succeeds also if there is no such object.</summary>
    Task DeleteAsync(string key);

    /// <summary>Returns one page of the objects whose keys begin with a prefix, and the token of the next page.</summary>
    Task<(IReadOnlyList<StoredObject> Objects, string? Next)> ListAsync(string prefix, string? token);
}

/// <param name="Key">The key, relative to the witness's prefix.</param>
/// <param name="Length">The size in bytes.</param>
/// <param name="ETag">Changes when the object is replaced. Most stores use its MD5 hash in hex.</param>
internal sealed record StoredObject(string Key, long Length, string ETag);

/// <summary>The store works, but does not allow this request. Asking again at once does not help.</summary>
internal sealed class StoreRefusedException(string message, Exception? cause = null) : ObjectStoreException(message, cause);

/// <summary>The bucket or prefix is not the one that this witness may use.</summary>
internal sealed class ForeignStoreException(string message) : ObjectStoreException(message);
