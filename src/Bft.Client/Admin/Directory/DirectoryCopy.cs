using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Storage;

namespace Bft.Client;

/// <summary>
/// What a client has read of the directory. Its file only saves time, so one that cannot be read or written is no
/// error.
/// </summary>
internal sealed class DirectoryCopy
{
    private const byte Version = 1;

    public DirectoryCopy(Committee committee, Ownership ownership)
    {
        State = new DirectoryState(committee.Cluster, committee.Limits, Ed25519.Instance);
        State.Use(ownership);
        Era = committee.Restores.Count;
    }

    /// <summary>B6: each restore from backups begins a new copy. The earlier file stays, and shows what was lost.</summary>
    public int Era { get; }

    public DirectoryState State { get; }

    public Cursor Cursor { get; private set; } = new(ClusterDirectory.Topic);

    /// <summary>D2, D6: false if an earlier release has passed over records that have an effect now.</summary>
    public bool IsWhole =>
        !State.IsOutdated && !Cursor.Positions.Keys.Except(State.Tips.Concat(State.Void.Tips).Select(tip => tip.Stream)).Any();

    public static DirectoryCopy? Load(string path, Committee committee)
    {
        try
        {
            return File.Exists(path) ? Parse(File.ReadAllBytes(path), committee) : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    public void Save(string path)
    {
        byte[] content = DirectoryCodec.Build(writer =>
        {
            writer.Write(Version);
            foreach (byte[] part in State.Save().Prepend(Cursor.Encode()).Prepend(State.Ownership.Bytes))
            {
                writer.Write(part.Length);
                writer.Write(part);
            }
        });
        try
        {
            // The digest shows a file that a crash has torn, or that two processes wrote at once.
            byte[] digest = DirectoryCodec.Build(writer => writer.Digest(Sha256.Hash(content)));
            DurableFile.Replace(Path.GetDirectoryName(path)!, Path.GetFileName(path), [digest, content], flush: false);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or DiskException)
        {
            // The folder may be read-only, as that of a mounted key is.
        }
    }

    private static DirectoryCopy? Parse(byte[] bytes, Committee committee)
    {
        StatementReader reader = new(bytes);
        if (bytes.Length < Digest.Length || reader.Digest() != Sha256.Hash(bytes.AsSpan(Digest.Length)) || reader.U8() != Version
            || DirectoryCodec.ReadOrganisations(reader.Bytes(reader.Count(bytes.Length))) is not { } organisations
            || !Cursor.TryParse(reader.Bytes(reader.Count(bytes.Length)), out Cursor? cursor))
        {
            return null;
        }

        DirectoryCopy copy = new(committee, new Ownership(organisations)) { Cursor = cursor };
        while (!reader.IsComplete)
        {
            if (!copy.State.TryRestore(reader.Bytes(reader.Count(bytes.Length))))
            {
                return null;
            }
        }

        return copy;
    }
}
