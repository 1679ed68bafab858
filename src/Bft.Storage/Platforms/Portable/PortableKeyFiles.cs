using Microsoft.Win32.SafeHandles;

namespace Bft.Storage;

/// <summary>Checks key files by their access control lists on Windows, and by their modes elsewhere.</summary>
/// <remarks>
/// The framework does not report the owner of a Unix file. Only the owner and root can read a file of mode 0600 in a
/// directory of mode 0700, so the missing check matters to root alone.
/// </remarks>
internal static class PortableKeyFiles
{
    public static SecretBytes Read(string path, int bytesMax, bool isStrict)
    {
        string directory = FindDirectory(path);
        try
        {
            FileInfo key = new(path);
            if (key.LinkTarget is not null)
            {
                key = isStrict ? throw KeyFileProblems.IsLink(path) : new FileInfo(PathTarget.Of(path));
            }

            if (File.GetAttributes(key.FullName).HasFlag(FileAttributes.Directory))
            {
                throw KeyFileProblems.IsNotRegular(path);
            }

            if (isStrict)
            {
                CheckAccess(directory, isDirectory: true);
                CheckAccess(path, isDirectory: false);
            }

            if (key.Length == 0)
            {
                // The framework cannot tell a pipe from an empty file, and opening a pipe would wait for ever.
                return new SecretBytes(0);
            }

            using SafeFileHandle file = File.OpenHandle(path);
            return KeyFile.ReadAll(file, path, bytesMax);
        }
        catch (FileNotFoundException)
        {
            throw KeyFileProblems.Missing(path);
        }
        catch (Exception cause) when (cause is not KeyFileException && DiskException.IsRefusal(cause))
        {
            throw KeyFileProblems.CannotOpen(path, cause.Message);
        }
    }

    /// <summary>Throws unless the directory is private and the name is free.</summary>
    public static void CheckPlaceForNew(string path)
    {
        CheckAccess(FindDirectory(path), isDirectory: true);
        if (Path.Exists(path))
        {
            throw KeyFileProblems.Exists(path);
        }
    }

    private static string FindDirectory(string path)
    {
        string directory = Path.GetDirectoryName(path)!;
        try
        {
            PortablePlatform.Instance.CheckDirectory(directory);
            return directory;
        }
        catch (DiskException refused)
        {
            throw KeyFileProblems.CannotOpenDirectory(path, refused.InnerException!.Message);
        }
    }

    private static void CheckAccess(string path, bool isDirectory)
    {
        if (OperatingSystem.IsWindows())
        {
            WindowsAccess.Check(path, isDirectory);
        }
        else
        {
            KeyFileProblems.CheckMode(path, isDirectory, (int)File.GetUnixFileMode(path));
        }
    }
}
