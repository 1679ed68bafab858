using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Wire.Services;

/// <summary>Calls a witness. Each call's <see cref="CallOptions"/> carry its deadline and cancellation; sessions are opened by the caller.</summary>
/// <remarks>One reader and one writer per call. Thread-safe otherwise.</remarks>
internal sealed class WitnessClient : ClientBase<WitnessClient>
{
    /// <summary>A publish call with it is not told, before it has sent anything, what other calls of its key are told (docs/design/wire.md).</summary>
    public const string NotListeningHeader = "bft-not-listening";

    /// <summary>With this response header, a witness says that it reads a certificate in a batch's frame (P5).</summary>
    internal const string CarriedCertificatesHeader = "bft-carried-certificates";

    /// <summary>A status call with this header gets no list of streams.</summary>
    public const string WithoutStreamsHeader = "bft-without-streams";

    public WitnessClient(ChannelBase channel)
        : base(channel)
    {
    }

    public WitnessClient(CallInvoker callInvoker)
        : base(callInvoker)
    {
    }

    private WitnessClient(ClientBaseConfiguration configuration)
        : base(configuration)
    {
    }

    public AsyncUnaryCall<IInfoReply> InfoAsync(CallOptions options) => CallInvoker.AsyncUnaryCall(WitnessMethods.Info, null, options, EmptyFrame.Instance);

    public AsyncDuplexStreamingCall<IPublishRequest, IPublishReply> Publish(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.Publish, null, options);

    /// <summary>The same with <see cref="NotListeningHeader"/> for its only header.</summary>
    public AsyncDuplexStreamingCall<IPublishRequest, IPublishReply> PublishWithoutListening(CallOptions options) =>
        Publish(new CallOptions(new Metadata { { NotListeningHeader, "1" } }, options.Deadline, options.CancellationToken, options.WriteOptions));

    public AsyncDuplexStreamingCall<ISubscribeRequest, ISubscribeReply> Subscribe(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.Subscribe, null, options);

    public AsyncDuplexStreamingCall<IFetchRequest, IFetchReply> Fetch(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.Fetch, null, options);

    public AsyncDuplexStreamingCall<IEvidenceRequest, IEvidenceReply> Evidence(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.Evidence, null, options);

    public AsyncDuplexStreamingCall<IStatusRequest, IStatusReply> Status(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.Status, null, options);

    public AsyncDuplexStreamingCall<IListRequest, IListReply> List(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.List, null, options);

    public AsyncDuplexStreamingCall<IStatusRequest, IStatusReply> Committee(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.Committee, null, options);

    internal AsyncDuplexStreamingCall<IStatusRequest, IStatusReply> Directory(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.Directory, null, options);

    public AsyncDuplexStreamingCall<ITunnelRequest, ITunnelReply> Tunnel(CallOptions options) =>
        CallInvoker.AsyncDuplexStreamingCall(WitnessMethods.Tunnel, null, options);

    protected override WitnessClient NewInstance(ClientBaseConfiguration configuration) => new(configuration);
}
