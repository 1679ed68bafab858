using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Publishing;

public sealed class CarriedHandOverTests
{
    private static readonly StreamId Stream = new(Sha256.Hash("one"u8));
    private static readonly CertifiedFrame Certificate = new(new byte[100], []);

    private readonly SendQueue _queue = new(1 << 20, new PublishMemory(1 << 20).Join());

    public CarriedHandOverTests() => _queue.Open();

    [Fact]
    public async Task P5_a_new_certificate_travels_with_the_next_batch()
    {
        Task<IPublishRequest> next = TakeAsync();

        _queue.AddHandOver(Certificate, Stream);
        AddBatch(Stream, 100);

        Assert.Same(Certificate, Assert.IsType<BatchFrame>(await next).HandOver);
    }

    [Fact]
    public async Task P5_a_new_certificate_leaves_alone_when_no_batch_follows()
    {
        Task<IPublishRequest> next = TakeAsync();

        _queue.AddHandOver(Certificate, Stream);
        _queue.Flush();

        Assert.Same(Certificate, await next);
    }

    [Theory]
    [InlineData(true, 17_000)]
    [InlineData(false, 100)]
    public async Task P5_neither_a_large_batch_nor_one_of_another_stream_carries_it(bool isSameStream, int bytes)
    {
        _queue.AddHandOver(Certificate, Stream);
        AddBatch(isSameStream ? Stream : default, bytes);

        await AssertApartAsync();
    }

    [Fact]
    public async Task P5_a_repeated_certificate_has_its_own_frame()
    {
        _queue.Add(Certificate);
        AddBatch(Stream, 100);

        await AssertApartAsync();
    }

    [Fact]
    public async Task P5_a_batch_may_pass_a_certificate_which_the_next_one_replaces()
    {
        _queue.AddHandOver(new CertifiedFrame(new byte[101], []), Stream);
        AddBatch(Stream, 100, mayPass: true);
        Assert.Null(Assert.IsType<BatchFrame>(await TakeAsync()).HandOver);

        _queue.AddHandOver(Certificate, Stream);
        _queue.Flush();

        Assert.Same(Certificate, await TakeAsync());
        Assert.Null(_queue.TryTake());
    }

    [Fact]
    public async Task P5_nothing_else_passes_a_certificate()
    {
        CertifiedFrame other = new(new byte[101], []);
        _queue.AddHandOver(Certificate, Stream);
        _queue.Add(other);
        Assert.Same(Certificate, await TakeAsync());
        Assert.Same(other, await TakeAsync());

        _queue.AddHandOver(Certificate, Stream);
        AddBatch(default, 100, mayPass: true);
        await AssertApartAsync();
    }

    private async Task AssertApartAsync()
    {
        Assert.Same(Certificate, await TakeAsync());
        Assert.Null(Assert.IsType<BatchFrame>(await TakeAsync()).HandOver);
    }

    private void AddBatch(StreamId stream, int bytes, bool mayPass = false)
    {
        using SharedBody body = SharedBody.Rent(bytes);
        BatchFrame frame = new(new SignedBatch(default, default, body.Memory, body));
        _queue.Add(frame, new Slot(stream, new Sequence(1)), _ => false, mayPass);
    }

    private async Task<IPublishRequest> TakeAsync() =>
        (await _queue.TakeAsync(CancellationToken.None).AsTask().WaitAsync(LocalCluster.Patience)).Frame;
}
