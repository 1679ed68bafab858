namespace Bft.Cli.Files;

/// <summary>The base of a stream that reads another one from start to end, and owns it.</summary>
internal abstract class ReadOnlyStream(Stream source) : SequentialStream
{
    public override bool CanRead => true;

    public override bool CanWrite => false;

    protected Stream Source { get; } = source;

    public override void Flush()
    {
    }

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            Source.Dispose();
        }

        base.Dispose(disposing);
    }
}
