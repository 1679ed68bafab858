namespace Bft.Gateway;

/// <summary>Writes and reads the values that are saved in the gateway's own topic.</summary>
internal static class Binary
{
    public static byte[] Write(Action<BinaryWriter> write)
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes);
        write(writer);
        return bytes.ToArray();
    }

    /// <exception cref="FormatException">The bytes are damaged.</exception>
    public static T Read<T>(byte[] bytes, Func<BinaryReader, T> read) => Read(new MemoryStream(bytes, writable: false), read);

    /// <exception cref="FormatException">The bytes are damaged.</exception>
    public static T Read<T>(Stream bytes, Func<BinaryReader, T> read)
    {
        using BinaryReader reader = new(bytes);
        try
        {
            return read(reader);
        }
        catch (Exception error) when (error is IOException or ArgumentException or OverflowException or KeyNotFoundException)
        {
            throw new FormatException("A saved value is damaged.", error);
        }
    }

    public static bool IsAtEnd(this BinaryReader reader) => reader.BaseStream.Position == reader.BaseStream.Length;

    public static byte[] ReadExactly(this BinaryReader reader, int count) =>
        count <= reader.BaseStream.Length - reader.BaseStream.Position
            ? reader.ReadBytes(count)
            : throw new EndOfStreamException();

    public static byte[] ReadRest(this BinaryReader reader) =>
        reader.ReadBytes((int)(reader.BaseStream.Length - reader.BaseStream.Position));

    public static string? ReadOptional(this BinaryReader reader) => reader.ReadBoolean() ? reader.ReadString() : null;

    public static void WriteOptional(this BinaryWriter writer, string? text)
    {
        writer.Write(text is not null);
        if (text is not null)
        {
            writer.Write(text);
        }
    }
}
