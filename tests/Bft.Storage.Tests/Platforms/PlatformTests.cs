using System.Diagnostics;
using System.Net.Sockets;

namespace Bft.Storage.Tests;

/// <summary>How an implementation is chosen, and how the two work on the same files.</summary>
public sealed class PlatformTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public static TheoryData<string, string> Pairs { get; } = new()
    {
        { "linux", "linux" }, { "linux", "portable" }, { "portable", "linux" }, { "portable", "portable" },
    };

    public void Dispose() => _directory.Dispose();

    [Theory]
    [MemberData(nameof(Pairs))]
    public void A_lock_excludes_every_implementation_until_it_is_released(string holder, string other)
    {
        string path = _directory["lock"];
        using (IFileLock? held = Named(holder).TryLock(path))
        {
            Assert.True(held?.IsInPlace);
            Assert.Null(Named(other).TryLock(path));
            Assert.Null(Named(other).TryLock(path)); // the failed attempt released nothing
        }

        using IFileLock? again = WhenFree(() => Named(other).TryLock(path));
        File.Delete(path);
        Assert.False(again.IsInPlace);
    }

    [Theory]
    [MemberData(nameof(Pairs))]
    public void A_writers_turn_excludes_readers_and_writers_of_every_implementation(string holder, string other)
    {
        AssertExcludes(FileAccess.Write, FileAccess.Write);
        AssertExcludes(FileAccess.Write, FileAccess.Read);
        AssertExcludes(FileAccess.Read, FileAccess.Write);

        void AssertExcludes(FileAccess held, FileAccess wanted)
        {
            string path = _directory[$"{held}-{wanted}"];
            using (FileStream? turn = Named(holder).TryOpenInTurn(path, FileMode.OpenOrCreate, held))
            {
                Assert.NotNull(turn);
                Assert.Null(Named(other).TryOpenInTurn(path, FileMode.Open, wanted));
            }

            WhenFree(() => Named(other).TryOpenInTurn(path, FileMode.Open, wanted)).Dispose();
        }
    }

    [Theory]
    [MemberData(nameof(Pairs))]
    public void A_key_that_one_implementation_wrote_passes_the_checks_of_the_other(string writer, string reader)
    {
        Named(writer).CreateDirectory(_directory["keys"]);
        Named(writer).WriteKey(_directory["keys/a.key"], [1, 2, 3]);

        using SecretBytes key = Named(reader).ReadKey(_directory["keys/a.key"], 10, isStrict: true);

        Assert.Equal([1, 2, 3], key.Span.ToArray());
    }

    [Theory]
    [InlineData("", nameof(LinuxPlatform), "portable")]
    [InlineData("portable", nameof(PortablePlatform), "linux")]
    public async Task The_variable_chooses_the_implementation_whose_lock_ends_with_its_process(
        string variable, string chosen, string other)
    {
        using Process holder = StartLocking(("BFT_PLATFORM", variable));
        Assert.Equal($"{Program.Taken} {chosen}", await holder.StandardOutput.ReadLineAsync());
        Assert.Null(Named(other).TryLock(_directory["lock"]));

        holder.Kill();
        await holder.WaitForExitAsync();

        WhenFree(() => Named(other).TryLock(_directory["lock"])).Dispose();
    }

    [Fact]
    public async Task The_portable_implementation_refuses_to_go_on_without_locks()
    {
        using Process process = StartLocking(("BFT_PLATFORM", "portable"), ("DOTNET_SYSTEM_IO_DISABLEFILELOCKING", "1"));
        process.StandardInput.Close();

        Assert.Contains("cannot be locked", await process.StandardOutput.ReadToEndAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_witness_uses_the_Linux_implementation_whatever_its_caller_uses()
    {
        IPlatform before = Platform.Current;

        Assert.Same(LinuxPlatform.Instance, await RunAsWitnessAsync());
        Assert.Same(before, Platform.Current);

        static async Task<IPlatform> RunAsWitnessAsync()
        {
            Assert.True(Platform.TryUseLinuxCalls());
            return await Task.Run(() => Platform.Current);
        }
    }

    [Fact]
    public void Only_the_Linux_implementation_dials_a_Unix_socket()
    {
        using Socket listener = new(AddressFamily.Unix, SocketType.Stream, default);
        listener.Bind(new UnixDomainSocketEndPoint(_directory["w0.sock"]));

        Assert.Equal(Platform.Current is LinuxPlatform, new LocalSocket(_directory["w0.sock"], _ => { }).IsThere());
    }

    private static IPlatform Named(string name) => name == "linux" ? LinuxPlatform.Instance : PortablePlatform.Instance;

    /// <summary>A process that another test is starting holds a copy of each open file for a moment.</summary>
    private static T WhenFree<T>(Func<T?> take)
        where T : class
    {
        T? taken = null;
        Assert.True(SpinWait.SpinUntil(() => (taken = take()) is not null, TimeSpan.FromSeconds(30)), "It stays locked.");
        return taken!;
    }

    private Process StartLocking(params (string Name, string Value)[] variables)
    {
        ProcessStartInfo start = new("dotnet", ["exec", typeof(Program).Assembly.Location, TestParty.Option, Program.Lock, _directory.Root])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        foreach ((string name, string value) in variables)
        {
            start.Environment[name] = value;
        }

        return Process.Start(start)!;
    }
}
