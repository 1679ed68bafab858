using Bft.Wire.Frames;
using Bft.Wire.V1;
using Google.Protobuf.Reflection;
using Grpc.Core;

namespace Bft.Wire.Services;

/// <summary>What a witness implements for clients; <c>MapGrpcService</c> takes it.</summary>
[BindServiceMethod(typeof(WitnessServiceBase), nameof(BindService))]
internal abstract class WitnessServiceBase
{
    /// <summary>The service's full name.</summary>
    public const string Name = WitnessMethods.Service;

    /// <summary>The service's contract. The reflection service finds it by this name.</summary>
    public static ServiceDescriptor Descriptor => WitnessReflection.Descriptor.Services[0];

    public abstract Task<IInfoReply> Info(IInfoRequest request, ServerCallContext context);

    public abstract Task Publish(IAsyncStreamReader<IPublishRequest> requestStream, IServerStreamWriter<IPublishReply> responseStream, ServerCallContext context);

    public abstract Task Subscribe(IAsyncStreamReader<ISubscribeRequest> requestStream, IServerStreamWriter<ISubscribeReply> responseStream, ServerCallContext context);

    public abstract Task Fetch(IAsyncStreamReader<IFetchRequest> requestStream, IServerStreamWriter<IFetchReply> responseStream, ServerCallContext context);

    public abstract Task Evidence(IAsyncStreamReader<IEvidenceRequest> requestStream, IServerStreamWriter<IEvidenceReply> responseStream, ServerCallContext context);

    public abstract Task Status(IAsyncStreamReader<IStatusRequest> requestStream, IServerStreamWriter<IStatusReply> responseStream, ServerCallContext context);

    public virtual Task List(IAsyncStreamReader<IListRequest> requestStream, IServerStreamWriter<IListReply> responseStream, ServerCallContext context) =>
        throw new RpcException(new Grpc.Core.Status(StatusCode.Unimplemented, "This witness does not list topics."));

    public virtual Task Committee(IAsyncStreamReader<IStatusRequest> requestStream, IServerStreamWriter<IStatusReply> responseStream, ServerCallContext context) =>
        throw new RpcException(new Grpc.Core.Status(StatusCode.Unimplemented, "This witness cannot change its committee."));

    public virtual Task Directory(IAsyncStreamReader<IStatusRequest> requestStream,
        IServerStreamWriter<IStatusReply> responseStream, ServerCallContext context) =>
        throw new RpcException(new Grpc.Core.Status(StatusCode.Unimplemented, "This witness has no directory."));

    public virtual Task Tunnel(
        IAsyncStreamReader<ITunnelRequest> requestStream, IServerStreamWriter<ITunnelReply> responseStream, ServerCallContext context) =>
        throw new RpcException(new Grpc.Core.Status(StatusCode.Unimplemented, "This witness has no tunnels."));

    /// <summary>Lists the calls for a server, which passes null where it makes an instance for each call.</summary>
    public static void BindService(ServiceBinderBase binder, WitnessServiceBase? service)
    {
        ArgumentNullException.ThrowIfNull(binder);
        binder.AddMethod(WitnessMethods.Info, service is null ? null : new UnaryServerMethod<IInfoRequest, IInfoReply>(service.Info));
        binder.AddMethod(WitnessMethods.Publish, service is null ? null : new DuplexStreamingServerMethod<IPublishRequest, IPublishReply>(service.Publish));
        binder.AddMethod(WitnessMethods.Subscribe, service is null ? null : new DuplexStreamingServerMethod<ISubscribeRequest, ISubscribeReply>(service.Subscribe));
        binder.AddMethod(WitnessMethods.Fetch, service is null ? null : new DuplexStreamingServerMethod<IFetchRequest, IFetchReply>(service.Fetch));
        binder.AddMethod(WitnessMethods.Evidence, service is null ? null : new DuplexStreamingServerMethod<IEvidenceRequest, IEvidenceReply>(service.Evidence));
        binder.AddMethod(WitnessMethods.Status, service is null ? null : new DuplexStreamingServerMethod<IStatusRequest, IStatusReply>(service.Status));
        binder.AddMethod(WitnessMethods.List, service is null ? null : new DuplexStreamingServerMethod<IListRequest, IListReply>(service.List));
        binder.AddMethod(WitnessMethods.Committee, service is null ? null : new DuplexStreamingServerMethod<IStatusRequest, IStatusReply>(service.Committee));
        binder.AddMethod(WitnessMethods.Directory,
            service is null ? null : new DuplexStreamingServerMethod<IStatusRequest, IStatusReply>(service.Directory));
        binder.AddMethod(WitnessMethods.Tunnel, service is null ? null : new DuplexStreamingServerMethod<ITunnelRequest, ITunnelReply>(service.Tunnel));
    }
}
