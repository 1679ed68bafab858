using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Bft.Storage;
using Microsoft.Win32.SafeHandles;

namespace Bft.ServiceDefaults;

/// <summary>Admits a TCP connection on loopback if its other end belongs to root or to this process's user.</summary>
/// <remarks>
/// Those two could read the key file anyway. TCP has no peer credentials, so the kernel is asked for the owner of the
/// client's socket, as sock_diag(7) describes. Whatever it cannot answer is refused.
/// </remarks>
internal static class PeerLogin
{
    /// <summary>The option that turns the check off.</summary>
    public const string Option = "--allow-any-local-user";

    private const int Netlink = 16; // AF_NETLINK
    private const int ClosingDatagrams = 0x80002; // SOCK_DGRAM | SOCK_CLOEXEC
    private const int SocketDiagnostics = 4; // NETLINK_SOCK_DIAG
    private const ushort ByFamily = 20; // SOCK_DIAG_BY_FAMILY

    // The offsets in the answer, which is an nlmsghdr and an inet_diag_msg.
    private const int TypeAt = 4;
    private const int RemotePortAt = 22;
    private const int UserAt = 80;
    private const int InodeAt = 84;

    /// <summary>Returns a sentence that says why the connection is refused, or null if it is admitted.</summary>
    public static string? WhyRefused(IPEndPoint server, IPEndPoint client)
    {
        if (!OperatingSystem.IsLinux() || OwnerOf(client, server) is not { } owner)
        {
            return "The system does not tell which user has made this connection, or the client has closed it already.";
        }

        return owner == 0 || owner == Posix.EffectiveUser()
            ? null
            : FormattableString.Invariant($"Only root and the user who started this server may use it, and not user {owner}.");
    }

    [SupportedOSPlatform("linux")]
    private static uint? OwnerOf(IPEndPoint local, IPEndPoint remote)
    {
        int descriptor = OpenSocket(Netlink, ClosingDatagrams, SocketDiagnostics);
        if (descriptor < 0)
        {
            return null;
        }

        using SafeFileHandle closing = new(descriptor, ownsHandle: true);
        byte[] question = QuestionAbout(local, remote);
        byte[] answer = new byte[1024];

        // The kernel answers within the write, so the read does not wait.
        if (Write(descriptor, question, question.Length) != question.Length
            || Read(descriptor, answer, answer.Length) < InodeAt + sizeof(uint)
            || BitConverter.ToUInt16(answer, TypeAt) != ByFamily)
        {
            return null;
        }

        // Without such a connection, the kernel describes a listener on its port. A closed socket seems to be root's.
        bool isOpenConnection = BinaryPrimitives.ReadUInt16BigEndian(answer.AsSpan(RemotePortAt)) == remote.Port
            && BitConverter.ToUInt32(answer, InodeAt) != 0;
        return isOpenConnection ? BitConverter.ToUInt32(answer, UserAt) : null;
    }

    /// <summary>Returns an nlmsghdr and an inet_diag_req_v2 that ask for one socket.</summary>
    private static byte[] QuestionAbout(IPEndPoint local, IPEndPoint remote)
    {
        byte[] question = new byte[72];
        Span<byte> bytes = question;
        MemoryMarshal.Write(bytes, question.Length);
        MemoryMarshal.Write(bytes[TypeAt..], ByFamily);
        MemoryMarshal.Write(bytes[6..], (ushort)1); // NLM_F_REQUEST
        bytes[16] = local.AddressFamily == AddressFamily.InterNetwork ? (byte)2 : (byte)10; // AF_INET or AF_INET6
        bytes[17] = (byte)ProtocolType.Tcp;
        BinaryPrimitives.WriteUInt16BigEndian(bytes[24..], (ushort)local.Port);
        BinaryPrimitives.WriteUInt16BigEndian(bytes[26..], (ushort)remote.Port);
        local.Address.GetAddressBytes().CopyTo(bytes[28..]);
        remote.Address.GetAddressBytes().CopyTo(bytes[44..]);
        bytes[64..].Fill(byte.MaxValue); // INET_DIAG_NOCOOKIE
        return question;
    }

    [DllImport("libc", EntryPoint = "socket")]
    private static extern int OpenSocket(int family, int type, int protocol);

    [DllImport("libc", EntryPoint = "write")]
    private static extern nint Write(int descriptor, byte[] bytes, nint count);

    [DllImport("libc", EntryPoint = "read")]
    private static extern nint Read(int descriptor, [Out] byte[] bytes, nint count);
}
