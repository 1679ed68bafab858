using Bft.Configuration;
using Bft.Node;

namespace Bft.Cluster.Tests.Tiering;

public sealed class TieringFileTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-tiering-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void Values_are_read_in_their_usual_spellings()
    {
        TieringFile aws = Load("bucket: history\nlocal_bytes: 1.5 GiB\nprefix: /bft/w0/\nregion: eu-central-1");
        TieringFile own = Load("bucket: history\nlocalBytes: 64MiB\nendpoint: https://s3.example:9000/\ncredentialsFile: keys");

        Assert.Equal((3L << 29, "bft/w0/", "eu-central-1", false), (aws.LocalBytes, aws.Prefix, aws.Region, aws.IsPathStyle));
        Assert.Equal(("", true, Path.Combine(_folder, "keys")), (own.Prefix, own.IsPathStyle, own.CredentialsFile));
    }

    [Theory]
    [InlineData("", "the file is empty")]
    [InlineData("bucket: history", "'localBytes' is missing")]
    [InlineData("bucket: history\nlocalBytes: 256", "at least 64MiB")]
    [InlineData("bucket: s3://history/w0\nlocalBytes: 1GiB", "the bucket's name alone")]
    [InlineData("bucket: history\nlocalBytes: 1GiB\nprefix: a/../b", "prefix must be a path")]
    [InlineData("bucket: history\nlocalBytes: 1GiB\nendpoint: minio:9000", "endpoint must be an address")]
    [InlineData("bucket: history\nlocalBytes: 1GiB\nendpoint: https://me:hunter2@minio", "endpoint must be an address")]
    [InlineData("bucket: history\nlocalBytes: 1GiB\nsecretKey: hunter2", "unknown key 'secretKey'")]
    [InlineData("bucket: history\nlocalBytes: 1GiB\ncredentialsFile: a\ncredentialsDirectory: b", "not both")]
    public void A_mistake_is_explained_without_repeating_a_secret(string text, string words)
    {
        string message = Assert.Throws<ClusterFileException>(() => Load(text)).Message;

        Assert.Contains(words, message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("hunter2")]
    [InlineData("[other]\naws_access_key_id = a\naws_secret_access_key = hunter2")]
    [InlineData("[default]\naws_secret_access_key hunter2")]
    [InlineData("[default]\naws_access_key_id = a\naws_secret_access_key = hunter2\nservices = local")]
    public void A_credentials_file_without_a_default_profile_is_refused_without_repeating_it(string text)
    {
        File.WriteAllText(Path.Combine(_folder, "keys"), text);
        TieringFile settings = Load("bucket: history\nlocalBytes: 1GiB\nendpoint: http://127.0.0.1:1\ncredentialsFile: keys");

        string message = Assert.Throws<ClusterFileException>(() => StoreCredentials.Of(settings)).ToString();

        Assert.Contains("[default]", message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_token_with_a_line_break_is_refused_because_it_would_go_into_a_header()
    {
        File.WriteAllText(Path.Combine(_folder, "AWS_ACCESS_KEY_ID"), "a\n");
        File.WriteAllText(Path.Combine(_folder, "AWS_SECRET_ACCESS_KEY"), "b\n");
        File.WriteAllText(Path.Combine(_folder, "AWS_SESSION_TOKEN"), "one\ntwo\n");
        TieringFile settings = Load("bucket: history\nlocalBytes: 1GiB\nendpoint: http://127.0.0.1:1\ncredentialsDirectory: .");

        string message = Assert.Throws<ClusterFileException>(() => StoreCredentials.Of(settings)).Message;

        Assert.Contains("only one line", message, StringComparison.Ordinal);
    }

    private TieringFile Load(string text)
    {
        File.WriteAllText(Path.Combine(_folder, "tiering.yaml"), text);
        return TieringFile.Load(Path.Combine(_folder, "tiering.yaml"));
    }
}
