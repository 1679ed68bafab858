using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>D6, D9: a question about the directory. The answer leaves once what it reports is durable.</summary>
internal sealed class DirectoryInput(
    DirectoryKeeper keeper, DirectoryQuestion question, PublicKey asker, Action<DirectoryFrame> reply) : CoreInput
{
    private DirectoryFrame? _answer;

    public override void Apply(WitnessRole role, WitnessEffects effects) => _answer = keeper.Answer(question, asker, role);

    public override Action Answer(BatchStore store) => () => reply(_answer!);
}

/// <summary>X3: a peer says how far it has purged a topic.</summary>
internal sealed class PeerPurgeInput(WitnessIndex peer, PurgeFrame frame) : CoreInput
{
    public override void Apply(WitnessRole role, WitnessEffects effects) =>
        role.Purges.OnPeerPurge(peer, new PurgeMark(frame.Topic, frame.Counter));
}

/// <summary>X6: a receiver asks which of some streams are unknown here.</summary>
internal sealed class UnknownStreamsInput(PurgeFrame question, Action<IPublishReply, int> reply) : CoreInput
{
    private PurgeFrame? _answer;

    /// <summary>E10: before its take-over, a member may not have heard of a stream that exists.</summary>
    public override void Apply(WitnessRole role, WitnessEffects effects) =>
        _answer = !role.IsMember || !role.HasTakenOver ? null : question with
        {
            Counter = role.Purged.CounterOf(question.Topic),
            Streams = [.. question.Streams.Where(stream => !role.Purges.Knows(stream, question.Topic))],
        };

    public override Action? Answer(BatchStore store) => _answer is { } answer ? () =>
        reply(answer, FrameBytes.Overhead + answer.Bytes) : null;
}
