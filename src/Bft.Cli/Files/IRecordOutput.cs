namespace Bft.Cli.Files;

/// <summary>Where messages or receipts go. If it is a file, a failed write leaves no half record in it.</summary>
internal interface IRecordOutput : IDisposable
{
    /// <summary>Whether a person's terminal shows what is written.</summary>
    bool IsTerminal { get; }

    /// <summary>Whether a message counts as read once it is written here.</summary>
    bool IsCommitted => false;

    /// <summary>Writes one or more whole records.</summary>
    /// <exception cref="CommandException">The write failed. The message names the file and the cause.</exception>
    void Write(ReadOnlySpan<byte> records);

    /// <summary>Writes one record that is too large for memory. Only an appended file takes back half of one.</summary>
    /// <exception cref="CommandException">The write failed.</exception>
    void WritePieces(IEnumerable<ReadOnlyMemory<byte>> pieces, long length)
    {
        foreach (ReadOnlyMemory<byte> piece in pieces)
        {
            Write(piece.Span);
        }
    }
}
