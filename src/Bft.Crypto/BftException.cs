// The type lives in the lowest library so that every other one can derive from it. Its namespace is the one that
// applications import anyway.
namespace Bft.Client;

/// <summary>The base class of the exceptions that Bft defines. The message says what happened and what to do.</summary>
/// <remarks>
/// Errors of local files are the exception: <c>DiskException</c> and <c>KeyFileException</c> derive from
/// <c>IOException</c>.
/// </remarks>
public abstract class BftException : Exception
{
    /// <summary>Creates the exception with its message and, if there is one, the exception that caused it.</summary>
    protected BftException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }
}
