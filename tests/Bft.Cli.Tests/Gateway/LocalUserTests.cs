using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Bft.Cli.Tests.Dashboard;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Gateway;

[Collection(RunningClusterCollection.Name)]
public sealed class LocalUserTests(RunningCluster running)
{
    /// <summary>The shell function `other` runs a command as a user who is neither root nor the server's.</summary>
    private const string Other = "other() { setpriv --reuid 61234 --regid 61234 --clear-groups \"$@\"; }\n";

    private readonly TestCluster _cluster = running.Cluster;

    [OtherUserFact]
    public async Task Another_user_gets_only_the_public_routes_of_a_gateway_unless_that_is_allowed()
    {
        Assert.Equal("200 403 403 404 closed closed ", await TryAsync());
        Assert.Equal("200 200 400 404 open open ", await TryAsync("--allow-any-local-user"));

        async Task<string> TryAsync(params string[] more)
        {
            int amqp = Processes.FreePorts.Take(1)[0];
            string[] options =
            [
                "--topic", "gw-peer", "--public", "gw-peer-open", "--amqp", $"127.0.0.1:{amqp}", "--data", _cluster["gw-peer"], .. more,
            ];
            using TestGateway gateway = await new TestGateway(_cluster, options).StartAsync();
            return await gateway.ShellAsync(Other + $$"""
                get() { $1 curl -q -s -o /dev/null -w '%{http_code} ' "${@:3}" "127.0.0.1:$HTTP$2"; }
                get '' /openapi.json; get other /openapi.json
                get other / -H 'Connection: Upgrade' -H 'Upgrade: websocket' -H 'Sec-WebSocket-Version: 13' \
                  -H 'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=='
                get other /topics/gw-peer-open/receipts/$(printf '%064d' 1):0:0
                greet() {
                  other bash -c 'exec 3<>/dev/tcp/127.0.0.1/$0; printf "$1" >&3; head -c 1 <&3' "$@" 2>/dev/null | grep -qa '' \
                    && echo -n 'open ' || echo -n 'closed '
                }
                greet $MQTT '\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01a'; greet {{amqp}} 'AMQP\0\0\x09\x01'
                """);
        }
    }

    [OtherUserFact]
    public async Task Another_user_gets_nothing_of_a_dashboard_unless_that_is_allowed()
    {
        Assert.Contains("not user 61234. `bft dashboard --allow-any-local-user`", await TryAsync(), StringComparison.Ordinal);
        Assert.EndsWith("200", await TryAsync("--allow-any-local-user"), StringComparison.Ordinal);

        async Task<string> TryAsync(params string[] more)
        {
            using ServedDashboard served = await ServedDashboard.StartAsync(["dashboard", "--cluster", _cluster.Yaml, .. more]);
            string script = $"{Other}other curl -q -s --noproxy '*' -w '%{{http_code}}' {served.Address}api/status";
            return (await BftProcess.ShellAsync(script)).Output;
        }
    }

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    public async Task A_byte_order_mark_is_no_part_of_a_password(string name)
    {
        Encoding encoding = Encoding.GetEncoding(name);
        byte[] file = [.. encoding.Preamble, .. encoding.GetBytes("sécret\r\n")];

        BftResult result = await BftProcess.RunAsync(file, ["gateway", "password", "--iterations", "10000"]);

        string[] hash = result.Output.Trim().Split(':');
        byte[] expected = Rfc2898DeriveBytes.Pbkdf2(
            "sécret"u8, Base64Url.DecodeFromChars(hash[2]), 10_000, HashAlgorithmName.SHA256, 32);
        Assert.Equal(expected, Base64Url.DecodeFromChars(hash[3]));
    }

    private sealed class OtherUserFactAttribute : ProgramFactAttribute
    {
        public OtherUserFactAttribute()
            : base("setpriv", "curl")
        {
            if (!Environment.IsPrivilegedProcess)
            {
                Skip = "Only root can act as another user.";
            }
        }
    }
}
