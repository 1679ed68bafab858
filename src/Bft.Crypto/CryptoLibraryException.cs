using Bft.Client;

namespace Bft.Crypto;

/// <summary>libsodium cannot be loaded, or it failed the self-test. The message says what to do.</summary>
public sealed class CryptoLibraryException : BftException
{
    public CryptoLibraryException(string message)
        : base(message)
    {
    }

    public CryptoLibraryException(string message, Exception? innerException)
        : base(message, innerException)
    {
    }
}
