using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class ReceiptTests(GatewayCluster cluster)
{
    private static readonly UserFile Users = UserFile.Parse(
        $"users: [{{name: ann, password: '{Hash()}', publish: ['*']}}, {{name: ben, password: '{Hash()}', publish: ['*']}}]",
        "users.yaml");

    [Theory]
    [InlineData("/topics/NAME")]
    [InlineData("/mailboxes/other")]
    public async Task G5_a_receipt_shows_neither_the_body_nor_the_subject_of_another_user(string route)
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Users = Users });
        string path = route.Replace("NAME", gateway.Name, StringComparison.Ordinal);

        JsonElement[] answers = await Task.WhenAll(Enumerable.Range(0, 60).Select(number => (number % 3) switch
        {
            0 => PostAsync(gateway, "ben", $"{path}?receipt"),
            1 => PostAsync(gateway, "ann", $"{path}?receipt"),
            _ => PostAsync(gateway, "ann", $"{path}?subject=tip+of+ann"),
        }));

        Assert.All(answers.Where((_, number) => number % 3 == 0), answer =>
        {
            string receipt = Encoding.ASCII.GetString(answer.GetProperty("receipt").GetBytesFromBase64());
            Assert.Contains("tip of ben", receipt, StringComparison.Ordinal);
            Assert.DoesNotContain("tip of ann", receipt, StringComparison.Ordinal);
        });
    }

    [Fact]
    public async Task G5_a_sender_who_may_not_read_gets_no_other_receipt_and_no_feed()
    {
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Users = Users });
        string topic = $"/topics/{gateway.Name}";
        JsonElement posted = await PostAsync(gateway, "ann", topic);
        gateway.Http.DefaultRequestHeaders.Authorization = LoginOf("ben");

        string position = $"{posted.GetProperty("stream")}:{posted.GetProperty("sequence")}:0";
        foreach (string path in new[] { $"{topic}/receipts/{position}", $"{topic}/proofs", $"/proofs/{gateway.Name}" })
        {
            using HttpResponseMessage answer = await gateway.Http.GetAsync(path, HttpCompletionOption.ResponseHeadersRead);
            Assert.Equal(HttpStatusCode.Forbidden, answer.StatusCode);
        }
    }

    [Fact]
    public async Task A_reader_gets_a_receipt_that_holds_other_messages_only_when_it_asks_for_that()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await gateway.PublishAsOtherAsync([.. Enumerable.Range(0, 200).Select(number => TestMessages.Of("", $"{number}"))]);
        JsonElement shared = (await EventStreamTests.ReadAsync(gateway, $"/topics/{gateway.Name}", 200))
            .Select(one => one.Data).GroupBy(data => data.GetProperty("sequence").GetInt64()).MaxBy(batch => batch.Count())!.First();
        string path = $"/topics/{gateway.Name}/receipts/{shared.GetProperty("stream")}:{shared.GetProperty("sequence")}:0";

        using HttpResponseMessage refused = await gateway.Http.GetAsync(path), given = await gateway.Http.GetAsync($"{path}?neighbours");

        Assert.Equal((HttpStatusCode.Conflict, HttpStatusCode.OK), (refused.StatusCode, given.StatusCode));
    }

    private static string Hash() => PasswordHash.Of("secret"u8, PasswordHash.IterationsMin).ToString();

    private static AuthenticationHeaderValue LoginOf(string user) =>
        new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:secret")));

    private static async Task<JsonElement> PostAsync(LocalGateway gateway, string user, string path)
    {
        using HttpRequestMessage request = new(HttpMethod.Post, path) { Content = new StringContent($"tip of {user}") };
        request.Headers.Authorization = LoginOf(user);
        using HttpResponseMessage answer = await gateway.Http.SendAsync(request);
        return JsonElement.Parse(await answer.EnsureSuccessStatusCode().Content.ReadAsStringAsync());
    }
}
