using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Asks the directory before a packet is refused, because the key may have got its right a moment ago.</summary>
/// <remarks>Each connection has one, so that a burst of its refused packets asks the witnesses only once.</remarks>
internal sealed class NewRights(
    DirectoryWatch directory, NameMap names, TopicSet feeds, TopicWriter writer, TimeProvider time, CancellationToken reading)
{
    private const int PauseMs = 2000;

    private long _askAgainAt;

    public Task LearnToPublishAsync(User user, string? name) =>
        directory.IsUsed && name is { Length: > 0 } && names.Resolve(name) is var (topic, _)
            && user.MayPublish(topic) && !writer.MayPublish(topic)
            ? LearnToPublishAsync(topic)
            : Task.CompletedTask;

    /// <param name="topics">Topics and patterns.</param>
    public Task LearnToReadAsync(IEnumerable<string> topics) =>
        LearnUnlessAsync(() => topics.All(topic => topic.EndsWith('*') || feeds.MayRead(new Topic(topic))));

    private Task LearnToPublishAsync(Topic topic) => LearnUnlessAsync(() => writer.MayPublish(topic));

    private async Task LearnUnlessAsync(Func<bool> isAllowed)
    {
        if (directory.IsUsed && time.MonotonicMs >= _askAgainAt)
        {
            await directory.TryLearnAsync(isAllowed, reading);
            _askAgainAt = isAllowed() ? 0 : time.MonotonicMs + PauseMs;
        }
    }
}
