namespace Bft.Storage.Tests;

/// <summary>A test that needs root, to give a file to another user.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class RootFactAttribute : ProgramFactAttribute
{
    public RootFactAttribute()
    {
        if (!Environment.IsPrivilegedProcess)
        {
            Skip = "Only root can give a file to another user.";
        }
    }
}
