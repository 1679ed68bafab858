using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Gateway;

[Collection(RunningClusterCollection.Name)]
public sealed class HttpTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [ProgramFact("curl", "jq")]
    public async Task Curl_publishes_with_a_receipt_and_resumes_at_a_committed_cursor()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw/curl").StartAsync();

        string output = await gateway.ShellAsync("""
            at=localhost:$HTTP
            curl -sf -H 'ce-type: rate' -H 'Idempotency-Key: k1' -d one "$at/topics/gw/curl?subject=fx&receipt" | jq -r .receipt > receipt.txt
            base64 -d receipt.txt > gw.receipt; $BFT verify gw.receipt -q
            curl -sf --data-binary @receipt.txt $at/verify | jq -c '.messages[0] | [.payload, .id, .headers]'
            $BFT publish gw/curl two -q
            first() { sed -n '/^id: /h; /^data: /{x;p;x;p;q}' < <(curl -sN -m 20 "$at/topics/gw/curl?cursor=c" 2>/dev/null) > event; sed -n 's/^data: //p' event | jq -r .payload; }
            first; first
            curl -sf -d "$(sed -n 's/^id: //p' event)" $at/cursors/c; first
            """);

        Assert.Equal("[\"one\",\"k1\",[{\"name\":\"ce-type\",\"value\":\"rate\"}]]\none\none\ntwo\n", output);
    }

    [ProgramFact("curl", "jq")]
    public async Task Refusals_are_problem_details_and_the_gateway_reports_its_health()
    {
        int metrics = Processes.FreePorts.Take(1)[0];
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-no", "--metrics", $"127.0.0.1:{metrics}").StartAsync();

        string output = await gateway.ShellAsync($$"""
            no() { curl -s "${@:2}" "localhost:$HTTP$1" | jq -j '"\(.status) "'; }
            no /topics/gw-no -d x -H 'Origin: https://other.example'; no /topics/gw-no -d x -H 'Host: other.example'
            no /topics/other -d x; no '/topics/gw-no?subjekt=a' -d x; no '/topics/gw-no?subject=a/%23/b'; no /topics/gw-no -X PUT
            no /topics/gw-no -d x -H 'Content-Length: 99999999'; no /topics/gw-no -H 'Last-Event-ID: nonsense'; no /verify -d junk; no /mailboxes/nobody -d x
            curl -sf --retry 20 --retry-delay 1 127.0.0.1:{{metrics}}/readyz; curl -sf 127.0.0.1:{{metrics}}/metrics | grep ^bft_gateway_refused
            """);

        Assert.Equal("403 403 404 400 400 405 413 410 422 403 serving\nbft_gateway_refused_total 10\n", output);
    }

    [ProgramFact("curl", "jq")]
    public async Task A_request_to_the_own_inbox_is_read_and_answered()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-mail", "--data", _cluster["gateway-mail"]).StartAsync();

        string output = await gateway.ShellAsync("""
            at=localhost:$HTTP
            curl -sf -d note $at/mailboxes/client >/dev/null; curl -sf -d ping $at/requests/client > answer &
            next() { curl -sf $at/inbox > mail; jq -r .payload mail; curl -sf -d pong "$at$(jq -r .ack mail)$1"; }
            next; next '?reply'; wait; jq -r .payload answer
            """);

        Assert.Equal("note\nping\npong\n", output);
    }

    [Theory]
    [InlineData("--tls-cert, --tls-key and --users", "--topic", "t", "--mqtt", "0.0.0.0:0")]
    [InlineData("needs a topic")]
    [InlineData("names no limit", "--topic", "t", "--limit", "clients=5")]
    [InlineData("only at its end", "--topic", "a*b*")]
    [InlineData("not an origin", "--topic", "t", "--allow-origin", "*")]
    public async Task Unsafe_or_incomplete_settings_are_refused(string reason, params string[] options)
    {
        BftResult result = await _cluster.RunAsync(["gateway", .. options]);

        Assert.Equal(1, result.ExitCode);
        Assert.Contains(reason, result.Error, StringComparison.Ordinal);
    }
}
