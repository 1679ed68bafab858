namespace Bft.Storage;

/// <summary>How strictly the owner and mode of a private key file are checked.</summary>
public enum KeyPermissions
{
    /// <summary>The file and its directory must belong to this user and be closed to others. Links are refused.</summary>
    Strict,

    /// <summary>
    /// Any readable regular file is accepted, also through symbolic links. Use this where the host protects the key, as
    /// with Kubernetes Secrets and systemd credentials.
    /// </summary>
    Relaxed,
}
