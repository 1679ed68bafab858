using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Bft.Cluster.Tests.Support;
using Bft.Configuration;
using Bft.Node;
using Bft.Storage;
using Microsoft.Extensions.Time.Testing;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>The store's secrets change while a witness runs.</summary>
public sealed class StoreSecretsTests
{
    [Fact]
    public async Task A_reload_reads_the_CA_and_the_credentials_and_the_log_names_each_cause_in_turn()
    {
        using X509Certificate2 shown = NewCertificate(), other = NewCertificate();
        await using MockStore store = await MockStore.StartedAsync(shown);
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        store.Write("ca.pem", other.ExportCertificatePem());
        store.WriteCredentials("revoked");
        cluster.PutOptions(0, "--tiering", store.WriteSettings("credentialsFile: credentials\ncaFile: ca.pem"));
        await cluster.StartAsync(0);
        await cluster[0].SaysAsync("The remote certificate is invalid");

        store.Write("ca.pem", shown.ExportCertificatePem());
        await cluster[0].HangUpAsync("Reloaded ");
        await cluster[0].SaysAsync("403 InvalidAccessKeyId");
        Assert.Equal(0, cluster[0].CountOf("accepts the credentials"));
        store.WriteSettings("credentialsFile: credentials\ncaFile: ca.pem", prefix: "waits-for-a-restart");
        store.WriteCredentials(store.Key);
        await cluster[0].HangUpAsync("Reloaded ");

        await cluster[0].SaysAsync($"at {store.Endpoint.GetLeftPart(UriPartial.Authority)} works again");
        await cluster[0].SaysAsync("accepts the credentials");
        Assert.Equal((1, 0), (cluster[0].CountOf("Restart the witness"), cluster[0].CountOf("hunter2")));
    }

    [Fact]
    public async Task A_reload_keeps_the_store_if_its_new_settings_are_invalid_or_name_another_place()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        store.Refuse((_, _) => "403 AllAccessDisabled");
        cluster.PutOptions(0, "--tiering", store.WriteSettings());
        await cluster.StartAsync(0);
        await cluster[0].SaysAsync("error[600]");

        store.WriteSettings("credentialsFile: credentials\ncaFile: credentials");
        await cluster[0].HangUpAsync("Reloaded ");
        await cluster[0].SaysAsync("at least one certificate");
        store.WriteSettings(prefix: "elsewhere");
        await cluster[0].HangUpAsync("Restart the witness to apply the changes to: the tiering file");
        store.Refuse((_, _) => null);

        await Wait.UntilAsync(() => !store.Objects.IsEmpty, "the witness takes its prefix", () => cluster[0].Log);

        // The witness may be trying the store with an object of its own by now.
        Assert.Contains("w0/bft-owner", store.Objects.Keys, StringComparer.Ordinal);
        Assert.All(store.Objects.Keys, key => Assert.StartsWith("w0/", key, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_witness_assumes_the_role_of_its_service_account()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        store.Refuse((request, _) => request.Method == "POST" ? "400 InvalidIdentityToken" : null);
        cluster.PutOptions(0, "--tiering", store.WriteSettings(more: ""));

        ChildProcess witness = cluster.Launch(
            0, "AWS_ACCESS_KEY_ID=", "AWS_ROLE_ARN=arn:aws:iam::1:role/history", $"AWS_ENDPOINT_URL_STS={store.Endpoint}",
            $"AWS_WEB_IDENTITY_TOKEN_FILE={store.Write("token", "pod\n")}");

        await witness.SaysAsync("Cannot assume the role arn:aws:iam::1:role/history at the token service: it answered 400");
        store.Refuse((_, _) => null);
        await Wait.UntilAsync(() => store.Objects.ContainsKey("w0/bft-owner"), "the witness takes its prefix", () => witness.Log);
        Assert.Equal("key-of-pod", store.Key);
    }

    [Fact]
    public async Task A_role_is_renewed_with_the_newest_token_and_outlasts_a_short_outage_of_the_token_service()
    {
        await using MockStore mock = await MockStore.StartedAsync();
        FakeTimeProvider time = new(DateTimeOffset.UtcNow);
        WebIdentityRole role = new(new TieringFile("history", 0), "arn:aws:iam::1:role/history", mock.Write("token", "old"), mock.Endpoint)
        {
            Time = time,
        };
        using S3ObjectStore store = mock.Connect(role);
        await store.ListAsync("", null);

        mock.Refuse((request, _) => request.Method == "POST" ? "400 IDPCommunicationError" : null);
        time.SetUtcNow(time.Start + TimeSpan.FromMinutes(40));
        await store.ListAsync("", null);
        time.SetUtcNow(time.Start + TimeSpan.FromMinutes(61));
        await Assert.ThrowsAsync<ObjectStoreException>(() => store.ListAsync("", null));

        mock.Write("token", "new");
        mock.Refuse((_, _) => null);
        await store.ListAsync("", null);
        Assert.Equal("key-of-new", mock.Key);
    }

    [Fact]
    public async Task A_role_outlasts_a_reload_and_is_renewed_when_the_store_rejects_it()
    {
        await using MockStore mock = await MockStore.StartedAsync();
        FakeTimeProvider time = new(DateTimeOffset.UtcNow);
        WebIdentityRole NewRole(string token) =>
            new(new TieringFile("history", 0), "arn:aws:iam::1:role/history", mock.Write("token", token), mock.Endpoint) { Time = time };
        using S3ObjectStore store = mock.Connect(NewRole("old"));
        await store.ListAsync("", null);

        store.Reload(TieringFile.Load(mock.WriteSettings(more: "")), NewRole("new"));
        await store.ListAsync("", null);
        Assert.Equal("key-of-old", mock.Key);

        mock.Refuse((request, _) => request.Method != "POST" && mock.Key == "key-of-old" ? "400 ExpiredToken" : null);
        time.SetUtcNow(time.Start + TimeSpan.FromSeconds(11));
        await Assert.ThrowsAnyAsync<ObjectStoreException>(() => store.ListAsync("", null));
        await Record.ExceptionAsync(() => store.ListAsync("", null));
        await Wait.UntilAsync(() => mock.Key == "key-of-new", "the role is renewed", () => mock.Key);
    }

    [Fact]
    public async Task A_missing_token_is_named_although_the_old_credentials_look_valid()
    {
        await using MockStore mock = await MockStore.StartedAsync();
        FakeTimeProvider time = new(DateTimeOffset.UtcNow);
        string token = mock.Write("token", "old");
        WebIdentityRole NewRole() => new(new TieringFile("history", 0), "arn:aws:iam::1:role/history", token, mock.Endpoint) { Time = time };
        using S3ObjectStore store = mock.Connect(NewRole());
        await store.ListAsync("", null);

        File.Delete(token);
        mock.Refuse((_, _) => "400 ExpiredToken");
        time.SetUtcNow(time.Start + TimeSpan.FromSeconds(11));

        TieringFile settings = TieringFile.Load(mock.WriteSettings(more: ""));
        Assert.Throws<ClusterFileException>(() => store.Reload(settings, NewRole()));
        await Wait.UntilAsync(
            async () => (await Record.ExceptionAsync(() => store.ListAsync("", null)))!.Message.Contains(token, StringComparison.Ordinal),
            () => "No failure names the token.");
    }

    [Fact]
    public async Task A_key_that_cannot_write_is_not_reported_as_accepted()
    {
        await using MockStore store = await MockStore.StartedAsync();
        await using ProcessCluster cluster = await ProcessCluster.MadeAsync();
        cluster.PutOptions(0, "--tiering", store.WriteSettings());
        await cluster.StartAsync(0);
        await Wait.UntilAsync(() => store.Objects.ContainsKey("w0/bft-owner"), "the witness takes its prefix", () => cluster[0].Log);
        store.Refuse((request, _) => request.Method == "PUT" ? "403 AccessDenied" : null);

        await cluster[0].HangUpAsync("s3:PutObject");

        Assert.Equal(0, cluster[0].CountOf("accepts the credentials"));
        store.Refuse((_, _) => null);
        await cluster[0].SaysAsync("accepts the credentials");
        Assert.Equal(["w0/bft-owner"], store.Objects.Keys);
    }

    private static X509Certificate2 NewCertificate()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={Guid.NewGuid()}", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder names = new();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
    }
}
