using Bft.Cli.Output;

namespace Bft.Cli.Files;

/// <summary>A file or standard input that a command reads once. Its errors name the file and the cause.</summary>
internal sealed class InputFile(Stream source, string role, string path) : ReadOnlyStream(source)
{
    /// <summary>The name that stands for standard input.</summary>
    public const string StandardInput = "-";

    private volatile bool _isReading;

    /// <summary>Whether an asynchronous read is waiting for input. Any thread may ask.</summary>
    public bool IsReading => _isReading;

    /// <param name="path">The file, as the user named it.</param>
    /// <param name="role">What errors call the file, such as "the input file".</param>
    /// <param name="code">The exit code if the file cannot be opened.</param>
    /// <exception cref="CommandException">The file cannot be opened.</exception>
    public static InputFile Open(string path, string role, ExitCode code)
    {
        FileStreamOptions options = new() { Share = FileShare.ReadWrite, BufferSize = 0, Options = FileOptions.SequentialScan };
        return new InputFile(FileProblem.Explaining($"read {role}", path, () => new FileStream(path, options), code), role, path);
    }

    public static InputFile OpenStandardInput() => new(StandardDescriptors.OpenInput(), "standard", "input");

    /// <summary>Reports a missing file or a directory without opening anything, because opening a pipe can block.</summary>
    /// <exception cref="CommandException">The path names no file.</exception>
    public static void CheckExists(string path, string role)
    {
        FileAttributes attributes = FileProblem.Explaining($"read {role}", path, () => File.GetAttributes(path), ExitCode.Usage);
        CommandException.ThrowIf(attributes.HasFlag(FileAttributes.Directory), $"{path} is a directory. Name a file instead.");
    }

    /// <summary>Reads any stream to its end. Returns null if it is too long.</summary>
    public static async Task<byte[]?> ReadAllAsync(Stream input, int bytesMax, CancellationToken cancellationToken)
    {
        using MemoryStream all = new();
        byte[] buffer = new byte[64 * 1024];

        // Reading a terminal or a pipe cannot be cancelled, only left alone.
        while (all.Length <= bytesMax && await input.ReadAsync(buffer, cancellationToken).AsTask().WaitAsync(cancellationToken) is > 0 and int count)
        {
            all.Write(buffer, 0, count);
        }

        return all.Length <= bytesMax ? all.ToArray() : null;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        try
        {
            return Source.Read(buffer);
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of($"read {role}", path, error);
        }
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            _isReading = true;
            return await Source.ReadAsync(buffer, cancellationToken);
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of($"read {role}", path, error);
        }
        finally
        {
            _isReading = false;
        }
    }
}
