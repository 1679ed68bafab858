using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;

namespace Bft.Amqp.Tests.Support;

/// <summary>A method such as queue.declare, and its message if it has one. A missing argument is zero or empty.</summary>
internal sealed record Command(string Name, Table Arguments)
{
    [OverloadResolutionPriority(-1)]
    public Command(string name, params (string Name, object? Value)[] arguments)
        : this(name, new Table(arguments))
    {
    }

    public Table Properties { get; init; } = [];

    public byte[] Body { get; init; } = [];

    public bool HasContent => Name is "basic.publish" or "basic.return" or "basic.deliver" or "basic.get-ok";

    /// <summary>Tells whether the broker answers this command of a client when it succeeds.</summary>
    public bool HasReply => !Arguments.Is("nowait") && Methods.Exists($"{Name}-ok");

    public Command With(string argument, object? value) => this with { Arguments = Arguments.With(argument, value) };

    public Command MapStrings(Func<string, string> map) =>
        this with { Arguments = Arguments.MapStrings(map), Properties = Properties.MapStrings(map) };

    public override string ToString()
    {
        Table shown = new(Arguments.Where(entry => entry.Value is not (false or Table { Count: 0 })));
        return HasContent ? $"{Name} {shown} {Properties} {ShowBody()}" : $"{Name} {shown}";
    }

    private string ShowBody() => Body.Length <= 40
        ? $"'{Encoding.Latin1.GetString(Body)}'"
        : $"'{Encoding.Latin1.GetString(Body, 0, 8)}' ({Body.Length} bytes, {Convert.ToHexString(SHA256.HashData(Body), 0, 6)})";
}
