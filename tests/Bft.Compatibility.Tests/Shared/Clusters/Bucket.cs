using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace Bft.Compatibility.Tests;

/// <summary>Copies the objects of a test's store to and from a folder.</summary>
internal sealed class Bucket(ObjectStoreServer server) : IDisposable
{
    private readonly AmazonS3Client _client = new(
        new BasicAWSCredentials(ObjectStoreServer.AccessKey, ObjectStoreServer.SecretKey),
        new AmazonS3Config
        {
            ServiceURL = server.Endpoint.AbsoluteUri,
            AuthenticationRegion = "us-east-1",
            ForcePathStyle = true,
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
        });

    public async Task<List<S3Object>> ListAsync(CancellationToken cancellationToken) =>
        await _client.Paginators.ListObjectsV2(new() { BucketName = ObjectStoreServer.Bucket }).S3Objects.ToListAsync(cancellationToken);

    public async Task DownloadAsync(string folder, CancellationToken cancellationToken)
    {
        foreach (S3Object stored in await ListAsync(cancellationToken))
        {
            using GetObjectResponse response = await _client.GetObjectAsync(ObjectStoreServer.Bucket, stored.Key, cancellationToken);
            await response.WriteResponseStreamToFileAsync(Path.Combine(folder, stored.Key), append: false, cancellationToken);
        }
    }

    public async Task UploadAsync(string folder, CancellationToken cancellationToken)
    {
        foreach (string file in Directory.EnumerateFiles(folder, "*", SearchOption.AllDirectories))
        {
            PutObjectRequest request = new() { BucketName = ObjectStoreServer.Bucket, Key = Path.GetRelativePath(folder, file), FilePath = file };
            await _client.PutObjectAsync(request, cancellationToken);
        }
    }

    public void Dispose() => _client.Dispose();
}
