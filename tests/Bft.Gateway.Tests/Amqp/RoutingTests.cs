using Bft.Gateway.Amqp;

namespace Bft.Gateway.Tests.Amqp;

public sealed class RoutingTests
{
    private readonly Exchange _exchange = new(1, "x", new(ExchangeType.Topic, true, false, false, null));

    [Fact]
    public void A_topic_exchange_matches_as_the_definition_says_while_bindings_come_and_go()
    {
        Random random = new(1);
        for (int round = 0; round < 600; round++)
        {
            Binding binding = new(round, _exchange, _exchange, Key(["a", "b", "", "*", "#"]), default);
            if (_exchange.Find(binding) is { } same)
            {
                _exchange.Remove(same);
            }
            else
            {
                _exchange.Add(binding);
            }

            string key = Key(["a", "b", ""]);
            Assert.Equal(
                _exchange.Outgoing.Where(one => Matches(Words(one.Key), Words(key))).Select(one => one.Number).Order(),
                Match(key).Select(one => one.Number).Order());
        }

        string Key(string[] words) => string.Join('.', random.GetItems(words, random.Next(5)));
    }

    [Fact]
    public void A_key_with_many_hashes_takes_no_exponential_time()
    {
        _exchange.Add(new Binding(1, _exchange, _exchange, string.Concat(Enumerable.Repeat("#.a.", 60)) + "b", default));

        Assert.Empty(Match(string.Join('.', Enumerable.Repeat("a", 127))));
    }

    [Fact]
    public void A_binding_that_many_keys_of_a_message_match_is_found_once()
    {
        _exchange.Add(new Binding(1, _exchange, _exchange, "#", default));
        List<Binding> found = [];

        _exchange.Match(new Content("x", "a", BasicProperties.None, default) { Copies = ["b", "c.d"] }, found);

        Assert.Single(found);
    }

    private static string[] Words(string key) => key.Length == 0 ? [] : key.Split('.');

    private static bool Matches(string[] pattern, string[] key) => pattern switch
    {
        [] => key.Length == 0,
        ["#", .. var rest] => Enumerable.Range(0, key.Length + 1).Any(skipped => Matches(rest, key[skipped..])),
        [var first, .. var rest] => key.Length > 0 && (first == "*" || first == key[0]) && Matches(rest, key[1..]),
    };

    private List<Binding> Match(string key)
    {
        List<Binding> found = [];
        _exchange.Match(new Content("x", key, BasicProperties.None, default), found);
        return found;
    }
}
