using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Type = System.Type;

namespace Bft.Messaging.Tests;

/// <summary>Which payloads are values of a type, and which would only be read as defaults.</summary>
public sealed class SerializerTests
{
    [Fact]
    public void Only_a_type_that_no_payload_fits_is_unreadable()
    {
        JsonMessageSerializer json = JsonMessageSerializer.Default;

        Assert.All([json.WhyUnreadable<IDisposable>(), json.WhyUnreadable<Misnamed>(), json.WhyUnreadable<Stream>()], Assert.NotNull);
        Assert.All(
            [json.WhyUnreadable<Resize>(), json.WhyUnreadable<Shape>(), json.WhyUnreadable<Picky>(), json.WhyUnreadable<int>(), json.WhyUnreadable<IList<int>>()],
            Assert.Null);
    }

    [Theory]
    [InlineData(typeof(Resize), """{"fileName":"a","width":1}""")]
    [InlineData(typeof(Resize), """{"FileName":"a","Width":"1","added":true}""")]
    [InlineData(typeof(Resize), "\uFEFF{\"fileName\":null,\"_width\":1}")]
    [InlineData(typeof(Order), """{"id":1,"first":{},"rest":[{"width":2}],"named":{"x":{"width":3}},"at":{"x":1}}""")]
    [InlineData(typeof(Ping), "{}")]
    [InlineData(typeof(Computed), """{"kind":"ping"}""")]
    [InlineData(typeof(Sparse), "{}")]
    [InlineData(typeof(Open), """{"anything":1}""")]
    [InlineData(typeof(Shape), """{"$type":"dot"}""")]
    [InlineData(typeof(Shape), """{"$type":"circle","radius":2}""")]
    [InlineData(typeof(Dictionary<string, int>), "{}")]
    [InlineData(typeof(JsonElement), """{"a":{}}""")]
    public void A_payload_of_the_type_is_read(Type type, string json) => Assert.Null(ProblemWith(type, json));

    [Theory]
    [InlineData(typeof(Resize), """{"pair":"EURUSD"}""", "none of the members of Resize: fileName, width")]
    [InlineData(typeof(Resize), "{}", "none of the members of Resize")]
    [InlineData(typeof(Resize), "null", "the JSON value null")]
    [InlineData(typeof(Resize), """{"area":4}""", "none of the members of Resize")]
    [InlineData(typeof(Resize), """{"file_name":"a","width":1}""", "'file_name' where Resize has 'fileName'")]
    [InlineData(typeof(Resize[]), """[{"width":1},{"pair":"x"}]""", "none of the members of Resize")]
    [InlineData(typeof(Order), """{"id":1,"first":{"pair":"x"}}""", "none of the members of Resize")]
    [InlineData(typeof(Order), """{"id":1,"named":{"x":{"file-name":"a","width":1}}}""", "'file-name' where")]
    [InlineData(typeof(Order), """{"id":1,"at":{"z":1}}""", "none of the members of Point")]
    [InlineData(typeof(Ping), """{"width":1}""", "Ping has no member that can be set")]
    [InlineData(typeof(Hidden), """{"width":1}""", "Hidden has no member that can be set")]
    [InlineData(typeof((string, int)), "{}", "none of the members")]
    public void A_payload_that_would_become_defaults_is_refused(Type type, string json, string reason) =>
        Assert.Contains(reason, ProblemWith(type, json), StringComparison.Ordinal);

    [Theory]
    [InlineData(typeof(Resize), """{"fileName":"a","width":1}""", null)]
    [InlineData(typeof(Resize), """{"fileName":"a"}""", "The member 'width' of Resize is missing.")]
    [InlineData(typeof(Resize), """{"fileName":null,"width":1}""", "The member 'fileName' of Resize is null.")]
    [InlineData(typeof(Order), """{"id":1,"first":null,"rest":null,"named":null,"at":null}""", null)]
    [InlineData(typeof(Order), """{"id":1,"first":null,"rest":null,"named":null,"at":{"x":1}}""", "The member 'y' of Point is missing.")]
    [InlineData(typeof(Shape), """{"$type":"circle"}""", "The member 'radius' of Circle is missing.")]
    [InlineData(typeof(Sparse), "{}", null)]
    public void The_strict_option_wants_every_member(Type type, string json, string? reason) =>
        Assert.Equal(reason, ProblemWith(type, json, isStrict: true));

    [Fact]
    public void The_names_of_the_serializer_options_count()
    {
        JsonMessageSerializer snake = new(new JsonSerializerOptions { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower });

        Assert.Equal(new Resize("a", 1), snake.Deserialize<Resize>("""{"file_name":"a","width":1}"""u8.ToArray()));
        Assert.Throws<JsonException>(() => snake.Deserialize<Resize>("""{"file_name":"a","Width":1}"""u8.ToArray()));
    }

    [Fact]
    public void Public_fields_are_members_by_default()
    {
        JsonMessageSerializer json = JsonMessageSerializer.Default;

        Assert.Equal(new Size(new(3, 4)), json.Deserialize<Size>(json.Serialize(new Size(new(3, 4)))));
        Assert.Equal(("a", 1), json.Deserialize<(string, int)>(json.Serialize(("a", 1))));
    }

    [Fact]
    public void Options_that_would_leave_out_a_public_field_are_refused()
    {
        JsonMessageSerializer json = new(new JsonSerializerOptions(JsonSerializerDefaults.Web));

        Assert.Contains("Vector2.X", Assert.Throws<NotSupportedException>(() => json.Serialize<Size[]>([])).Message, StringComparison.Ordinal);
        Assert.Contains("IncludeFields", json.WhyUnreadable<Size>(), StringComparison.Ordinal);
        Assert.Null(json.WhyUnreadable<Order>());
    }

    [Fact]
    public void Protobuf_is_refused_if_the_type_knows_none_of_its_fields()
    {
        ProtobufMessageSerializer protobuf = ProtobufMessageSerializer.Default;
        byte[] other = new StringValue { Value = "text" }.ToByteArray();
        byte[] newer = [.. new Duration { Seconds = 5 }.ToByteArray(), 0x18, 1];

        Assert.Throws<InvalidDataException>(() => protobuf.Deserialize<Duration>(other));
        Assert.Equal(newer, protobuf.Deserialize<Duration>(newer).ToByteArray());
        Assert.Equal(new Duration(), protobuf.Deserialize<Duration>(protobuf.Serialize(new Duration())));
    }

    private static string? ProblemWith(Type type, string json, bool isStrict = false) =>
        (string?)((Func<string, bool, string?>)Read<int>).Method.GetGenericMethodDefinition().MakeGenericMethod(type).Invoke(null, [json, isStrict]);

    private static string? Read<T>(string json, bool isStrict) =>
        Record.Exception(() => JsonMessageSerializer.Default.Deserialize<T>(Encoding.UTF8.GetBytes(json), isStrict))?.Message;

    public sealed record Resize(string FileName, int Width)
    {
        public int Area => Width * Width;
    }

    public sealed record Order(int Id, Resize? First, IReadOnlyList<Resize>? Rest, IReadOnlyDictionary<string, Resize>? Named, Point? At);

    [System.Runtime.InteropServices.StructLayout(System.Runtime.InteropServices.LayoutKind.Auto)]
    public sealed class Misnamed(string file)
    {
        public string Name => file;
    }

    public sealed class Picky
    {
        public Picky(int width) => Width = width > 0 ? width : throw new InvalidOperationException("The width must be positive.");

        public int Width { get; }
    }

    public readonly record struct Point(int X, int Y);

    public sealed record Size(System.Numerics.Vector2 Extent);

    public sealed record Ping;

    public sealed record Computed
    {
        public string Kind { get; } = "ping";
    }

    public sealed record Hidden
    {
        public int Width { get; private set; }
    }

    public sealed record Sparse([property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Note);

    public sealed record Open
    {
        [JsonExtensionData]
        public IDictionary<string, JsonElement>? Rest { get; init; }
    }

    [JsonDerivedType(typeof(Dot), "dot")]
    [JsonDerivedType(typeof(Circle), "circle")]
    public abstract record Shape;

    public sealed record Dot : Shape;

    public sealed record Circle(int Radius) : Shape;
}
