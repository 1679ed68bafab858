using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;

namespace Bft.Storage;

/// <summary>The Windows counterpart of the modes 0600 and 0700: access control lists that name only this user.</summary>
/// <remarks>SYSTEM and the Administrators group are accepted too. Like root, they can take any file anyway.</remarks>
[SupportedOSPlatform("windows")]
internal static class WindowsAccess
{
    /// <summary>The placeholder OWNER RIGHTS, which stands for the owner of the file.</summary>
    private const string OwnerRights = "S-1-3-4";

    private static SecurityIdentifier User
    {
        get
        {
            using WindowsIdentity identity = WindowsIdentity.GetCurrent();
            return identity.User!;
        }
    }

    public static void CreateDirectory(string path)
    {
        const InheritanceFlags Everything = InheritanceFlags.ContainerInherit | InheritanceFlags.ObjectInherit;
        new DirectoryInfo(path).Create(ForUserAlone(new DirectorySecurity(), Everything));
    }

    /// <summary>Creates a file that must not exist. No other user can open it, from its first moment on.</summary>
    public static FileStream CreateFile(string path, FileShare share) => new FileInfo(path).Create(
        FileMode.CreateNew,
        FileSystemRights.Read | FileSystemRights.Write | FileSystemRights.Synchronize,
        share,
        bufferSize: 1, // unbuffered
        FileOptions.None,
        ForUserAlone(new FileSecurity(), InheritanceFlags.None));

    /// <exception cref="KeyFileException">Somebody else owns the file or directory, or has any access to it.</exception>
    public static void Check(string path, bool isDirectory)
    {
        FileSystemSecurity security =
            isDirectory ? new DirectoryInfo(path).GetAccessControl() : new FileInfo(path).GetAccessControl();
        SecurityIdentifier user = User;
        IdentityReference? owner = security.GetOwner(typeof(SecurityIdentifier));
        if (!IsTrusted(owner, user))
        {
            string problem = $"belongs to {owner}, but this process runs as {user}";
            throw KeyFileProblems.IsExposed(path, isDirectory, problem, $"icacls \"{path}\" /setowner \"*{user}\"");
        }

        foreach (FileSystemAccessRule rule in security.GetAccessRules(true, true, typeof(SecurityIdentifier)))
        {
            bool grantsAccess = rule.AccessControlType == AccessControlType.Allow
                && !rule.PropagationFlags.HasFlag(PropagationFlags.InheritOnly);
            if (grantsAccess && !IsTrusted(rule.IdentityReference, user))
            {
                string grant = $"*{user}:{(isDirectory ? "(OI)(CI)F" : "F")}";
                throw KeyFileProblems.IsExposed(
                    path,
                    isDirectory,
                    $"is open to {rule.IdentityReference}, so other users could read or replace the key",
                    $"icacls \"{path}\" /inheritance:r /grant:r \"{grant}\" /remove \"*{rule.IdentityReference}\"");
            }
        }
    }

    private static bool IsTrusted(IdentityReference? who, SecurityIdentifier user) =>
        who is SecurityIdentifier id
        && (id == user
            || id.Value == OwnerRights
            || id.IsWellKnown(WellKnownSidType.LocalSystemSid)
            || id.IsWellKnown(WellKnownSidType.BuiltinAdministratorsSid));

    private static T ForUserAlone<T>(T security, InheritanceFlags inheritance)
        where T : FileSystemSecurity
    {
        security.SetAccessRuleProtection(isProtected: true, preserveInheritance: false);
        security.AddAccessRule(new FileSystemAccessRule(
            User, FileSystemRights.FullControl, inheritance, PropagationFlags.None, AccessControlType.Allow));
        return security;
    }
}
