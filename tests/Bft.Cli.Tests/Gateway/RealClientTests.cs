using Bft.Cli.Tests.Support;
using PuppeteerSharp;

namespace Bft.Cli.Tests.Gateway;

/// <summary>Each client publishes what `bft subscribe` reads, and reads what `bft publish` wrote.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class RealClientTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [ProgramFact("mosquitto_pub")]
    public async Task Mosquitto_works_over_TLS_with_a_password_and_only_in_its_topics()
    {
        await BftProcess.ShellAsync($"""
            cd {_cluster.Root}
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout gw.key -out gw.pem -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1
            printf 'users:\n  - name: app\n    password: %s\n    publish: [gw-tls]\n    read: [gw-tls]\n' $(echo secret | $BFT gateway password) > users.yaml
            """);
        using TestGateway gateway = await new TestGateway(
            _cluster, "--topic", "gw-tls", "--topic", "gw-closed", "--tls-cert", _cluster["gw.pem"], "--tls-key", _cluster["gw.key"], "--users", _cluster["users.yaml"]).StartAsync();

        string output = await gateway.ShellAsync("""
            to="-h 127.0.0.1 -p $MQTT --cafile gw.pem -u app"
            mosquitto_sub $to -P secret -c -i durable -q 1 -t '#' -E
            $BFT publish gw-closed hidden -q; $BFT publish gw-tls from-bft --subject a -q
            mosquitto_sub $to -P secret -c -i durable -q 1 -t '#' -C 1 -v -W 60
            for qos in 2 1 0; do mosquitto_pub $to -P secret -V 5 -q $qos -t gw-tls/b -m $qos; done
            $BFT subscribe gw-tls --subject b --count 3 --raw -q; echo
            mosquitto_pub $to -P wrong -t gw-tls -m x 2>/dev/null || echo refused $?
            for user in app:secret app:wrong; do curl -s -o /dev/null -w '%{http_code}\n' --cacert gw.pem -u $user -d x https://127.0.0.1:$HTTP/topics/gw-closed; done
            """);

        Assert.Equal("gw-tls/a from-bft\n210\nrefused 4\n403\n401\n", output);
    }

    [ProgramFact("mosquitto_pub")]
    public async Task Paho_for_Python_works_over_TCP_and_WebSocket()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-paho").StartAsync();

        string output = await gateway.ShellAsync("""
            /usr/bin/python3 - <<'END'
            import os, queue, subprocess, paho.mqtt.client as mqtt
            for transport, port, protocol in ("tcp", "MQTT", mqtt.MQTTv5), ("websockets", "HTTP", mqtt.MQTTv311):
                got, client = queue.Queue(), mqtt.Client(transport=transport, protocol=protocol)
                client.on_subscribe = lambda *_: got.put(None)
                client.on_message = lambda _, __, message: got.put(message.payload.decode())
                client.connect("127.0.0.1", int(os.environ[port]))
                client.loop_start()
                client.subscribe("gw-paho/in", 2)
                got.get(timeout=60)
                subprocess.run([os.environ["BFT"], "publish", "gw-paho", "to-" + transport, "--subject", "in", "-q"], check=True)
                print(got.get(timeout=60), flush=True)
                client.publish("gw-paho/out", transport + ";", qos=2).wait_for_publish()
                client.disconnect()
            END
            $BFT subscribe gw-paho --subject out --count 2 --raw -q
            """);

        Assert.Equal("to-tcp\nto-websockets\ntcp;websockets;", output);
    }

    [ProgramFact("npm")]
    public async Task MQTT_js_works_over_WebSocket()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-js").StartAsync();

        string output = await gateway.ShellAsync("""
            mkdir js; cd js; npm install --no-audit --no-fund --ignore-scripts --prefix . mqtt@5.18.1 >&2
            node -e '
            require("mqtt").connectAsync(`ws://127.0.0.1:${process.env.HTTP}`, { protocolVersion: 5 }).then(async client => {
              await client.publishAsync("gw-js/out", "from-js", { qos: 1 });
              client.on("message", (name, payload, packet) => { console.log(name, `${payload}`, packet.properties.userProperties["bft-publisher"]); client.end(); });
              await client.subscribeAsync("gw-js/in", { qos: 1 });
              require("child_process").execFileSync(process.env.BFT, ["publish", "gw-js", "from-bft", "--subject", "in", "-q"]);
            })'
            $BFT subscribe gw-js --count 1 --raw -q
            """);

        Assert.Equal("gw-js/in from-bft client\nfrom-js", output);
    }

    [ProgramFact("chromium")]
    public async Task A_browser_publishes_and_its_EventSource_resumes_after_a_crash()
    {
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "gw-web").StartAsync();
        await using IBrowser browser = await Chromium.StartAsync(_cluster["gateway-profile"]);
        IPage page = await browser.NewPageAsync();
        await page.GoToAsync($"http://127.0.0.1:{gateway.HttpPort}/openapi.json");
        await page.EvaluateExpressionAsync("""
            window.got = [];
            new EventSource("/topics/gw-web").onmessage = event => got.push(JSON.parse(event.data).payload);
            fetch("/topics/gw-web", { method: "POST", body: "one\n\ndata: x" }).then(answer => answer.status)
            """);
        await page.WaitForExpressionAsync("got.length == 1");

        await gateway.KillAsync();
        await _cluster.OkAsync("publish", "gw-web", "two");
        await gateway.StartAsync();

        await page.WaitForExpressionAsync("got.length >= 2");
        Assert.Equal(["one\n\ndata: x", "two"], await page.EvaluateExpressionAsync<string[]>("got"));
    }
}
