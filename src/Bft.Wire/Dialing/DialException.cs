namespace Bft.Wire.Dialing;

/// <summary>A connection could not be opened. The message is a complete explanation for the user.</summary>
internal sealed class DialException(string message, Exception? cause = null) : IOException(message, cause);
