using System.Runtime.InteropServices;
using Bft.Client;

namespace Bft.Messaging;

/// <summary>A place in a stream: just before one message, or after the last one.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 4)]
internal readonly record struct Offset(ulong Sequence, int Index)
{
    public static bool operator <(Offset left, Offset right) =>
        left.Sequence < right.Sequence || (left.Sequence == right.Sequence && left.Index < right.Index);

    public static bool operator >(Offset left, Offset right) => right < left;

    public static Offset Before(MessagePosition message) => new(message.Sequence.Value, message.Index);

    public static Offset Max(Offset left, Offset right) => left < right ? right : left;
}
