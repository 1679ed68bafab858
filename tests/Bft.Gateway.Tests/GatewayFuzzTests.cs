using System.Buffers;
using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway.Tests;

/// <summary>Seeded mutations of valid input may be refused, but only in the way that each parser promises.</summary>
public sealed class GatewayFuzzTests
{
    private readonly Random _random = new(1);

    [Theory]
    [InlineData("101b00044d51545404c6003c0001630001770001780001750003707764", "32060001740001788206000200017401a2050003000174620200014002000ac000e000")]
    [InlineData("101c00044d5154540506003c051100000005000163020101000177000178", "3411000174000109260001610001620101787882090002020b0100017401e00700051100000000")]
    public void Packets_are_decoded_or_refused(string connect, string rest)
    {
        byte[] valid = Convert.FromHexString(connect + rest);
        Assert.True(Count(valid) >= 4);

        int refused = 0;
        for (int round = 0; round < 30_000; round++)
        {
            Exception? error = Record.Exception(() => Count(Mutated(valid)));
            refused += error is null ? 0 : Assert.IsType<MqttRefusal>(error).Reason >= Reason.UnspecifiedError ? 1 : 0;
        }

        Assert.InRange(refused, 1000, 29_000);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(30)]
    public void Event_ids_give_back_their_position_or_nothing(int streams)
    {
        Cursor position = new(new Topic("t"));
        for (byte i = 0; i < streams; i++)
        {
            position.Set(new StreamId(Sha256.Hash([i])), new CursorPosition(new Sequence(i), MessagesTaken: 7));
        }

        EventIds ids = EventIdsTests.Empty();
        string id = new EventIds.Source(ids, position).Current()!;

        Assert.Equal(position.Encode(), ids.Resolve(id, position)!.Encode());
        for (int round = 0; round < 10_000; round++)
        {
            Assert.Subset(position.Positions.Keys.ToHashSet(), ids.Resolve(MutatedText(id), position)?.Positions.Keys.ToHashSet() ?? []);
        }
    }

    [Fact]
    public void A_users_file_loads_or_names_its_fault()
    {
        string valid = $"users:\n  - name: app\n    password: {PasswordHash.Decoy}\n    publish: [rates]\n    read: [\"*\"]\n";
        UserFile.Parse(valid, "users.yaml");

        for (int round = 0; round < 3000; round++)
        {
            Assert.True(Record.Exception(() => UserFile.Parse(MutatedText(valid), "users.yaml")) is null or ClusterFileException);
        }
    }

    [Fact]
    public void A_name_comes_back_unchanged_from_a_topic_that_its_filter_spans()
    {
        NameMap names = new([new Topic("a"), new Topic("a/b")], new Topic("root"));
        for (int round = 0; round < 10_000; round++)
        {
            string name = new(_random.GetItems<char>("ab/", _random.Next(1, 7)));
            if (names.Resolve(name) is var (topic, subject))
            {
                Assert.Equal(name, names.NameOf(topic, subject));
                Assert.Contains(topic.Name, names.SpannedBy(string.Join('/', name.Split('/').Select(level => _random.Next(2) == 0 ? level : "+"))));
            }
        }
    }

    private static int Count(byte[] bytes)
    {
        (PacketCodec codec, ReadOnlySequence<byte> buffer, int count) = (new(1 << 20), new(bytes), 0);
        while (codec.TryRead(ref buffer) is not null)
        {
            count++;
        }

        return count;
    }

    private string MutatedText(string text) => Encoding.UTF8.GetString(Mutated(Encoding.UTF8.GetBytes(text)));

    private byte[] Mutated(byte[] valid)
    {
        byte[] bytes = [.. valid];
        for (int changes = _random.Next(1, 4); changes > 0; changes--)
        {
            int at = _random.Next(bytes.Length);
            bytes[at] = _random.Next(2) == 0 ? (byte)_random.Next(256) : valid[_random.Next(valid.Length)];
        }

        return bytes;
    }
}
