using Bft.Messaging;

namespace Bft.Hosting;

/// <summary>Keeps an application's data in step with an ordered topic. Each call gets a projection from a new service scope.</summary>
/// <remarks>Each message takes effect exactly once, because the position is stored in the same transaction as the data.
/// A projection gets the messages of all subjects, so that its position also passes those that it ignores.</remarks>
public interface IProjection
{
    /// <summary>Returns the position that <see cref="ApplyAsync"/> has last stored, or null before the first message.</summary>
    Task<string?> LoadPositionAsync(CancellationToken cancellationToken);

    /// <summary>Applies the next message and stores its position, in one transaction.</summary>
    /// <remarks>If it throws, the position is loaded again after a pause, and reading goes on from there.</remarks>
    /// <param name="message">The message. One with an <see cref="ReceivedMessage.Error"/> has its place in the order too.
    /// It is null if the position only passes something that is no message, such as a part of a large one.</param>
    /// <param name="position">The position before and after it.</param>
    /// <param name="cancellationToken">Is cancelled when the host stops.</param>
    Task ApplyAsync(ReceivedMessage? message, PositionChange position, CancellationToken cancellationToken);
}

/// <summary>One step of a projection. A position is a short text that names the order and its next message.</summary>
/// <param name="From">What must be stored now. Another value means that a second instance has applied the message.</param>
/// <param name="To">What is to be stored with the message's effect.</param>
public readonly record struct PositionChange(string? From, string To);

/// <summary>How a projection reads its topic.</summary>
public sealed record ProjectionOptions
{
    /// <summary>Goes on when retention or a restore has taken messages that the projection has not applied.</summary>
    /// <value>The default is false, which stops the host.</value>
    public bool AllowGaps { get; init; }
}
